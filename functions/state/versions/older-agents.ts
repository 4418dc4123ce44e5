/** Version checks that the control plane makes on behalf of agents that cannot make them. */
import type { OperationStep } from "#model/contract/agent/commands.ts";
import type { ControlPlane } from "../control-plane.ts";
import { EVERYWHERE, type ReportRecord } from "../records.ts";
import { archiveOn, moduleReportOf } from "./node-versions.ts";

/** An older agent keeps its version number when the archive is unchanged, so the wait is bounded. */
const INSTALL_MS_MAX = 30_000;

export async function readReports(
  cp: ControlPlane,
  clusterId: string,
): Promise<ReadonlyMap<string, ReportRecord>> {
  return new Map((await cp.reports.list(clusterId)).map(({ id, value }) => [id, value]));
}

/** An older agent starts whichever version it has, so its start step waits for the new one. */
export async function awaitsInstallation(
  cp: ControlPlane,
  clusterId: string,
  moduleId: string,
  step: OperationStep,
): Promise<boolean> {
  if (step.kind !== "start") return false;
  const reports = await readReports(cp, clusterId);
  const record = reports.get(step.nodeId);
  if (moduleReportOf(record, moduleId)?.archiveSha256 !== undefined) return false;
  const cluster = (await cp.clusters.read(EVERYWHERE, clusterId))?.value;
  const active = cluster?.modules.find(({ id }) => id === moduleId);
  if (cluster === undefined || active === undefined) return false;
  const archive = archiveOn({ cluster, reports }, active, step.nodeId);
  if (archive !== undefined) return archive !== active.sha256;
  const hasConfiguration = record?.report.configurationVersion === cluster.version;
  return !hasConfiguration || cp.clock.nowMs() < step.updatedAtMs + INSTALL_MS_MAX;
}
