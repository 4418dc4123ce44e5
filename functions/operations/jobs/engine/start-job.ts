/** Starts a job from its plan. The routes have checked the caller's role. */

import { hash } from "node:crypto";
import type { ApiFailure } from "#model/contract/errors.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import { isFleetKind } from "#model/jobs/job-text.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { releaseRefusal } from "../../configuration/release-refusal.ts";
import { JOB_KINDS } from "../job-kinds.ts";
import { withNextWave } from "./choose-wave.ts";
import type { JobDeps } from "./job-deps.ts";
import type { JobPlan } from "./job-kind.ts";
import { jobs, storeJob } from "./job-store.ts";
import { advanceJob } from "./run-jobs.ts";

export interface JobRequest {
  readonly kind: Job["kind"];
  /** Absent if the job spans clusters. */
  readonly clusterId?: string;
  readonly subject: string;
  readonly actor: string;
  /** The same key again returns the same job. */
  readonly key: string;
  readonly dryRun: boolean;
  readonly ignoresWindows?: boolean | undefined;
}

export async function startJob(
  deps: JobDeps,
  { kind, clusterId = "", subject, actor, key, dryRun, ignoresWindows }: JobRequest,
  plan: (jobId: string) => Promise<JobPlan>,
): Promise<Result<Job, ApiFailure>> {
  const { cp } = deps;
  const scope = JOB_KINDS[kind].scope(clusterId);
  const id = `${kind}_${hash("sha256", JSON.stringify([kind, scope, subject, actor, key])).slice(0, 20)}`;
  const known = await jobs(cp).read(scope, id);
  if (known !== null) return ok(known.value);
  const planned = await planIfSupported(deps, clusterId, () => plan(id));
  if (!planned.ok) return planned;
  const nowMs = cp.clock.nowMs();
  const job: Job = {
    id,
    kind,
    subject,
    actor,
    state: dryRun ? "planned" : "running",
    text: dryRun ? "Nothing has been changed." : "Starting",
    createdAtMs: nowMs,
    checkedAtMs: nowMs,
    finishedAtMs: null,
    ...(ignoresWindows && { ignoresWindows }),
    ...planned.value,
  };
  if (dryRun) return ok(isFleetKind(kind) ? await withWindows(deps, job) : job);
  const markerId = JOB_KINDS[kind].isExclusive(job) ? clusterId : `@${id}`;
  const stored = await storeJob(cp, scope, markerId, job);
  return stored.ok ? ok((await advanceJob(deps, scope, id)) ?? job) : stored;
}

/** Only its plan names the canary of a job that spans clusters. The others are checked in their turn. */
async function planIfSupported(
  { cp }: JobDeps,
  clusterId: string,
  plan: () => Promise<JobPlan>,
): Promise<JobPlan> {
  const planned = clusterId === "" ? await plan() : null;
  if (planned?.ok === false) return planned;
  const refusal = await releaseRefusal(cp, planned?.value.tasks[0]?.clusterId ?? clusterId);
  return refusal === null ? (planned ?? (await plan())) : err(refusal);
}

/** Shows in a dry run which clusters would wait. */
async function withWindows({ cp }: JobDeps, planned: Job): Promise<Job> {
  const { pausedUntilMs, ...waved } = await withNextWave(cp, planned);
  const tasks = waved.tasks.map((task, index) => ({
    ...task,
    text: task.text || (planned.tasks[index]?.text ?? ""),
  }));
  const job = { ...waved, tasks };
  return pausedUntilMs === undefined ? job : { ...job, text: `${planned.text} ${job.text}` };
}
