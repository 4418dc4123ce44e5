/** The rules that the steps on nodes and in machines share. Pure. */
import type { Job, JobStep, JobTask } from "#model/contract/jobs/jobs.ts";
import type { PatchRun } from "#model/contract/jobs/patching.ts";
import { ACT, provisional, type StepResult, type Verdict, wait } from "../../engine/step-rule.ts";

/** For a node to confirm an order. */
export const ORDER_MS_MAX = 5 * 60_000;

export const unfit = (text: string): StepResult => ({ kind: "unfit", text });

/** Repeats an order until the node has begun it, and then waits for the result. */
export function awaitOrder(
  step: JobStep,
  run: PatchRun | null,
  runMsMax: number,
  nowMs: number,
): Verdict {
  // A node may go down before it has confirmed a reboot.
  const limitMs = run === null && step.kind !== "reboot" ? ORDER_MS_MAX : runMsMax;
  if (nowMs < (step.startedAtMs ?? nowMs) + limitMs) return run === null ? ACT : wait(run.text);
  const text = `${step.node} has reported no result within ${limitMs / 60_000} min.`;
  return provisional({ kind: "unknown", text });
}

/** Null while the step may begin. */
export const windowVerdict = (
  task: JobTask,
  step: JobStep,
  nowMs: number,
  change: string,
): Verdict | null =>
  nowMs >= Math.max(task.windowEndsAtMs ?? Number.POSITIVE_INFINITY, step.claimedUntilMs ?? 0)
    ? stoppedBecause(`the maintenance window closed before ${change}`, task.steps)
    : null;

/** A cancelled patch completes its current stage, so that it leaves no node stopped. */
export function cancellationVerdict(
  { stopReason }: Job,
  { steps }: JobTask,
  step: JobStep,
): Verdict | null {
  const isFirst =
    step.stage === undefined || steps.find(({ stage }) => stage === step.stage) === step;
  if (
    stopReason === undefined ||
    !isFirst ||
    step.claimedUntilMs !== undefined ||
    step.kind === "protected"
  )
    return null;
  return stoppedBecause(stopReason, steps);
}

function stoppedBecause(reason: string, steps: readonly JobStep[]): StepResult {
  const nodesAfter = (...kinds: string[]): string[] =>
    steps.flatMap(
      ({ kind, state, node, module, isInside }) =>
        (kinds.includes(kind) && state === "done" && (isInside ? `the machine ${module}` : node)) ||
        [],
    );
  const upgraded = nodesAfter("upgrade", "restart");
  const reloaded = nodesAfter("package").filter((node) => !upgraded.includes(node));
  const rest = reloaded.length === 0 ? "" : ` Only the package is new on ${reloaded.join(", ")}.`;
  return unfit(`Stopped: ${reason}. Upgraded: ${upgraded.join(", ") || "no node"}.${rest}`);
}
