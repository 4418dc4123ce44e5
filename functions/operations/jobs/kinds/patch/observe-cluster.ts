import { agentSupports } from "#model/contract/agent/capabilities.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import type { PatchRun } from "#model/contract/jobs/patching.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { jobTitle, openDrains } from "#model/jobs/job-text.ts";
import { oldProcessObstacle } from "#model/jobs/pending-upgrades.ts";
import { whyUnsupported } from "#model/states/supported-actions.ts";
import { EVERYWHERE } from "../../../../state/records.ts";
import { isReportStale } from "../../../../witness/reports.ts";
import { type JobDeps, readViews } from "../../engine/job-deps.ts";
import { jobInCluster, listJobs } from "../../engine/job-store.ts";
import type { StepPosition } from "../../engine/step-rule.ts";

export interface ClusterObservation {
  readonly views: readonly ModuleView[];
  /** Why the cluster cannot be patched, apart from the state of its modules. */
  readonly obstacle: string | null;
  /** The node's progress on the current step; null until the node has begun it. */
  readonly run: PatchRun | null;
}

/** The nodes that have joined; null if there is no such cluster. */
export async function joinedNodes(
  { cp }: JobDeps,
  clusterId: string,
): Promise<readonly string[] | null> {
  const cluster = await cp.clusters.read(EVERYWHERE, clusterId);
  const joined = await cp.nodes.ids(clusterId);
  return (
    cluster?.value.settings.nodes.map(({ id }) => id).filter((id) => joined.includes(id)) ?? null
  );
}

export async function patchObstacle(
  deps: JobDeps,
  clusterId: string,
  jobId?: string,
  machinePatch?: Job["machinePatch"],
): Promise<string | null> {
  const { cp } = deps;
  const other = await jobInCluster(cp, clusterId, ({ id }) => id !== jobId);
  if (other !== undefined) return `${jobTitle(other)} is running.`;
  const earlier = await listJobs(cp, clusterId);
  for (const nodeId of (await joinedNodes(deps, clusterId)) ?? []) {
    const record = (await cp.reports.read(clusterId, nodeId))?.value;
    if (record === undefined || isReportStale(record, cp.clock.nowMs()))
      return `${nodeId} is not reporting.`;
    const { capabilities } = record.report;
    const unsupported = whyUnsupported("patch", [{ id: nodeId, capabilities }]);
    if (unsupported !== null) return `${unsupported}.`;
    const hasMachine = record.report.modules.some(({ machine }) => machine !== undefined);
    if (machinePatch !== undefined && hasMachine && !agentSupports(record.report, "machinePatch"))
      return `${nodeId} cannot patch a machine before release 0.7.0: run mirrorfarm upgrade first, or add --only nodes.`;
    if (openDrains(earlier, nodeId).length > 0)
      return `${nodeId} is drained: run mirrorfarm node undrain ${nodeId}.`;
    const oldProcesses = oldProcessObstacle(nodeId, record.report);
    if (oldProcesses !== null) return oldProcesses;
  }
  return null;
}

/** Undefined if the cluster has been deleted. */
export async function observeCluster(
  deps: JobDeps,
  { job, clusterId, step: { node, stage }, runId }: StepPosition,
): Promise<ClusterObservation | undefined> {
  const { cp } = deps;
  if ((await cp.clusters.read(EVERYWHERE, clusterId)) === null) return undefined;
  const run =
    node === undefined ? null : (await cp.reports.read(clusterId, node))?.value.report.patch;
  if (run?.runId === runId) return { run, views: [], obstacle: null };
  return {
    run: null,
    views: await readViews(deps, clusterId),
    obstacle:
      stage === undefined ? await patchObstacle(deps, clusterId, job.id, job.machinePatch) : null,
  };
}
