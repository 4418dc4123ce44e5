/** The steps that build the standby from the primary's manifest, and that try it. */
import * as z from "zod/mini";
import type { SyncOrder } from "#model/contract/protect/standby.ts";
import type { JobDeps } from "../../engine/job-deps.ts";
import {
  ACT,
  type ClusterStep,
  type StepPosition,
  type StepResult,
  skipped,
  type TaskUpdate,
} from "../../engine/step-rule.ts";
import { askOrder, pollRun, REHEARSAL_MS_MAX, rehearsalOrder } from "../../steps/node-orders.ts";
import { isOverdue, settingsOf } from "./protection.ts";

export async function pollSync(
  deps: JobDeps,
  position: StepPosition,
  action: SyncOrder["action"],
): Promise<TaskUpdate> {
  const { job, runId, moduleId } = position;
  const { primary, standby, manifest: scope } = settingsOf(job);
  // The standby waits for the offer, and reports if it never comes.
  const [update] = await Promise.all([
    pollRun(deps, position, { kind: "syncManifest", runId, moduleId, peerId: primary, action }),
    scope &&
      askOrder(
        deps,
        position,
        primary,
        { kind: "offerManifest", moduleId, peerId: standby, scope },
        z.unknown(),
      ),
  ]);
  return update;
}

/** The module is Protected by now, and stays whatever the result. */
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
  act: (deps, position) => pollRun(deps, position, rehearsalOrder(position), asWarning),
};
