/** A growth enlarges a machine's disk, if both nodes have the room. */
import type { GrowthRequest } from "#model/contract/jobs/growth.ts";
import { err, ok } from "#model/shared/result.ts";
import { isRedundant } from "#model/states/module-health.ts";
import { type JobDeps, readView } from "../../engine/job-deps.ts";
import { type JobKind, type JobPlan, moduleLabels } from "../../engine/job-kind.ts";
import { clusterConflict } from "../../engine/job-store.ts";
import { moduleNotFound, refuse, step, taskOf } from "../../engine/plan.ts";
import { ACT, failed, healthText, nodeOf, provisional } from "../../engine/step-rule.ts";
import { pollRun } from "../../steps/node-orders.ts";
import { REJOIN_STEPS } from "../../steps/rejoin-steps.ts";
import { isMachineView } from "../patch/plan-machines.ts";

export const GROW: JobKind = {
  scope: (clusterId) => `${clusterId}@growths`,
  isExclusive: () => true,
  steps: {
    grow: {
      limitMs: 3_600_000,
      check: ({ view, step: { node } }) =>
        nodeOf(view, node)?.silent === false
          ? ACT
          : provisional(failed(`${node} is not reporting. Repeat the command, which is safe.`)),
      act(deps, position) {
        const { job, runId, moduleId } = position;
        const settings = { sizeBytes: 0, ...job.growth };
        return pollRun(deps, position, { ...settings, kind: "growMachine", runId, moduleId });
      },
    },
    protected: REJOIN_STEPS.protected,
  },
  labels: moduleLabels(({ tasks: [task] }, cause) =>
    cause === null ? (task?.steps[0]?.text ?? "") : (task?.text ?? cause),
  ),
};

export async function growthPlan(
  deps: JobDeps,
  clusterId: string,
  moduleId: string,
  { sizeBytes, isAlone }: GrowthRequest,
): Promise<JobPlan> {
  const view = await readView(deps, clusterId, moduleId);
  if (view === null) return moduleNotFound(clusterId, moduleId);
  if (!isMachineView(view)) return refuse(`${moduleId} is not a machine`);
  const primary = view.nodes.find(({ report, silent }) => !silent && report?.machine?.isRunning);
  if (primary === undefined)
    return refuse(`only a running machine can grow, and ${healthText(view)}`, "start it first");
  const conflict = await clusterConflict(deps.cp, clusterId);
  if (conflict !== null) return err(conflict);
  const steps = [step("grow", primary.nodeId), ...(isRedundant(view) ? [step("protected")] : [])];
  return ok({ tasks: [taskOf(clusterId, moduleId, 0, { steps })], growth: { sizeBytes, isAlone } });
}
