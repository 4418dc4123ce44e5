/**
 * The steps that undo a failed protection. The module is removed only while the original node has
 * the newest data and the standby cannot take over. Otherwise it stays, and keeps the data safe.
 */

import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import type { Job, JobStep } from "#model/contract/jobs/jobs.ts";
import type { ProtectProgress } from "#model/contract/protect/protect-job.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { WORK_MS_MAX } from "#model/shared/time-limits.ts";
import { removeModule } from "../../../configuration/remove-module.ts";
import { removeVacantNode } from "../../../machine/vacant-standby.ts";
import { afterRejectedAction, releaseClaim } from "../../engine/decide-task.ts";
import { type JobDeps, readView } from "../../engine/job-deps.ts";
import { undo } from "../../engine/plan.ts";
import {
  ACT,
  APPLICATION_MS_MAX,
  awaitCommand,
  type ClusterStep,
  done,
  failed,
  healthText,
  isReady,
  nodeOf,
  provisional,
  type StepContext,
  type StepPosition,
  type StepResult,
  type StepRule,
  type TaskUpdate,
  type Verdict,
  wait,
} from "../../engine/step-rule.ts";
import { methodOf } from "./method-of.ts";
import { DETACH_STEP } from "./origin-steps.ts";
import { checkCreate, checkHandover, checkResume, install } from "./protect-steps.ts";
import {
  hasBegun,
  installerOf,
  isOverdue,
  ownModule,
  pollOrder,
  readModule,
  settingsOf,
} from "./protection.ts";

/** Long enough for the original node to reboot. */
const RESTORE_MS_MAX = 30 * 60_000;
const RELEASE_MS_MAX = 3 * 60_000;

type Witness = { readonly epoch: number; readonly primary: string | null } | null;

function hasFailedOver(job: Job, witness: Witness): boolean {
  const { baseEpoch, primary } = settingsOf(job);
  return witness !== null && witness.epoch > baseEpoch && witness.primary !== primary;
}

/** The nodes can switch over without the witness, which then records it later. */
function latestEpoch({ witness, nodes }: ModuleView): Witness {
  const known = [witness, ...nodes.map(({ report }) => report?.quorum)];
  const decided = known.flatMap((one) => (one?.primary == null ? [] : [one]));
  return decided.toSorted((a, b) => b.epoch - a.epoch)[0] ?? null;
}

/** Null unless a user has changed the module since this job started it. */
function changedText({ job, task }: StepPosition, entry: ModuleEntry | undefined): string | null {
  if (entry === undefined || entry.uploadedBy === installerOf(job) || !hasBegun(task, "handover"))
    return null;
  const user = entry.uploadedBy.replace(/^person:/, "");
  return `${entry.id} stays installed, because it was changed by ${user} during the job.`;
}

const newerDataText = (job: Job): string =>
  `${settingsOf(job).standby} took over and has the newest data`;

/** Keeps the module if the step cannot finish. A module that was never started needs no care. */
const guardedStep = (
  check: (context: StepContext) => Verdict,
): StepRule<{ entry: ModuleEntry | undefined }> => ({
  limitMs: null,
  ifRemoved: "done",
  observe: async (deps, position) => ({ entry: await readModule(deps, position) }),
  check(context) {
    const { task, view, nowMs } = context;
    if (!hasBegun(task, "handover")) return done(`${view.id} was never started.`);
    const changed = changedText(context, context.entry);
    if (changed !== null) return failed(changed);
    const verdict = check(context);
    const hasTimedOut = verdict.kind === "wait" && isOverdue(context, APPLICATION_MS_MAX, nowMs);
    if (verdict.kind !== "failed" && !hasTimedOut) return verdict;
    const result = failed(`${view.id} stays installed; see mirrorfarm status. ${verdict.text}`);
    return hasTimedOut ? provisional(result) : result;
  },
});

function checkRecall(context: StepContext): Verdict {
  const { job, view, operation } = context;
  const { primary } = settingsOf(job);
  const original = nodeOf(view, primary);
  if (!hasFailedOver(job, latestEpoch(view))) {
    // A silent primary may be about to lose its role.
    return original?.silent === false
      ? done(`${primary} has the newest data.`)
      : wait(`${primary} is not reporting.`);
  }
  const canReturn = view.witness?.inSync.includes(primary) && isReady(original, "SECOND");
  const request = { kind: "switchover", node: primary } as const;
  const pending = canReturn || operation !== null ? awaitCommand(context, request) : null;
  if (pending?.kind === "failed") return failed(`${newerDataText(job)}. ${pending.text}`);
  return pending ?? wait(`${newerDataText(job)}. ${healthText(view)}`);
}

/** A running secondary would take over if the primary received the removal first. */
function checkRetire(context: StepContext): Verdict {
  const { job, task, view } = context;
  const { standby, baseEpoch } = settingsOf(job);
  const node = nodeOf(view, standby);
  if (hasFailedOver(job, latestEpoch(view))) {
    return failed(`${newerDataText(job)}: run mirrorfarm module start ${view.id}.`);
  }
  if (node?.silent !== false) {
    const { epoch = 0, inSync = [] } = view.witness ?? {};
    return epoch > baseEpoch && inSync.includes(standby)
      ? wait(`${standby} is not reporting, and could still take over.`)
      : done(`${standby} has no current copy.`);
  }
  const isStopped = node.report === null || node.report.state === "STOP";
  // The report may be older than the command that starts the standby.
  const needsStop = hasBegun(task, "resume") || !isStopped;
  const pending = needsStop ? awaitCommand(context, { kind: "stop", node: standby }) : null;
  return pending ?? (isStopped ? done(`${standby} is stopped.`) : wait(healthText(view)));
}

const readHasFailedOver = async (
  { arbiter }: JobDeps,
  { job, clusterId, moduleId }: StepPosition,
): Promise<boolean> => hasFailedOver(job, await arbiter.record(clusterId, moduleId));

/** For a module that stays after all: the rollback has stopped its standby. */
const restartStandby = ({ job, task }: StepPosition): JobStep[] =>
  hasBegun(task, "resume") ? [undo("resync", settingsOf(job).standby)] : [];

const uninstall: ClusterStep = {
  async evaluate(deps, position) {
    const { job, task, moduleId } = position;
    const changed = changedText(position, await readModule(deps, position));
    if (changed !== null) return failed(changed);
    if ((await ownModule(deps, position)) === undefined) {
      return done(hasBegun(task, "create") ? `${moduleId} is removed.` : "No module was created.");
    }
    if (!(await readHasFailedOver(deps, position))) return ACT;
    const remedy = `run mirrorfarm module start ${moduleId}`;
    return failed(`${newerDataText(job)}, so ${moduleId} stays installed: ${remedy}.`);
  },
  // The removal stops the application, so the primary must first know how to start it again.
  async act(deps, position) {
    const { job, task, clusterId, moduleId } = position;
    const remove = async (): Promise<TaskUpdate> => {
      const removed = await removeModule(deps.cp, clusterId, moduleId, job.actor);
      // A public address returns to its origin.
      await deps.addressChecks.request(clusterId, moduleId);
      return removed.ok || removed.error.code === "notFound"
        ? releaseClaim
        : afterRejectedAction("failed", removed.error);
    };
    const isLate = isOverdue(position, APPLICATION_MS_MAX, deps.cp.clock.nowMs());
    if (isLate && !hasBegun(task, "handover")) return await remove();
    const giveUp = (text: string): StepResult =>
      failed(`${moduleId} stays installed; see mirrorfarm status. ${text}`);
    return await pollOrder(deps, position, "handback", isLate ? giveUp : undefined, {
      onDone: remove,
      afterFailure: () => restartStandby(position),
    });
  },
};

const restore: ClusterStep = {
  async evaluate(deps, position) {
    const { job, task } = position;
    // A module that exists now belongs to a user, who installed it while the job was running.
    const isForeign = (await readView(deps, position.clusterId, position.moduleId)) !== null;
    const hasChanged = hasBegun(task, "create") || hasBegun(task, "copy");
    if (!hasChanged || (isForeign && !hasBegun(task, "handover")))
      return done("The application was not stopped.");
    if (await readHasFailedOver(deps, position)) {
      return failed(`${newerDataText(job)}. ${methodOf(settingsOf(job)).failedOverAdvice}.`);
    }
    return ACT;
  },
  // The limit applies only to an order that was sent: it may have passed in a control plane outage.
  act(deps, position) {
    const { job, task, step } = position;
    const { restoreAfterHandover } = methodOf(settingsOf(job));
    const { limitMs, advice } = (hasBegun(task, "handover") && restoreAfterHandover) || {
      limitMs: RESTORE_MS_MAX,
      advice: `Start the units on ${step.node}, which has the newest data.`,
    };
    const isLate = isOverdue(position, limitMs, deps.cp.clock.nowMs());
    const giveUp = (text: string): StepResult => failed(`${text} ${advice}`);
    // Only the machine has the newest data, so it serves again.
    const afterFailure = ({ canBootAgain }: ProtectProgress): JobStep[] =>
      canBootAgain
        ? [undo("revert", step.node), undo("launch", step.node), ...restartStandby(position)]
        : [];
    return pollOrder(deps, position, "restore", isLate ? giveUp : undefined, { afterFailure });
  },
};

/** Once its resync may have begun, the standby has a copy that must not run beside the original. */
const release: ClusterStep = {
  async evaluate({ cp }, { job, task, clusterId }) {
    if (hasBegun(task, "accounts") || hasBegun(task, "resume")) return ACT;
    const { machine, standby } = settingsOf(job);
    if (machine?.isAlone) await removeVacantNode(cp, clusterId, standby);
    return done(methodOf(settingsOf(job)).unchangedText);
  },
  act(deps, position) {
    const [action, advice] = methodOf(settingsOf(position.job)).releaseOrder(position.task);
    const noResult = done(`No result within ${RELEASE_MS_MAX / 60_000} min. ${advice}.`);
    return isOverdue(position, RELEASE_MS_MAX, deps.cp.clock.nowMs())
      ? pollOrder(deps, position, action, () => noResult)
      : pollOrder(deps, position, action);
  },
};

const reinstall: ClusterStep = {
  evaluate: async (deps, position) =>
    isOverdue(position, WORK_MS_MAX, deps.cp.clock.nowMs())
      ? failed(`Timed out. ${position.step.text}`)
      : await checkCreate(deps, position),
  act: install,
};

export const ROLLBACK_STEPS = {
  recall: guardedStep(checkRecall),
  retire: guardedStep(checkRetire),
  uninstall,
  restore,
  detach: DETACH_STEP,
  release,
  revert: reinstall,
  launch: { limitMs: WORK_MS_MAX, check: checkHandover },
  resync: { limitMs: WORK_MS_MAX, check: checkResume },
};
