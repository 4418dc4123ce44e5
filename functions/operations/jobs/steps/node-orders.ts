/** Steps that repeat an order until its node answers with a result. */
import * as z from "zod/mini";
import type { NodeOrder } from "#model/contract/agent/node-queries.ts";
import { type ManifestScope, NodeRun, type SyncOrder } from "#model/contract/protect/standby.ts";
import { askNode } from "../../diagnostics/ask-nodes.ts";
import { currentStep, decideTask, endWith } from "../engine/decide-task.ts";
import type { JobDeps } from "../engine/job-deps.ts";
import {
  failed,
  provisional,
  type StepPosition,
  type StepResult,
  type TaskUpdate,
} from "../engine/step-rule.ts";

/** A request that reads the job also advances it, and clients wait 10 s for the response. */
const ANSWER_MS_MAX = 4_000;
const POLL_MS = 1_000;
/** Longer than the node allows a rehearsal with the templates' `start_timeout`. */
export const REHEARSAL_MS_MAX = 40 * 60_000;
export const SYNC_MS_MAX = 120 * 60_000;

/** The result of an order that has run out of time, given the node's last response. */
export type Overdue = (text: string) => StepResult;

/** Shows the progress, and repeats the step's action soon, unless `overdue` has persisted. */
export const pollAgain =
  (text: string, overdue?: Overdue): TaskUpdate =>
  (task, nowMs) => {
    const running = task.steps[currentStep(task)];
    if (running === undefined) return task;
    const step = { ...running, text, claimedUntilMs: nowMs + POLL_MS };
    if (overdue !== undefined)
      return decideTask(task, step, provisional(overdue(text)), nowMs).task;
    return { ...task, steps: task.steps.with(currentStep(task), step) };
  };

export function askOrder<T>(
  { cp }: JobDeps,
  { clusterId }: StepPosition,
  nodeId: string,
  order: NodeOrder,
  answer: z.ZodMiniType<T>,
): ReturnType<typeof askNode<T>> {
  const { signal } = new AbortController();
  return askNode(
    cp,
    { clusterId, question: () => order, answer, waitMs: ANSWER_MS_MAX, signal },
    nodeId,
  );
}

/** Sends the order to the step's node. `resultOf` may change the result with which the step ends. */
export async function pollRun(
  deps: JobDeps,
  position: StepPosition,
  order: NodeOrder,
  resultOf = (result: StepResult): StepResult => result,
): Promise<TaskUpdate> {
  const response = await askOrder(deps, position, position.step.node ?? "", order, NodeRun);
  if (!response.ok) {
    const { reason, text } = response.error;
    return reason === "unsupported"
      ? endWith(resultOf(failed(text)))
      : pollAgain(`${text.slice(0, 400)}.`);
  }
  const { state, text } = response.value.value;
  return state === "running" ? pollAgain(text) : endWith(resultOf({ kind: state, text }));
}

/** Brings the step's node to the manifest of `primary`. */
export async function pollSync(
  deps: JobDeps,
  position: StepPosition,
  {
    primary,
    manifest: scope,
  }: { readonly primary: string; readonly manifest?: ManifestScope | undefined },
  action: SyncOrder["action"],
): Promise<TaskUpdate> {
  const { runId, moduleId, step } = position;
  const peerId = step.node ?? "";
  // The node waits for the offer, and reports if it never comes.
  const [update] = await Promise.all([
    pollRun(deps, position, { kind: "syncManifest", runId, moduleId, peerId: primary, action }),
    scope &&
      askOrder(
        deps,
        position,
        primary,
        { kind: "offerManifest", moduleId, peerId, scope },
        z.unknown(),
      ),
  ]);
  return update;
}

export const rehearsalOrder = ({ runId, moduleId }: StepPosition): NodeOrder => ({
  kind: "rehearse",
  runId,
  moduleId,
});
