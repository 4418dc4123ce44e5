/** Which version each node runs, according to its last report. */

import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import type { ModuleVersions, NodeVersion } from "#model/contract/cluster/versions.ts";
import type { ControlPlane } from "../control-plane.ts";
import type { ReportRecord } from "../records.ts";
import { historyOf, newestOf, type VersionedCluster } from "./version-history.ts";

export interface VersionSource {
  readonly cluster: VersionedCluster;
  readonly reports: ReadonlyMap<string, ReportRecord>;
}

export async function readReports(
  cp: ControlPlane,
  clusterId: string,
): Promise<ReadonlyMap<string, ReportRecord>> {
  return new Map((await cp.reports.list(clusterId)).map(({ id, value }) => [id, value]));
}

export const moduleReportOf = (record: ReportRecord | undefined, id: string): ModuleReport | null =>
  record?.report.modules.find(({ moduleId }) => moduleId === id) ?? null;

/** The hash of a node's archive, if known. A stored report may have only the version number. */
export function archiveOn(
  { cluster, reports }: VersionSource,
  active: ModuleEntry,
  nodeId: string,
): string | undefined {
  const report = moduleReportOf(reports.get(nodeId), active.id);
  if (report === null) return undefined;
  const { archiveSha256, configurationVersion } = report;
  return (
    archiveSha256 ??
    [active, ...historyOf(cluster, active).earlier].find(
      ({ version }) => version === configurationVersion,
    )?.sha256
  );
}

/**
 * The nodes run a version that was installed after the backup from which the control plane was
 * restored. Its own newest version is then no update, and could drop a replicated path.
 */
export function areNodesAhead({ cluster, reports }: VersionSource, active: ModuleEntry): boolean {
  const { pending, earlier } = historyOf(cluster, active);
  if (pending !== null) return false;
  const known = [active, ...earlier];
  const running = active.nodes.flatMap((id) => moduleReportOf(reports.get(id), active.id) ?? []);
  const isAhead = ({ configurationVersion, archiveSha256 }: ModuleReport): boolean =>
    known.every(
      ({ version, sha256 }) => version < configurationVersion && sha256 !== archiveSha256,
    );
  return running.length > 0 && running.every(isAhead);
}

export function versionOn(source: VersionSource, active: ModuleEntry, nodeId: string): NodeVersion {
  const archive = archiveOn(source, active, nodeId);
  const newest = newestOf(source.cluster, active);
  const reported = moduleReportOf(source.reports.get(nodeId), active.id)?.configurationVersion;
  return {
    running: archive === active.sha256 ? active.version : (reported ?? null),
    pending: archive === newest.sha256 || areNodesAhead(source, active) ? null : newest.version,
  };
}

export function versionsOf(cluster: VersionedCluster, active: ModuleEntry): ModuleVersions {
  const { pending, earlier } = historyOf(cluster, active);
  return {
    active: active.version,
    pending: pending?.version ?? null,
    earlier: earlier.map(({ version }) => version),
  };
}
