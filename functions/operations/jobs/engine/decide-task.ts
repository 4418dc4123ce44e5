/** Advances one task according to the verdict (result, action or wait) of its current step. Pure. */

import type { ApiFailure } from "#model/contract/errors.ts";
import type { JobStep, JobTask } from "#model/contract/jobs/jobs.ts";
import { stepTitle } from "#model/jobs/job-text.ts";
import type { StepAction, StepResult, TaskUpdate, Verdict } from "./step-rule.ts";

const RETRIED: readonly ApiFailure["code"][] = ["contended", "stale", "tooMany", "unavailable"];
/** How long a provisional result must persist. Longer than any report interval. */
const PROVISIONAL_MS = 45_000;
/** How long a process has the exclusive right to a step's action. No API function runs longer. */
export const CLAIM_MS = 30_000;
const TEXT_LENGTH_MAX = 400;

export const currentStep = ({ steps }: JobTask): number =>
  steps.findIndex(({ state }) => state === "running");

export const withStep = (task: JobTask, step: JobStep): JobTask => ({
  ...task,
  steps: task.steps.with(currentStep(task), step),
});

/** Lets the current step take its next action without waiting for the claim to expire. */
export const releaseClaim = (task: JobTask): JobTask => ({
  ...task,
  steps: task.steps.map(({ claimedUntilMs, ...step }) => step),
});

const hasFailed = ({ state }: JobStep): boolean => state === "failed" || state === "unknown";
const asSentence = (text: string): string => (/[.?…]$/.test(text) ? text : `${text}.`);
const clip = (text: string): string =>
  text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text;

export interface TaskDecision {
  readonly task: JobTask;
  /** To be performed once the task has been stored. */
  readonly action?: StepAction;
}

export function decideTask(
  task: JobTask,
  step: JobStep,
  verdict: Verdict,
  nowMs: number,
): TaskDecision {
  switch (verdict.kind) {
    case "command":
    case "act": {
      if (nowMs < (step.claimedUntilMs ?? 0)) return { task };
      const claimed = { ...step, claimedUntilMs: nowMs + CLAIM_MS };
      return { task: withStep(task, claimed), action: verdict };
    }
    case "prerequisite": {
      // A command in flight has the id that the inserted step would use.
      if (nowMs < (step.claimedUntilMs ?? 0)) return { task };
      const { startedAtMs, claimedUntilMs, provisionalSinceMs, ...rest } = step;
      const steps = task.steps.toSpliced(currentStep(task), 1, verdict.step, {
        ...rest,
        state: "waiting",
      });
      return { task: beginNextStep({ ...task, steps }, nowMs) };
    }
    case "wait":
      return {
        task: withStep(task, { ...step, text: clip(verdict.text), provisionalSinceMs: undefined }),
      };
    default: {
      const { provisionalSinceMs = nowMs } = step;
      if (verdict.isProvisional && nowMs - provisionalSinceMs < PROVISIONAL_MS) {
        return { task: withStep(task, { ...step, text: clip(verdict.text), provisionalSinceMs }) };
      }
      return { task: endStep(task, verdict, nowMs) };
    }
  }
}

export const endWith =
  (result: StepResult): TaskUpdate =>
  (task, nowMs) =>
    endStep(task, result, nowMs);

/** Ends the step, unless the failure is temporary. `unfit` (unmet precondition) skips the task. */
export const afterRejectedAction = (
  kind: "failed" | "unfit",
  { code, message, remedy }: ApiFailure,
): TaskUpdate =>
  RETRIED.includes(code)
    ? null
    : endWith({ kind, text: remedy ? `${message} (${remedy})` : message });

/** Records the current step's result, and begins the next step or ends the task. */
function endStep(task: JobTask, result: StepResult, nowMs: number): JobTask {
  const step = task.steps[currentStep(task)];
  if (step === undefined) return task;
  const { claimedUntilMs, provisionalSinceMs, ...rest } = step;
  const { kind, serviceDownMs, historyId, isSetAtRisk, isWarning, lastPrimary } = result;
  const text = asSentence(clip(result.text));
  if (kind === "unfit") return skipTask(task, text);
  const ended: JobStep = {
    ...rest,
    state: kind,
    text,
    serviceDownMs,
    historyId,
    isSetAtRisk,
    ...(isWarning && { isWarning }),
    ...(lastPrimary && { lastPrimary }),
    ...(result.repository && { repository: result.repository }),
    finishedAtMs: nowMs,
  };
  const isAbandoned = (other: JobStep): boolean =>
    other.state === "waiting" &&
    (step.isUndo
      ? kind !== "done" && other.stage === step.stage
      : hasFailed(ended) && other.isUndo !== true);
  const steps = withStep(task, ended).steps.map(
    (other): JobStep =>
      isAbandoned(other) ? { ...other, state: "skipped", text: "Not attempted." } : other,
  );
  const kept = steps.filter(
    ({ isUndo, state }) => !(result.replacesUndo && isUndo && state === "waiting"),
  );
  return beginNextStep({ ...task, steps: [...kept, ...(result.steps ?? [])] }, nowMs);
}

export const skipTask = (task: JobTask, text: string): JobTask => ({
  ...task,
  state: "skipped",
  text,
  steps: [],
});

export function beginNextStep(task: JobTask, nowMs: number): JobTask {
  const failedStep = task.steps.find(hasFailed);
  const next = task.steps.findIndex(
    ({ state, isUndo, stage }) =>
      state === "waiting" && (!isUndo || (failedStep !== undefined && failedStep.stage === stage)),
  );
  const step = task.steps[next];
  if (step !== undefined) {
    const steps = task.steps.with(next, { ...step, state: "running", startedAtMs: nowMs });
    return { ...task, state: "running", text: stepTitle(step), steps };
  }
  if (failedStep === undefined) {
    const steps = task.steps.filter(({ isUndo }) => !isUndo);
    const { text, isWarning } = steps.findLast(({ state }) => state === "done") ?? task;
    return { ...task, state: "done", text, ...(isWarning && { isWarning }), steps };
  }
  const undoSteps = task.steps.filter(({ isUndo, stage }) => isUndo && stage === failedStep.stage);
  // The rollback of a restore begins with a stop, which is not its result.
  const undo =
    undoSteps.find(hasFailed) ?? undoSteps.find(({ kind }) => kind === "swap") ?? undoSteps[0];
  const texts = [failedStep, ...(undo === undefined ? [] : [undo])].map((entry) =>
    hasFailed(entry)
      ? `Step "${stepTitle(entry)}" ${entry.state === "failed" ? "failed" : "has an unknown result"}: ${entry.text}`
      : entry.text,
  );
  return { ...task, state: failedStep.state, text: texts.join(" ").slice(0, 850) };
}
