/** The steps that upgrade one cluster's packages. An order is a step's request to its node. */

import type { Job, JobTask } from "#model/contract/jobs/jobs.ts";
import type { PatchOrder } from "#model/contract/jobs/patching.ts";
import { endWith } from "../../engine/decide-task.ts";
import type { JobKind } from "../../engine/job-kind.ts";
import { sendOrder } from "../../engine/run-step.ts";
import {
  ACT,
  APPLICATION_MS_MAX,
  awaitCommand,
  type ClusterStep,
  done,
  failed,
  healthText,
  isHealthy,
  nodeOf,
  provisional,
  type StepContext,
  type StepPosition,
  type StepRule,
  type Verdict,
  wait,
} from "../../engine/step-rule.ts";
import { pollRun, REHEARSAL_MS_MAX, rehearsalOrder } from "../../steps/node-orders.ts";
import { REJOIN_STEPS } from "../../steps/rejoin-steps.ts";
import { ROLE_STEPS } from "../../steps/role-steps.ts";
import { unsafeSwitchover } from "../../steps/unsafe-switchover.ts";
import { type ClusterObservation, observeCluster } from "./observe-cluster.ts";
import { awaitOrder, cancellationVerdict, unfit, windowVerdict } from "./patch-rules.ts";
import { machineObstacle, machinesOf, withMachineSteps } from "./plan-machines.ts";
import { cannotStopReason, planNodes, unpatchableReason } from "./plan-patch.ts";

const HOUR_MS = 3_600_000;

type Action = Exclude<PatchOrder["action"], "package">;
type NodeStepKind = Action | "plan";

const nodeStep = (kind: NodeStepKind, runMsMax: number): ClusterStep => ({
  async evaluate(deps, position) {
    const cluster = await observeCluster(deps, position);
    return checkNodeStep(kind, runMsMax, position, cluster, deps.cp.clock.nowMs());
  },
});

const orderStep = (action: Action, runMsMax: number): ClusterStep => ({
  ...nodeStep(action, runMsMax),
  async act(deps, position) {
    const { job, runId } = position;
    if (job.patch === undefined) return endWith(failed("the job has no patch settings"));
    return await sendOrder(deps, position, { ...job.patch, kind: "patch", action, runId });
  },
});

function checkNodeStep(
  kind: NodeStepKind,
  runMsMax: number,
  { job, task, step }: StepPosition,
  cluster: ClusterObservation | undefined,
  nowMs: number,
): Verdict {
  if (cluster === undefined) return unfit(`${task.clusterId} has been deleted.`);
  const { views, obstacle, run } = cluster;
  if (run !== null && run.state !== "running") return { kind: run.state, text: run.text };
  if (run === null) {
    const stopped = cancellationVerdict(job, task, step);
    if (stopped !== null) return stopped;
    const isPreparing = kind === "download" || kind === "plan";
    // Roles may have moved since the plan was made.
    const reason = isPreparing
      ? (obstacle ?? machineObstacle(views, job.machinePatch) ?? unpatchableReason(views))
      : cannotStopReason(views, step.node);
    if (reason !== null) return provisional(isPreparing ? unfit(reason) : failed(reason));
  }
  if (kind === "plan") return plan(job, task, cluster);
  const verdict = awaitOrder(step, run, runMsMax, nowMs);
  const isUnreachable = views.some((view) => nodeOf(view, step.node)?.silent === true);
  return verdict.kind === "wait" && isUnreachable && kind !== "reboot"
    ? wait(`${step.node} is not reporting.`)
    : verdict;
}

function plan({ machinePatch }: Job, { steps }: JobTask, { views }: ClusterObservation): Verdict {
  const outdated = steps.filter(({ state }) => state === "done").flatMap(({ node }) => node ?? []);
  const machines = machinesOf(views, machinePatch);
  const planned = withMachineSteps(
    machines,
    machinePatch?.rehearses === true,
    planNodes(views, outdated),
  );
  const risk = unsafeSwitchover(views, planned);
  if (risk !== null) return provisional(unfit(risk));
  const order = planned
    .filter(({ kind }) => kind === "upgrade")
    .map(({ node, module }) => node ?? `machine ${module}`);
  const notes = machines
    .filter(({ health }) => health === "Stopped")
    .map(({ id }) => ` The machine ${id} is stopped, and is not patched.`);
  const text = `${order.join(", then ") || "All nodes are up to date"}.${notes.join("")}`;
  return { ...done(text), ...(notes.length > 0 && { isWarning: true }), steps: planned };
}

/** Adapts a module's step to a patch, during which an operator or a failover may move roles. */
const patchRule = ({ limitMs, check }: StepRule): StepRule => ({
  limitMs,
  check(context) {
    const { job, task, step, view, operation, nowMs } = context;
    const stopped = cancellationVerdict(job, task, step);
    if (stopped !== null) return stopped;
    if (step.kind === "switch" && operation === null) {
      if (view.witness?.primary === step.node) return done(`${step.node} is already primary.`);
      const closed = windowVerdict(task, step, nowMs, "the switchover");
      if (closed !== null) return closed;
      if (!isHealthy(view)) return provisional(failed(healthText(view)));
    }
    return check({ ...context, job: { ...job, stopReason: undefined } });
  },
});

function checkStop(context: StepContext): Verdict {
  const { view, step, operation } = context;
  const reason = operation === null ? cannotStopReason([view], step.node) : null;
  if (reason !== null) return provisional(failed(reason));
  const pending = awaitCommand(context, { kind: "stop", node: step.node });
  if (pending !== null) return pending;
  const isStopped = nodeOf(view, step.node)?.report?.state === "STOP";
  return isStopped ? done(`${view.id} is stopped on ${step.node}.`) : wait(healthText(view));
}

export const PATCH_STEPS = {
  download: orderStep("download", HOUR_MS),
  plan: nodeStep("plan", 0),
  upgrade: orderStep("upgrade", 2 * HOUR_MS),
  reboot: orderStep("reboot", HOUR_MS / 3),
  compare: ROLE_STEPS.compare,
  rehearse: {
    ...patchRule({ limitMs: REHEARSAL_MS_MAX, check: () => ACT }),
    act: (deps, position) => pollRun(deps, position, rehearsalOrder(position)),
  },
  switch: patchRule(ROLE_STEPS.switch),
  address: patchRule(ROLE_STEPS.address),
  return: patchRule(ROLE_STEPS.return),
  stop: patchRule({ limitMs: APPLICATION_MS_MAX, check: checkStop }),
  resume: patchRule(REJOIN_STEPS.resume),
  protected: patchRule(REJOIN_STEPS.protected),
} satisfies JobKind["steps"];
