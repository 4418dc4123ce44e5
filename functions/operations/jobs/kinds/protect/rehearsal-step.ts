import { hasCode } from "#model/problems/problem.ts";
import { problemsOf } from "#model/states/problems.ts";
import { withStep } from "../../engine/decide-task.ts";
import { readView } from "../../engine/job-deps.ts";
import { ACT, type ClusterStep, type StepResult, skipped } from "../../engine/step-rule.ts";
import { pollRun, REHEARSAL_MS_MAX, rehearsalOrder } from "../../steps/node-orders.ts";
import { pairOf } from "../../steps/plan-switchover.ts";
import { isOverdue } from "./protection.ts";

/** The module is in sync by now, and stays whatever the result. */
const asWarning = (result: StepResult): StepResult =>
  result.kind === "failed" ? { ...result, kind: "done", isWarning: true } : result;

export const REHEARSAL_STEP: ClusterStep = {
  async evaluate({ cp }, position) {
    const { stopReason } = position.job;
    if (stopReason !== undefined) return skipped(`Stopped: ${stopReason}.`);
    return isOverdue(position, REHEARSAL_MS_MAX, cp.clock.nowMs())
      ? skipped(`Timed out. ${position.step.text}`)
      : ACT;
  },
  async act(deps, position) {
    const view = await readView(deps, position.clusterId, position.moduleId);
    // A failover during the job has swapped the roles.
    const node = (view && pairOf(view))?.secondary ?? position.step.node;
    // The node needs some seconds to see its public clients, so the earlier steps may not know them.
    const stays = problemsOf(view?.nodes ?? []).find(hasCode("publicAddressStays"));
    const resultOf = (result: StepResult): StepResult =>
      stays === undefined || result.kind === "failed"
        ? asWarning(result)
        : { ...result, isWarning: true, text: `${stays.nodeId}: ${stays.text}; ${stays.remedy}` };
    return node === position.step.node
      ? await pollRun(deps, position, rehearsalOrder(position), resultOf)
      : (task) => withStep(task, { ...position.step, node, claimedUntilMs: undefined });
  },
};
