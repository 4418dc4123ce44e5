/** An update restarts or replaces the VMs of a cluster, one at a time, and grows their file systems. */
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import type { UpdateProgress, UpdateRequest } from "#model/contract/jobs/updates.ts";
import { openDrains } from "#model/jobs/job-text.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { type JobDeps, readViews } from "../../engine/job-deps.ts";
import type { JobKind, JobPlan } from "../../engine/job-kind.ts";
import { clusterConflict, jobs, listJobs } from "../../engine/job-store.ts";
import { refuse, taskOf } from "../../engine/plan.ts";
import { joinedNodes } from "../patch/observe-cluster.ts";
import { abandonedNode, planUpdate } from "./plan-update.ts";
import { UPDATE_STEPS } from "./update-steps.ts";

export const updateScope = (clusterId: string): string => `${clusterId}@updates`;

export const UPDATE: JobKind = {
  scope: updateScope,
  isExclusive: () => true,
  steps: UPDATE_STEPS,
  labels: {
    task: ({ clusterId }) => clusterId,
    progress: (_job, [task]) => task?.text ?? "",
    result: (_job, cause) => cause ?? "All nodes are up to date.",
    eventSubject: () => ({}),
  },
};

export async function updatePlan(
  deps: JobDeps,
  clusterId: string,
  request: UpdateRequest,
): Promise<JobPlan> {
  const { cp } = deps;
  const nodeIds = await joinedNodes(deps, clusterId);
  if (nodeIds === null) return err(failure("notFound", `cluster ${clusterId} not found`));
  const { restart, replace, diskBytes } = request;
  const changed = [...restart, ...replace];
  const unknown = changed.find((id) => !nodeIds.includes(id));
  if (unknown !== undefined)
    return err(failure("notFound", `node ${unknown} has not joined cluster ${clusterId}`));
  const conflict = await clusterConflict(cp, clusterId);
  if (conflict !== null) return err(conflict);
  const earlier = await listJobs(cp, clusterId);
  const drained = nodeIds.find((id) => openDrains(earlier, id).length > 0);
  if (drained !== undefined && changed.length > 0)
    return refuse(`${drained} is drained`, `run mirrorfarm node undrain ${drained} first`);
  const [last] = await listJobs(cp, updateScope(clusterId));
  const steps = planUpdate(await readViews(deps, clusterId), nodeIds, request, abandonedNode(last));
  if (!steps.ok) return steps;
  return ok({
    tasks: [taskOf(clusterId, "all", 0, { steps: steps.value, text: "No VM needs to restart." })],
    update: { restart, replace, diskBytes, seenAtMs: cp.clock.nowMs(), results: [] },
  });
}

/** A result counts only for the step that is waiting for it. */
export function recordProgress(
  { cp }: JobDeps,
  clusterId: string,
  jobId: string,
  { result }: UpdateProgress,
): Promise<Result<Job, ApiFailure>> {
  return jobs(cp).change(updateScope(clusterId), jobId, (job) => {
    if (job?.update === undefined)
      return err(failure("notFound", `update ${jobId} not found in ${clusterId}`));
    if (job.state !== "running") return ok(job);
    const atMs = cp.clock.nowMs();
    const { results } = job.update;
    const step = job.tasks[0]?.steps.find(({ state }) => state === "running");
    const isAwaited = step?.kind === "machine" && !results.some(({ node }) => node === step.node);
    const added = isAwaited && result && result.node === step.node ? [{ ...result, atMs }] : [];
    return ok({
      ...job,
      update: { ...job.update, seenAtMs: atMs, results: [...results, ...added] },
    });
  });
}
