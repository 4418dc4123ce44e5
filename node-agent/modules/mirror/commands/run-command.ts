import type { NodeCommand } from "#model/contract/agent/commands.ts";
import { MAINTENANCE_MS_DEFAULT } from "#model/quorum/maintenance.ts";
import { untilText } from "#model/quorum/node/maintenance.ts";
import type { UnixMs } from "#model/shared/ids.ts";
import { done, failed, type Outcome, refused, unknown } from "../../../platform/reports/outcome.ts";
import type { AsideStore } from "../../../storage/aside/aside-store.ts";
import { runCheckerCommand } from "../../lifecycle/checker-commands.ts";
import { STEP_MS_MAX } from "../../lifecycle/hosted-module.ts";
import type { CopyComparisons } from "../data/copy-comparisons.ts";
import type { MirrorModule } from "../quorum/mirror-module.ts";
import { DesiredStateNotSaved } from "../quorum/module-control.ts";
import { resumeAfterPurge } from "../status/copy-notices.ts";
import { heldText } from "../status/module-report.ts";
import { restart, start, switchover } from "./start-commands.ts";

/** A longer resync continues after its command has returned. */
const RESYNC_WAIT_MS = 30_000;

export interface CommandTarget {
  readonly module: MirrorModule;
  /** Resolves with false if the module could not be started. */
  readonly started: Promise<boolean>;
  readonly isFullyStopped: boolean;
  /** The files that a resync has set aside instead of overwriting them. */
  readonly aside?: AsideStore | undefined;
  /** The agent is shutting down, so a start is left to the next agent. */
  readonly isEnding: boolean;
  readonly heldUntilMs: UnixMs | null;
  until(isTrue: () => boolean, limitMs: number): Promise<boolean>;
  requireFullResync(): void;
  readonly comparisons: Pick<CopyComparisons, "begin" | "cancel">;
  repair(command: NodeCommand): Promise<Outcome>;
  hold(forMs: number): void;
}

export async function runCommand(
  command: NodeCommand,
  mirror: CommandTarget | null,
): Promise<Outcome> {
  if (mirror === null) return refused(`${command.moduleId} does not run on this node`);
  if (!(await mirror.started)) return failed(`${command.moduleId} could not be opened`);
  const { control } = mirror.module;
  const { unsaved } = control;
  try {
    const outcome = await dispatch(command, mirror);
    // The write that has failed meanwhile may be this command's.
    const isPending = control.unsaved !== null && control.unsaved !== unsaved;
    return isPending && outcome.outcome === "failed" ? unknown(outcome.text) : outcome;
  } catch (error) {
    if (error instanceof DesiredStateNotSaved) return failed(error.message);
    throw error;
  }
}

async function dispatch(command: NodeCommand, mirror: CommandTarget): Promise<Outcome> {
  if (command.kind === "maintenance-on" || command.kind === "maintenance-off") {
    return maintenance(command, mirror);
  }
  if (command.kind === "checker-disable" || command.kind === "checker-enable") {
    return runCheckerCommand(command, mirror.module.service.checks.suspensions);
  }
  const stale = staleOutcome(command, mirror.module);
  if (stale !== null) return stale;
  if (mirror.isEnding && command.kind !== "stop") return outcomeDuringShutdown(command, mirror);
  if (command.kind === "aside-restore" && mirror.aside !== undefined) {
    return await mirror.aside.restore(command.aside ?? {}, mirror.module.data.isServing);
  }
  if (command.kind === "aside-purge" && mirror.aside !== undefined) {
    const outcome = await mirror.aside.purge(command.aside ?? {});
    resumeAfterPurge(mirror.module);
    return outcome;
  }
  if (command.kind === "verify") {
    const refusal = await mirror.comparisons.begin(command.operationId);
    return refusal === null ? done("comparison started") : refused(refusal);
  }
  if (command.kind === "verify-cancel") {
    return done(mirror.comparisons.cancel() ? "comparison cancelled" : "no comparison is running");
  }
  const limitMs = Math.min(command.remainingMs, STEP_MS_MAX);
  switch (command.kind) {
    case "start":
      return await startWithChoice(command, mirror, limitMs);
    case "stop":
      mirror.aside?.stopDiscarding();
      return await stop(mirror, limitMs, command);
    case "restart":
      return await restart(mirror, limitMs);
    case "switchover":
      return await switchover(mirror, limitMs);
    case "force-primary":
      return await forcePrimary(command, mirror, limitMs);
    case "full-resync":
      return await fullResync(command, mirror, limitMs);
    case "repair":
      return await mirror.repair(command);
    case "hold":
      return await hold(command, mirror, limitMs);
    case "announce-address":
      return await mirror.module.service.announce();
    case "withdraw-address":
      return await mirror.module.service.withdraw();
    default:
      return refused(`unsupported command ${String(command.kind)}: upgrade this agent`);
  }
}

/** The node receives acknowledged writes, which an earlier `--discard` must never delete. */
export const hasCurrentCopy = ({ data, target }: MirrorModule): boolean =>
  data.isServing || (target.state === "SECOND" && target.isReady);

/** Each start replaces the operator's choice between setting aside and discarding. */
async function startWithChoice(
  command: NodeCommand,
  mirror: CommandTarget,
  limitMs: number,
): Promise<Outcome> {
  const { module, aside } = mirror;
  const onlySource = module.service.exitUnit?.whyOnlySource() ?? null;
  const { nodeId } = module.durable;
  if (onlySource !== null && command.dataFrom !== nodeId) return refused(`${nodeId} ${onlySource}`);
  const discardsLocalCopy = command.aside?.discard === module.durable.nodeId;
  if (discardsLocalCopy && !hasCurrentCopy(module)) aside?.startDiscarding();
  else aside?.stopDiscarding();
  if (discardsLocalCopy && module.durable.diverged !== undefined) {
    const refusal = module.control.command({ kind: "giveUpHistory", by: command.actor });
    if (refusal !== null) {
      // A later resync promises to set this history aside.
      aside?.stopDiscarding();
      return refused(refusal);
    }
  }
  const outcome = await start(command, mirror, limitMs);
  if (discardsLocalCopy && outcome.outcome === "failed") aside?.stopDiscarding();
  return outcome;
}

/** The outcome of a command from an earlier epoch; null if the command is to run. */
function staleOutcome(command: NodeCommand, module: MirrorModule): Outcome | null {
  const { epoch, primary } = module.durable;
  if (command.epoch === undefined || command.epoch >= epoch) return null;
  const { kind, node, dataFrom } = command;
  if (kind === "start" && (dataFrom === undefined || dataFrom === primary)) return null;
  // A command is delivered again if the agent restarts before it has sent the result.
  if ((kind === "switchover" || kind === "force-primary") && node === primary) {
    if (kind === "force-primary" && !module.data.isServing)
      return unknown(`not primary yet: ${module.why}`);
    return done(`${primary} is already primary`);
  }
  return refused(
    `stale epoch ${command.epoch}: the current epoch is ${epoch}; check the status and try again`,
  );
}

/** The change is decided and saved before this returns. */
function maintenance(command: NodeCommand, { module, isEnding }: CommandTarget): Outcome {
  const { kind, operationId: id, actor: by, forMs = MAINTENANCE_MS_DEFAULT, reason = "" } = command;
  if (kind === "maintenance-off") {
    // A module that is closed during its start has never read its stored state.
    if (isEnding && !module.isInMaintenance)
      return refused("the agent is shutting down: retry when it runs again");
    if (!module.isInMaintenance) return done("the module is not in maintenance");
    module.control.command({ kind: "maintenanceOff", by });
    return module.isInMaintenance
      ? failed(`maintenance not ended: ${module.why}`)
      : done("maintenance ended");
  }
  module.control.beginMaintenance({ id, forMs, by, reason });
  const { maintenance: begun } = module.durable;
  if (!module.isInMaintenance || begun?.id !== id)
    return failed(`maintenance not started: ${module.why}`);
  return done(untilText(begun));
}

/** A module started now would outlive the agent's other parts, and block its shutdown forever. */
function outcomeDuringShutdown({ kind }: NodeCommand, { module }: CommandTarget): Outcome {
  const shutdownText = "the agent is shutting down";
  if (kind !== "start") return refused(`${shutdownText}: retry when it runs again`);
  module.control.stopTemporarily();
  return done(`${shutdownText}: the module starts when the agent runs again`);
}

/** With `withPeer`, the secondary's step ends first, and the primary's step covers both nodes. */
async function stop(
  mirror: CommandTarget,
  limitMs: number,
  { job, applies, withPeer = false }: NodeCommand,
): Promise<Outcome> {
  const { module } = mirror;
  module.control.command({ kind: "stop", withPeer });
  module.stoppingJob = job ?? null;
  module.isStoppedForChange = applies !== undefined || module.stoppingJob !== null;
  module.service.acceptCommand();
  module.service.application.acknowledge();
  const { primary, nodeId } = module.durable;
  const awaitsPeer = () => withPeer && primary === nodeId && module.peerStop === "running";
  const awaitsPrimary = () => withPeer && module.peerStop === "confirmed";
  const isDone = () => awaitsPrimary() || (mirror.isFullyStopped && !awaitsPeer());
  if (await mirror.until(isDone, limitMs))
    return done(awaitsPrimary() ? `stops after ${primary}` : "stopped");
  return unknown(
    mirror.isFullyStopped ? "the secondary is still stopping" : `still stopping: ${module.why}`,
  );
}

/** Stops gracefully, which notifies the primary, and rejoins with a full comparison. */
async function fullResync(
  { actor }: NodeCommand,
  mirror: CommandTarget,
  limitMs: number,
): Promise<Outcome> {
  const { module } = mirror;
  const { status } = module.copy;
  if (status?.kind === "unusable") return refused(status.reason);
  const isDiverged = module.durable.diverged !== undefined;
  const refusal = isDiverged ? module.control.command({ kind: "giveUpHistory", by: actor }) : null;
  if (refusal !== null) return refused(refusal);
  if (status?.kind === "unconfirmed") module.copy.confirm();
  else if (!isDiverged && module.service.view.state !== "SECOND") {
    return refused(`only a secondary can be resynced: the state is ${module.service.view.state}`);
  }
  mirror.requireFullResync();
  module.service.acceptCommand();
  // The node starts again even if this command times out or the agent restarts.
  if (module.control.isStartWanted) module.control.stopStart();
  else module.control.command({ kind: "start", dataFrom: null });
  const hasRejoined = (): boolean =>
    !module.control.isRestartPending && module.service.view.state === "SECOND";
  await mirror.until(() => hasRejoined() || !module.control.isStartWanted, limitMs);
  if (!module.control.isStartWanted) return failed("the module was stopped before the resync");
  if (!hasRejoined()) return unknown(`not in sync yet: ${module.why}`);
  const isInSync = await mirror.until(
    () => module.target.isReady,
    Math.min(limitMs, RESYNC_WAIT_MS),
  );
  return done(
    isInSync ? "full resync completed" : "full resync started: status shows its progress",
  );
}

/** Pauses replication to this secondary for a time, so that its files can be backed up. */
async function hold(
  command: NodeCommand,
  mirror: CommandTarget,
  limitMs: number,
): Promise<Outcome> {
  const { state } = mirror.module.service.view;
  if (command.forMs === undefined) return refused("a duration is required");
  if (state !== "SECOND") {
    return refused(`only a secondary can be held: the state is ${state}`);
  }
  mirror.hold(command.forMs);
  if (!(await mirror.until(() => mirror.isFullyStopped, limitMs))) {
    return unknown(`replication is not paused yet: ${mirror.module.why}`);
  }
  const { heldUntilMs } = mirror;
  return heldUntilMs === null
    ? failed("the hold was cancelled by a start command")
    : done(heldText(heldUntilMs));
}

async function forcePrimary(
  command: NodeCommand,
  mirror: CommandTarget,
  limitMs: number,
): Promise<Outcome> {
  const { module } = mirror;
  const seenEpoch = command.epoch ?? module.durable.epoch;
  if (command.withoutWitness === true && seenEpoch === module.durable.epoch) {
    module.control.command({ kind: "giveUp" });
    await mirror.until(() => !module.isTooEarlyToForce, limitMs / 2);
  }
  const historyId = module.newId();
  const { startCount } = module.control;
  const wasStopped = !module.control.isStartWanted && !module.control.isTemporarilyStopped;
  const refusal = module.control.command({
    kind: "forcePrimary",
    seenEpoch,
    historyId,
    by: command.actor,
    withoutWitness: command.withoutWitness ?? false,
    reason: command.reason ?? "requested by an operator",
  });
  if (refusal !== null) return refused(refusal);
  module.service.acceptCommand();
  module.service.checks.endBootDelay();
  const isForced = () => module.durable.historyId === historyId && module.data.isServing;
  const obstacle = () =>
    module.copy.status?.kind === "unusable" ? module.copy.status.reason : null;
  const hasEnded = (): boolean => obstacle() !== null || module.transition !== "promoting";
  const isDecided = await mirror.until(hasEnded, limitMs);
  // With an open request or a new epoch, the witness may have granted it after all.
  const isRejected = isDecided && module.durable.epoch === seenEpoch && module.durable.asked === 0;
  if (isRejected) {
    const cause = obstacle() ?? `the promotion was refused or cancelled: ${module.why}`;
    if (wasStopped && module.control.startCount === startCount)
      module.control.command({ kind: "stop" });
    return failed(cause);
  }
  if (isDecided) await mirror.until(() => isForced() || obstacle() !== null, limitMs);
  const cause = obstacle();
  if (cause !== null) return failed(cause);
  return isForced() ? done("this node is now primary") : unknown(`not primary yet: ${module.why}`);
}
