/**
 * Jobs are stored in the scope that their kind names. A running job also has a
 * marker in one shared partition, so that the sweep finds all running jobs with one read.
 */
import * as z from "zod/mini";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { Job, type JobTask } from "#model/contract/jobs/jobs.ts";
import { jobTitle } from "#model/jobs/job-text.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { Collection, type Versioned } from "../../../state/collection.ts";
import { runningOperations } from "../../../state/commands/operation-activity.ts";
import type { ControlPlane } from "../../../state/control-plane.ts";
import { EVERYWHERE } from "../../../state/records.ts";

/** The scope of jobs that span clusters begins with `@`, which no cluster name does. */
export const isFleetScope = (scope: string): boolean => scope.startsWith("@");

/** Finished jobs that are kept for each module or node of a cluster. */
const HISTORY_MAX = 10;
/** Per cluster. */
const RUNNING_MAX = 200;
/** Longer than any function runs between storing a marker and its job. */
const MARKER_GRACE_MS = 60_000;

const Marker = z.object({
  scope: z.string(),
  jobId: z.string(),
  createdAtMs: z.number(),
  /** The cluster whose limit the job counts against. */
  clusterId: z.optional(z.string()),
});
type Marker = z.infer<typeof Marker>;

export const jobs = (cp: ControlPlane): Collection<Job> => new Collection(cp.records, "jobs", Job);
const markers = (cp: ControlPlane): Collection<Marker> =>
  new Collection(cp.records, "running-jobs", Marker);

export const listMarkers = (cp: ControlPlane): Promise<readonly Versioned<Marker>[]> =>
  markers(cp).list(EVERYWHERE);

/** The running job of a marker. Removes the marker if its job has ended or was never stored. */
export async function jobOfMarker(
  cp: ControlPlane,
  { id, version, value }: Versioned<Marker>,
): Promise<Job | null> {
  const job = (await jobs(cp).read(value.scope, value.jobId))?.value;
  if (job?.state === "running") return job;
  const isObsolete = job !== undefined || cp.clock.nowMs() - value.createdAtMs > MARKER_GRACE_MS;
  if (isObsolete) await markers(cp).remove(EVERYWHERE, id, version);
  return null;
}

/** The exclusive job that runs in a cluster. Its marker has the cluster's name. */
export async function exclusiveJob(cp: ControlPlane, clusterId: string): Promise<Job | null> {
  const marker = await markers(cp).read(EVERYWHERE, clusterId);
  return marker && (await jobOfMarker(cp, marker));
}

export async function runningFleetJobs(cp: ControlPlane): Promise<readonly Job[]> {
  const relevant = (await listMarkers(cp)).filter(({ value }) => isFleetScope(value.scope));
  const found = await Promise.all(relevant.map((marker) => jobOfMarker(cp, marker)));
  return found.filter((job) => job !== null);
}

/** The running job that is changing this cluster now. */
export async function jobInCluster(
  cp: ControlPlane,
  clusterId: string,
  matches = (_job: Job): boolean => true,
): Promise<Job | undefined> {
  const isRunningInCluster = (task: JobTask): boolean =>
    task.clusterId === clusterId && task.state === "running";
  const relevant = (await listMarkers(cp)).filter(
    ({ id, value }) => id === clusterId || isFleetScope(value.scope),
  );
  const found = await Promise.all(
    relevant.map(async (marker) => {
      const job = await jobOfMarker(cp, marker);
      return marker.id === clusterId || job?.tasks.some(isRunningInCluster) ? job : null;
    }),
  );
  return found.filter((job) => job !== null).find(matches);
}

/** Why no exclusive job can start in this cluster now; null if one can. */
export async function clusterConflict(
  cp: ControlPlane,
  clusterId: string,
): Promise<ApiFailure | null> {
  const other = await jobInCluster(cp, clusterId);
  // The reconciler's own operations follow every switchover and conflict with nothing.
  const running = (await runningOperations(cp, clusterId)).find(
    ({ value }) => !value.operation.kind.endsWith("-address"),
  );
  const activity =
    other === undefined ? running?.value.operation.text : `${jobTitle(other)} is running`;
  if (activity === undefined) return null;
  return failure("conflict", `${clusterId} is busy: ${activity}`, "wait until it ends");
}

/** Newest first. */
export async function listJobs(cp: ControlPlane, scope: string): Promise<Job[]> {
  const all = await jobs(cp).list(scope);
  return all.map(({ value }) => value).sort((a, b) => b.createdAtMs - a.createdAtMs);
}

/** A marker is written only if absent, so two jobs with the same `markerId` exclude each other. */
export async function storeJob(
  cp: ControlPlane,
  scope: string,
  markerId: string,
  job: Job,
): Promise<Result<Job, ApiFailure>> {
  // A job of several clusters belongs to its canary.
  const clusterOf = ({ tasks }: Job): string => tasks[0]?.clusterId ?? scope;
  const clusterId = clusterOf(job);
  const running = (await listMarkers(cp)).filter(({ value }) => value.clusterId === clusterId);
  if (running.length >= RUNNING_MAX) {
    const text = `${RUNNING_MAX} jobs are running in ${clusterId}`;
    return err(failure("tooMany", text, "wait for one to finish"));
  }
  const marker = { scope, jobId: job.id, createdAtMs: job.createdAtMs, clusterId };
  const isStored =
    (await markers(cp).write(EVERYWHERE, markerId, 0, marker)) &&
    (await jobs(cp).write(scope, job.id, 0, Job.parse(job)));
  if (!isStored) return err(failure("conflict", "another job is starting", "retry in a minute"));
  const finished = (await jobs(cp).list(scope))
    .filter(({ value }) => value.state !== "running" && value.subject === job.subject)
    .filter(({ value }) => clusterOf(value) === clusterId)
    .sort((a, b) => b.value.createdAtMs - a.value.createdAtMs);
  for (const { id, version } of finished.slice(HISTORY_MAX - 1)) {
    await jobs(cp).remove(scope, id, version);
  }
  return ok(job);
}
