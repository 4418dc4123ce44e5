/** The jobs of every kind that a caller may see. */
import type { Job } from "#model/contract/jobs/jobs.ts";
import type { ListedJob } from "#model/contract/routes/job-list.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { isFleetScope, jobOfMarker, listJobs, listMarkers } from "./engine/job-store.ts";
import { JOB_KINDS } from "./job-kinds.ts";

interface JobSelection {
  /** Adds the cluster's finished jobs, and leaves out the jobs that do not include it. */
  readonly clusterId: string | undefined;
  readonly isRunning?: boolean;
  /** By default all. Only the scopes of these kinds are read. */
  readonly kinds?: readonly string[] | undefined;
  readonly subject?: string | undefined;
  mayView(clusterId: string): boolean;
}

/** Not empty, because a cluster's scope such as `NAME@backups` would then look like a fleet scope. */
const ANY_CLUSTER = "any";

const isFleetJob = ({ kind }: Job): boolean => isFleetScope(JOB_KINDS[kind].scope(ANY_CLUSTER));

/** A caller without a role in every cluster of a job learns nothing of the others. */
function listed(job: Job, { clusterId, mayView }: JobSelection): ListedJob[] {
  const { id, kind, subject, actor, state, text, createdAtMs, finishedAtMs } = job;
  if (!isFleetJob(job)) return [job];
  const visible = job.tasks.filter((task) => mayView(task.clusterId));
  const own = visible.find((task) => task.clusterId === (clusterId ?? task.clusterId));
  if (own === undefined) return [];
  const turn = own.text || "Waiting for its turn.";
  const isWaiting = clusterId !== undefined && state === "running" && own.state === "waiting";
  const waiting = isWaiting ? { waiting: turn } : {};
  const summary = { id, kind, subject, actor, state, text, createdAtMs, finishedAtMs, ...waiting };
  if (visible.length === job.tasks.length) return [summary];
  const ownState = own.state === "skipped" ? "incomplete" : own.state;
  return [
    {
      ...summary,
      isPartial: true,
      subject: kind === "rollout" ? subject : own.clusterId,
      state: ownState === "waiting" ? "running" : ownState,
      text: `${own.clusterId}: ${turn}`.slice(0, 1000),
    },
  ];
}

/** Newest first. */
export async function listAllJobs(cp: ControlPlane, selection: JobSelection): Promise<ListedJob[]> {
  const { clusterId, isRunning, kinds = Object.keys(JOB_KINDS), subject, mayView } = selection;
  const all = Object.entries(JOB_KINDS)
    .filter(([name]) => kinds.includes(name))
    .map(([, kind]) => kind.scope(clusterId ?? ANY_CLUSTER));
  const stored = clusterId === undefined ? all.filter(isFleetScope) : all;
  const scopes = isRunning ? [] : [...new Set(stored)];
  // Markers lead to the running jobs of the scopes that are not read.
  const needsMarkers = all.some((scope) => !scopes.includes(scope));
  const markers = (needsMarkers ? await listMarkers(cp) : []).filter(({ value }) => {
    if (scopes.includes(value.scope)) return false;
    const owner = value.clusterId ?? value.scope;
    return isFleetScope(value.scope) || (owner === (clusterId ?? owner) && mayView(owner));
  });
  const found = await Promise.all([
    ...scopes.map((scope) => listJobs(cp, scope)),
    ...markers.map(async (marker) => (await jobOfMarker(cp, marker)) ?? []),
  ]);
  return found
    .flat()
    .flatMap((job) => listed(job, selection))
    .filter((job) => kinds.includes(job.kind) && job.subject === (subject ?? job.subject))
    .sort((a, b) => b.createdAtMs - a.createdAtMs);
}
