/** The steps that lead to a Protected module. */

import type { JobStep } from "#model/contract/jobs/jobs.ts";
import type { ProtectSettings } from "#model/contract/protect/protect-job.ts";
import { hasCode, hasTrait } from "#model/problems/problem.ts";
import { WORK_MS_MAX } from "#model/shared/time-limits.ts";
import { EVERYWHERE } from "../../../../state/records.ts";
import { installDraft } from "../../../drafts/drafts.ts";
import { vacantNodeOf } from "../../../machine/vacant-standby.ts";
import { afterRejectedAction, releaseClaim } from "../../engine/decide-task.ts";
import { type JobDeps, readView } from "../../engine/job-deps.ts";
import { step, undo } from "../../engine/plan.ts";
import {
  ACT,
  awaitCommand,
  type ClusterStep,
  done,
  failed,
  healthText,
  isHealthy,
  isReady,
  provisional,
  type StepContext,
  type StepPosition,
  type StepResult,
  type StepRule,
  serviceFailure,
  skipped,
  type Verdict,
  wait,
} from "../../engine/step-rule.ts";
import { pollSync, SYNC_MS_MAX } from "../../steps/node-orders.ts";
import { checkProtected } from "../../steps/rejoin-steps.ts";
import { methodOf } from "./method-of.ts";
import { checkAttached, forgetOrigin, MOVE_MS_MAX } from "./origin-steps.ts";
import {
  draftOf,
  installerOf,
  isOverdue,
  ownModule,
  pollOrder,
  START_MS_MAX,
  settingsOf,
} from "./protection.ts";
import { REHEARSAL_STEP } from "./rehearsal-step.ts";

const MINUTE_MS = 60_000;
/** Changing an id searches every local file system. */
const ACCOUNTS_MS_MAX = 30 * MINUTE_MS;
const CONCLUDE_MS_MAX = 2 * MINUTE_MS;
const RESYNC_MS_MAX = 48 * 60 * MINUTE_MS;

/** The primary starts alone first, so an application that fails leaves the standby's files intact. */
export function protectSteps(settings: ProtectSettings, rehearses: boolean): JobStep[] {
  const { primary, standby } = settings;
  const method = methodOf(settings);
  return [
    ...method.beforeCreate,
    step("create"),
    step("handover", primary),
    ...method.afterHandover,
    ...(settings.machine?.isAlone ? [] : [step("resume", standby), step("protected")]),
    ...method.afterProtected,
    ...(rehearses ? [step("rehearse", standby)] : []),
    undo("recall", primary),
    undo("retire", standby),
    undo("uninstall"),
    undo("restore", primary),
    ...(settings.machine?.isCloudVm ? [undo("detach")] : []),
    undo("release", standby),
  ];
}

/** Ends the step if the job was cancelled, was stopped or has run out of time. */
function interruption({ job, task }: StepPosition, nowMs: number): StepResult | null {
  const { stopReason, createdAtMs } = job;
  const { timeoutMs } = settingsOf(job);
  const isServing = task.steps.some(({ kind, state }) => kind === "handover" && state === "done");
  // After a control plane outage, a rollback would restart the application unexpectedly.
  if (stopReason !== undefined && (job.isCancelled || !isServing)) {
    return failed(`Stopped: ${stopReason}.`);
  }
  if (timeoutMs === undefined || nowMs < createdAtMs + timeoutMs) return null;
  return failed(`Not Protected within ${Math.round(timeoutMs / 1000)} s.`);
}

/** A step that can run before the module exists. */
const clusterStep = (
  limitMs: number,
  check: ClusterStep["evaluate"],
  act: NonNullable<ClusterStep["act"]>,
): ClusterStep => ({
  act,
  async evaluate(deps, position) {
    const nowMs = deps.cp.clock.nowMs();
    // An action in flight ends first, or it could install the module after the rollback.
    if (nowMs < (position.step.claimedUntilMs ?? 0)) return wait(position.step.text);
    if (isOverdue(position, limitMs, nowMs)) {
      return failed(`Timed out after ${limitMs / MINUTE_MS} min. ${position.step.text}`);
    }
    return interruption(position, nowMs) ?? (await check(deps, position));
  },
});

const orderStep = (
  limitMs: number,
  action: "record" | "prepare" | "copy" | "confirm",
): ClusterStep =>
  clusterStep(
    limitMs,
    async () => ACT,
    (deps, position) => pollOrder(deps, position, action),
  );

const equip = clusterStep(
  SYNC_MS_MAX,
  async () => ACT,
  (deps, position) => {
    const isSource = position.step.node === settingsOf(position.job).primary;
    return pollOrder(deps, position, isSource ? "equipSource" : "equipStandby");
  },
);

/** The module is Protected by now, so leftover records must not cause a rollback. */
const conclude: ClusterStep = {
  evaluate: async ({ cp }, position) =>
    isOverdue(position, CONCLUDE_MS_MAX, cp.clock.nowMs())
      ? skipped(`No result. ${position.step.text}`)
      : ACT,
  async act(deps, position) {
    await forgetOrigin(deps, position);
    return await pollOrder(deps, position, "conclude");
  },
};

const syncStep = (action: "download" | "apply"): ClusterStep =>
  clusterStep(
    SYNC_MS_MAX,
    async () => ACT,
    (deps, position) => pollSync(deps, position, settingsOf(position.job), action),
  );

const moduleStep = (
  limitMs: StepRule["limitMs"],
  check: (context: StepContext) => Verdict,
): StepRule => ({
  limitMs,
  check(context) {
    const verdict = check(context);
    const isFinished = verdict.kind === "done" && context.step.kind === "protected";
    return isFinished ? verdict : (interruption(context, context.nowMs) ?? verdict);
  },
});

export async function checkCreate(deps: JobDeps, position: StepPosition): Promise<Verdict> {
  if ((await ownModule(deps, position)) === undefined) return ACT;
  const { clusterId, moduleId, step } = position;
  const { primary, machine } = settingsOf(position.job);
  const all = (await readView(deps, clusterId, moduleId))?.nodes ?? [];
  const nodes = all.filter(({ nodeId }) => nodeId === primary || !machine?.isAlone);
  for (const { nodeId, problems, receivedAtMs } of nodes) {
    const rejection = problems?.find(hasCode("installFailed"));
    const isRecent = (receivedAtMs ?? 0) >= (step.startedAtMs ?? 0);
    if (rejection !== undefined && isRecent) return failed(`${nodeId}: ${rejection.text}`);
  }
  const waiting = nodes.find(({ silent, report }) => silent || report === null);
  if (nodes.length > 0 && waiting === undefined)
    return done(`${moduleId} is installed on ${machine?.isAlone ? primary : "both nodes"}.`);
  return wait(`${waiting?.nodeId ?? "A node"} has not loaded ${moduleId} yet.`);
}

export const install: NonNullable<ClusterStep["act"]> = async (
  deps,
  { job, clusterId, moduleId },
) => {
  const cluster = (await deps.cp.clusters.read(EVERYWHERE, clusterId))?.value;
  if (cluster === undefined) return null;
  if (cluster.modules.some(({ id }) => id === moduleId)) {
    const message = `another module named ${moduleId} was installed meanwhile`;
    return afterRejectedAction("failed", { code: "conflict", message, remedy: "" });
  }
  const target = { ...deps, cluster, moduleId, vacantNode: vacantNodeOf(settingsOf(job)) };
  const installed = await installDraft(target, draftOf(settingsOf(job)), installerOf(job));
  return installed.ok ? releaseClaim : afterRejectedAction("failed", installed.error);
};

/**
 * An earlier module of this name has left a quorum record, which may favour the standby's old copy.
 * A forced promotion starts a new data history, so that copy can never take over.
 */
export function checkHandover(context: StepContext): Verdict {
  const { view, job, startedAtMs } = context;
  const { primary: node, baseEpoch } = settingsOf(job);
  const own = view.nodes.filter(({ nodeId }) => nodeId === node);
  const pending = awaitCommand(
    context,
    baseEpoch === 0 && context.step.isUndo !== true
      ? { kind: "start", node, dataFrom: node }
      : { kind: "force-primary", node, confirm: view.id },
  );
  if (pending !== null) return pending;
  if (isReady(own[0], "ALONE", "PRIM")) return done(`${node} serves ${view.id}.`);
  const { why = "", quorum, machine } = own[0]?.report ?? {};
  // The next step checks its services. A failed one would stay down until the start's time limit.
  if (machine?.inside !== undefined) return done(`${node} has booted ${view.id}.`);
  // A failover rule would keep the application stopped until the step's time limit.
  const cause = quorum?.blocked ? `${node} is ${why}` : serviceFailure(own, startedAtMs);
  return cause === null ? wait(healthText(view)) : provisional(failed(cause));
}

export const checkResume = (context: StepContext): Verdict =>
  awaitCommand(context, { kind: "start", node: context.step.node }) ??
  done(`${context.view.id} is started on ${context.step.node}.`);

function checkResync(context: StepContext): Verdict {
  const { view } = context;
  const isStuck = view.nodes.some(
    (node) =>
      node.silent || node.report?.state === "STOP" || node.problems?.some(hasTrait("blocksResync")),
  );
  return isStuck && !isHealthy(view)
    ? provisional(failed(healthText(view)))
    : checkProtected(context);
}

export const PROTECT_STEPS = {
  record: orderStep(WORK_MS_MAX, "record"),
  accounts: orderStep(ACCOUNTS_MS_MAX, "prepare"),
  obtain: syncStep("download"),
  provision: syncStep("apply"),
  create: clusterStep(WORK_MS_MAX, checkCreate, install),
  handover: moduleStep((job) => methodOf(settingsOf(job)).handoverMsMax, checkHandover),
  resume: moduleStep(START_MS_MAX, checkResume),
  protected: moduleStep(RESYNC_MS_MAX, checkResync),
  equip,
  copy: orderStep(RESYNC_MS_MAX, "copy"),
  confirm: orderStep(WORK_MS_MAX, "confirm"),
  attach: moduleStep(MOVE_MS_MAX, checkAttached),
  conclude,
  rehearse: REHEARSAL_STEP,
};
