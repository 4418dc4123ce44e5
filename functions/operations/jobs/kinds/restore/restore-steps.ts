import { ROLLED_BACK, restoredText } from "#model/backup/restore-reason.ts";
import type { BackupOrder } from "#model/contract/jobs/backups.ts";
import type { JobStep } from "#model/contract/jobs/jobs.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { hasCode } from "#model/problems/problem.ts";
import { copyDoubt } from "#model/states/copy-doubt.ts";
import { isRedundant } from "#model/states/module-health.ts";
import { divergenceIn } from "#model/states/problems.ts";
import { step, undo } from "../../engine/plan.ts";
import {
  APPLICATION_MS_MAX,
  awaitCommand,
  done,
  failed,
  healthText,
  isReady,
  nodeOf,
  provisional,
  type StepContext,
  type StepPosition,
  type StepRule,
  serviceFailure,
  skipped,
  type Verdict,
  wait,
} from "../../engine/step-rule.ts";
import { checkProtected } from "../../steps/rejoin-steps.ts";
import { reportingNodes } from "../backup/backup.ts";
import {
  backupOrderStep,
  checkOrder,
  lostNode,
  type OrderContext,
  TRANSFER_MS_MAX,
} from "../backup/backup-steps.ts";

const HOUR_MS = 3_600_000;

/** Whether the primary's files cover the secondary's. Unlike the health, this ignores the application. */
function isPeerInSync({ nodes, witness }: ModuleView): boolean {
  const primary = nodes.find(({ nodeId }) => nodeId === witness?.primary);
  const peer = nodes.find((node) => node !== primary && witness?.inSync.includes(node.nodeId));
  const isReplicating = primary?.silent === false && primary.report?.state === "PRIM";
  return isReplicating && isReady(peer, "SECOND") && copyDoubt(nodes) === null;
}

/** Planned once the files are on `node`, because roles may change during a long download. */
export function swapSteps(view: ModuleView, fetch: JobStep, reliesOnArchive = false): JobStep[] {
  const { node = "", isRebuild } = fetch;
  const hasPeer = reportingNodes(view).length > 1;
  const only = hasPeer ? undefined : node;
  // The other disk has no room for its files either. In the same history, they are in the archive too.
  const histories = new Set(view.nodes.map(({ report }) => report?.quorum?.copyHistoryId));
  const isArchived = reliesOnArchive && histories.size === 1;
  const isCovered = isRedundant(view) || isPeerInSync(view) || isArchived;
  const isCurrent = isCovered && view.witness?.primary === node;
  const isStandby = isRedundant(view) && view.witness?.primary !== node;
  const epoch = view.witness?.epoch ?? 0;
  const inSyncEpoch = isStandby ? epoch + 1 : isCurrent ? epoch : undefined;
  return [
    ...(isStandby ? [step("switch", node)] : []),
    step("halt", only),
    step("swap", node),
    step("promote", node),
    { ...step("launch", only), inSyncEpoch },
    ...(hasPeer ? [step("replicate", node)] : []),
    ...(view.health === "Stopped" || isRebuild ? [] : [undo("launch", only)]),
  ];
}

/** Brings back the previous files, and lets the node with the last writes serve if the module ran. */
function rollbackSteps({ task: { steps }, step: { node } }: StepContext): JobStep[] {
  const { node: only, lastPrimary = node } = steps.find(({ kind }) => kind === "halt") ?? {};
  const launch = steps.filter(({ kind, isUndo }) => kind === "launch" && isUndo);
  // The restoring node has the newest epoch, so the next start would use its copy, even an old one.
  const promotes = launch.length > 0 || (lastPrimary !== node && !steps[0]?.isRebuild);
  return [
    undo("halt", only),
    undo("swap", node),
    ...(promotes ? [undo("promote", lastPrimary)] : []),
    ...launch,
  ];
}

/** The node runs a rollback as an undo of the job, which needs an id of its own. */
const swapSubject = ({ job, step }: StepPosition): Pick<BackupOrder, "jobId" | "restore"> =>
  step.isUndo
    ? { jobId: `${job.id}-rollback`, restore: { undo: job.id, discard: job.restore?.discard } }
    : { jobId: job.id, restore: job.restore };

function checkFetch(context: OrderContext): Verdict {
  const { view, job, step } = context;
  const verdict = checkOrder(context);
  if (verdict.kind !== "done" || job.restore?.to !== undefined || job.restore?.isCheck)
    return verdict;
  if (job.stopReason !== undefined)
    return failed(`Stopped: ${job.stopReason}. Repeat the restore.`);
  return { ...verdict, steps: swapSteps(view, step, context.run?.reliesOnArchive) };
}

function checkSwap(context: OrderContext): Verdict {
  const { view, step, run } = context;
  const serving = view.nodes.find(
    (node) => node.nodeId !== step.node && isReady(node, "ALONE", "PRIM"),
  );
  if (serving !== undefined && run === undefined)
    return failed(
      `${serving.nodeId} serves again, so the restore has ended without changing its data.`,
    );
  const hasEnded = run !== undefined && run.state !== "running";
  if (step.isUndo && run?.state === "done")
    return done(`Rolled back: ${step.node} has the files from before the restore.`);
  if (hasEnded || nodeOf(view, step.node)?.silent === false) return checkOrder(context);
  return provisional(
    failed(
      `${step.node} has stopped reporting, and its files may be half restored. Repeat the restore, on the other node if need be. An undo must wait for ${step.node}.`,
    ),
  );
}

/**
 * A stop ends the secondary first, so only the primary has the last writes, which an undo must bring
 * back. The restore continues if the switchover fails: the present data may not start.
 */
function checkSwitch(context: StepContext): Verdict {
  const { view, step, operation } = context;
  const primary = view.witness?.primary;
  const without = (why: string): Verdict => ({
    ...skipped(
      `${why.slice(0, 300)}: an undo will lack the last writes, which the other node sets aside.`,
    ),
    isWarning: true,
  });
  if (primary === step.node && operation?.state !== "running")
    return done(`${step.node} has the last writes.`);
  if (operation === null && (!isRedundant(view) || copyDoubt(view.nodes) !== null))
    return without(`${step.node} cannot take over`);
  const pending = awaitCommand(context, { kind: "switchover", node: step.node });
  return pending === null || pending.kind === "failed" ? without(operation?.text ?? "") : pending;
}

function checkHalt(context: StepContext): Verdict {
  const { view, step } = context;
  const isStopped = view.nodes.every(({ silent, report }) => silent || report?.state === "STOP");
  const lastPrimary = view.witness?.primary ?? undefined;
  return (
    awaitCommand(context, { kind: "stop", node: step.node }) ??
    (isStopped ? { ...done(`${view.id} is stopped.`), lastPrimary } : wait(healthText(view)))
  );
}

/** Rolls back if the check before the first start has kept the application from starting. */
function checkPromote(context: StepContext): Verdict {
  const { view, step } = context;
  const verdict = checkServing(context);
  const obstacle = nodeOf(view, step.node)?.problems?.find(hasCode("dataNotReady"));
  if (verdict.kind !== "failed" || step.isUndo || obstacle === undefined) return verdict;
  const text = `${step.node}: ${obstacle.text}`;
  return { ...verdict, text, steps: rollbackSteps(context), replacesUndo: true };
}

/** A forced promotion starts a new data history, so no node with the old data can take over. */
function checkServing(context: StepContext): Verdict {
  const { view, job, step } = context;
  const { node } = step;
  const reason = step.isUndo ? ROLLED_BACK : restoredText(job.restore ?? {});
  const pending = awaitCommand(
    context,
    (view.witness?.epoch ?? 0) === 0
      ? { kind: "start", node, dataFrom: node, reason }
      : { kind: "force-primary", node, confirm: view.id, reason },
  );
  if (pending !== null) return pending;
  const own = view.nodes.filter(({ nodeId }) => nodeId === node);
  if (isReady(own[0], "ALONE", "PRIM")) {
    const historyId = own[0]?.report?.quorum?.copyHistoryId ?? undefined;
    return {
      ...done(`${node} serves the ${step.isUndo ? "previous" : "restored"} data.`),
      historyId,
    };
  }
  if (own[0]?.silent !== false) return lostNode(node);
  const cause = serviceFailure(own, context.startedAtMs);
  return cause === null ? wait(healthText(view)) : provisional(failed(cause));
}

function checkLaunch(context: StepContext): Verdict {
  const { view, job, task, step } = context;
  if (task.steps.some(({ kind, state }) => kind === "launch" && state === "done"))
    return skipped(healthText(view));
  // The primary has already set aside the data that the secondary holds, so the secondary can
  // discard it, unless it has been primary since or that set is at risk. Discarding also lets the
  // secondary follow by a delta.
  const isRedundant =
    step.inSyncEpoch !== undefined &&
    view.witness?.epoch === step.inSyncEpoch + 1 &&
    !task.steps.some(({ kind, state }) => kind === "switch" && state !== "done") &&
    !task.steps.some(({ isSetAtRisk }) => isSetAtRisk);
  const discard = view.nodes.find(({ nodeId }) => nodeId !== view.witness?.primary)?.nodeId;
  const isPromoted = task.steps.find(({ kind }) => kind === "promote")?.state === "done";
  // A start on one node cannot name the other. A diverged history is in no set and no archive.
  const mayDiscard = step.node === undefined && divergenceIn(view.nodes) === undefined;
  const aside =
    mayDiscard && (isRedundant || (job.restore?.discard && isPromoted)) ? { discard } : undefined;
  const where =
    step.node === undefined ? "on both nodes" : `on ${step.node} only, and is not Protected`;
  // After a failure, a start does not mean that a node can serve.
  const text = step.isUndo
    ? `The start of ${view.id} was requested: see mirrorfarm status.`
    : `${view.id} is started ${where}.`;
  return awaitCommand(context, { kind: "start", node: step.node, aside }) ?? done(text);
}

/** Until the resync ends, a forced promotion of the other node brings the previous data back. */
function checkReplicate(context: StepContext): Verdict {
  const { view, task, step } = context;
  const restored = task.steps.find(({ kind }) => kind === "promote")?.historyId;
  const primary = view.nodes.find(
    (node) => node.nodeId !== step.node && isReady(node, "ALONE", "PRIM"),
  );
  if (primary !== undefined && primary.report?.quorum?.copyHistoryId !== restored) {
    return failed(
      `${primary.nodeId} was forced to be primary before it had the restored data. Repeat the restore.`,
    );
  }
  const lost = view.nodes.find(({ silent }) => silent);
  if (lost === undefined) return checkProtected(context);
  return provisional(
    failed(`${lost.nodeId} has stopped reporting, and only ${step.node} has the restored data.`),
  );
}

export const RESTORE_STEPS = {
  fetch: { ...backupOrderStep("fetch", TRANSFER_MS_MAX), check: checkFetch },
  switch: { limitMs: APPLICATION_MS_MAX, check: checkSwitch },
  halt: { limitMs: APPLICATION_MS_MAX, check: checkHalt },
  swap: { ...backupOrderStep("swap", TRANSFER_MS_MAX, swapSubject), check: checkSwap },
  promote: { limitMs: HOUR_MS, check: checkPromote },
  launch: { limitMs: HOUR_MS, check: checkLaunch },
  replicate: { limitMs: TRANSFER_MS_MAX, check: checkReplicate },
} satisfies Record<string, StepRule>;
