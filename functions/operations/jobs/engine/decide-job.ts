/** Begins a job's waves (groups of tasks that run together) and determines its result. Pure. */
import type { Job, JobTask, StepState } from "#model/contract/jobs/jobs.ts";
import { beginNextStep, skipTask } from "./decide-task.ts";
import type { JobKind } from "./job-kind.ts";

/** After a longer control plane outage, resuming would restart applications unexpectedly. */
const OUTAGE_MS_MAX = 15 * 60_000;
const CHECKED_EVERY_MS = 60_000;

export const withState = ({ tasks }: Job, ...states: readonly StepState[]): readonly JobTask[] =>
  tasks.filter(({ state }) => states.includes(state));

/** Records that the job was checked, and stops it after a long control plane outage. */
export function markChecked(job: Job, nowMs: number): Job {
  const gapMs = nowMs - job.checkedAtMs;
  if (gapMs < CHECKED_EVERY_MS) return job;
  if (gapMs < OUTAGE_MS_MAX) return { ...job, checkedAtMs: nowMs };
  const stopReason =
    job.stopReason ?? `the control plane was unavailable for ${Math.round(gapMs / 60_000)} min`;
  return { ...job, checkedAtMs: nowMs, stopReason };
}

/** Null while the job may begin more tasks. */
export function stopCause(kind: JobKind, job: Job): string | null {
  const [failedTask] = withState(job, "failed", "unknown");
  if (failedTask !== undefined) return `${kind.labels.task(failedTask)}: ${failedTask.text}`;
  const cause = kind.stopCause?.(job) ?? null;
  if (cause !== null) return cause;
  return job.stopReason === undefined ? null : `Stopped: ${job.stopReason}.`;
}

export const isBetweenWaves = (job: Job): boolean =>
  withState(job, "running").length === 0 && withState(job, "waiting").length > 0;

export function decideJob(kind: JobKind, previous: Job, nowMs: number): Job {
  const cause = stopCause(kind, previous);
  const mayBegin =
    cause === null && isBetweenWaves(previous) && previous.pausedUntilMs === undefined;
  const wave = mayBegin
    ? Math.min(...withState(previous, "waiting").map((task) => task.wave))
    : null;
  const isLarge = previous.tasks.length > (kind.detailedTasksMax ?? Number.POSITIVE_INFINITY);
  const tasks = previous.tasks.map((task) => {
    if (task.state === "done") {
      const isChanged = task.isChanged ?? kind.hasChanged?.(task);
      return {
        ...task,
        ...(isChanged !== undefined && { isChanged }),
        ...(isLarge && { steps: [] }),
      };
    }
    return task.state === "waiting" && task.wave === wave ? beginNextStep(task, nowMs) : task;
  });
  const job = { ...previous, tasks };
  const running = withState(job, "running");
  if (running.length > 0)
    return { ...job, text: kind.labels.progress(job, running, cause !== null) };
  const isCutShort = withState(job, "waiting").length > 0;
  if (isCutShort && cause === null) return job;
  const worst = (["failed", "unknown", "waiting", "skipped"] as const).find(
    (state) => withState(job, state).length > 0,
  );
  const state = worst === "waiting" || worst === "skipped" ? "incomplete" : (worst ?? "done");
  return {
    ...job,
    state,
    text: kind.labels.result(job, state === "done" ? null : cause).slice(0, 1000),
    finishedAtMs: nowMs,
    pausedUntilMs: undefined,
    tasks: tasks.map((task) => (task.state === "waiting" ? skipTask(task, "Not started.") : task)),
  };
}
