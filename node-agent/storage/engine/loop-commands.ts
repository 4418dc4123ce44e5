/**
 * Executes the main thread's commands on the data thread, between two FUSE requests. Also reports
 * when the peer's acknowledgements stall and when they catch up.
 */

import { assertNever } from "#model/shared/assert.ts";
import type { BootMs, Epoch } from "#model/shared/ids.ts";
import { err, ok } from "#model/shared/result.ts";
import { ERRNO, errnoName } from "../../platform/linux/errno.ts";
import type { Recorder } from "../archive/recorder.ts";
import type { ChangeKeeper } from "../change-log/change-keeper.ts";
import type {
  EngineError,
  EngineEvent,
  EngineMetrics,
  PeerAddress,
  Standing,
} from "../engine-port.ts";
import type { BlockingCalls, FuseService } from "../fuse/ports.ts";
import type { Sender } from "../stream/sender.ts";
import type { Acceptor } from "../transport/acceptor.ts";
import type { Sessions } from "../transport/sessions.ts";
import type { LoopUndoPort, SharedUndo } from "../undo-port.ts";
import type { LeaseGate } from "./lease-gate.ts";
import type { Command, CommandResult, ToDataThread } from "./loop-messages.ts";
import type { PrimarySide } from "./primary-side.ts";
import type { SecondarySide } from "./secondary-side.ts";

const STALLED_REPEAT_MS = 500;
/** Time to work off a backlog, after the longest disk pause that the timers tolerate. */
const BACKLOG_MS = 8_000;
const FLUSH_MS_MAX = 60_000;
const SEND_REST_MS_MAX = 3000;

export type CommandDependencies = {
  readonly keeper: ChangeKeeper;
  readonly sender: Sender;
  readonly undo?: LoopUndoPort | undefined;
  readonly archive?: Recorder | undefined;
  readonly primary: PrimarySide;
  readonly secondary: SecondarySide;
  readonly gate: LeaseGate;
  readonly blocking: BlockingCalls;
  readonly servers: readonly FuseService[];
  readonly rootFds: readonly number[];
  readonly sessions: Sessions;
  readonly acceptor: Acceptor;
  readonly replTimeoutMs: () => number;
  readonly nowMs: () => BootMs;
  readonly setAddresses: (addresses: readonly PeerAddress[]) => void;
  readonly emit: (event: EngineEvent) => void;
  readonly reply: (id: number, result: CommandResult) => void;
};

/** An unfinished command, which is polled in every tick. */
type Waiter = {
  readonly id: number;
  readonly deadlineMs: BootMs;
  readonly outcome: () => CommandResult | null;
};

export class LoopCommands {
  readonly #deps: CommandDependencies;
  #role: "primary" | "secondary" = "secondary";
  #epoch: Epoch = 0;
  #waiters: Waiter[] = [];
  #stalledAtMs: BootMs | null = null;
  isClosed = false;

  constructor(dependencies: CommandDependencies) {
    this.#deps = dependencies;
  }

  take(message: ToDataThread): void {
    const { sessions, primary, secondary } = this.#deps;
    switch (message.kind) {
      case "command":
        this.#command(message.id, message.command);
        return;
      case "addSession":
        sessions.add(message.session);
        return;
      case "dropSession":
        sessions.drop(message.sessionId);
        return;
      case "setPeer":
        this.#deps.setAddresses(message.addresses);
        return;
      case "admitResync":
        secondary.admit(message.attachmentId);
        return;
      case "cancelResync":
        primary.cancelResync();
        return;
      case "cancelComparison":
        primary.cancelComparison();
        return;
      case "forgetChanges":
        this.#deps.keeper.beginResync();
        return;
      case "endView":
        this.#deps.undo?.endSnapshot("the view was closed");
        return;
      case "useSpool":
        this.#deps.archive?.use(message.spool);
        return;
      case "resyncDied":
        this.#onResyncDied(message);
        return;
      default:
        assertNever(message);
    }
  }

  #onResyncDied({ role, reason }: Extract<ToDataThread, { kind: "resyncDied" }>): void {
    const { primary, secondary } = this.#deps;
    if (role === "source") primary.onCopied({ reason, errno: null });
    if (role === "target") secondary.onCopied({ reason, errno: null });
    if (role === "comparisonSource") primary.cancelComparison(reason);
  }

  tick(nowMs: BootMs): void {
    this.#checkForStall(nowMs);
    this.#deps.archive?.tick(this.#deps.gate);
    if (this.#waiters.length === 0) return;
    const waiting = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiting) {
      const outcome = waiter.outcome() ?? (nowMs > waiter.deadlineMs ? TIMED_OUT : null);
      if (outcome === null) this.#waiters.push(waiter);
      else this.#deps.reply(waiter.id, outcome);
    }
  }

  /** Another process has removed a mount, so this node can no longer serve. */
  onDeviceGone(): void {
    const detail = "a replicated directory was unmounted";
    this.#deps.emit({ kind: "localFault", errno: ERRNO.ENODEV, detail });
  }

  #command(id: number, command: Command): void {
    switch (command.kind) {
      case "drain":
        this.#drain(id);
        return;
      case "flush":
        this.#flush(id);
        return;
      case "sendRest":
        this.#sendRest(id);
        return;
      case "freeze":
        this.#deps.reply(id, this.#freeze(command.undo));
        return;
      case "freed":
        this.#wait(id, BACKLOG_MS, () => (this.#deps.blocking.isFreeing ? null : ok(0)));
        return;
      case "metrics":
        this.#deps.reply(id, ok(this.#metrics()));
        return;
      case "cachedFiles":
        this.#deps.reply(id, ok(this.#deps.servers.map((server) => server.cachedFiles())));
        return;
      case "archiveState":
        this.#deps.reply(id, ok(this.#deps.archive?.state));
        return;
      case "standing":
        this.#deps.reply(id, ok(this.#roleStatus()));
        return;
      case "close":
        this.#close(id);
        return;
      default:
        if (command.epoch < this.#epoch) {
          this.#deps.reply(id, err(staleEpoch(command.epoch, this.#epoch)));
        } else {
          this.#epochCommand(id, command);
        }
    }
  }

  #epochCommand(id: number, command: Extract<Command, { readonly epoch: Epoch }>): void {
    const { reply, sender, primary, secondary } = this.#deps;
    const { epoch } = command;
    switch (command.kind) {
      case "serve":
        reply(id, this.#serve(epoch, command.ackBy));
        return;
      case "follow":
        reply(id, this.#follow(epoch));
        return;
      case "refuseBelow":
        this.#epoch = epoch;
        secondary.refuseBelow(epoch);
        reply(id, ok(undefined));
        return;
      case "acknowledgeAlone":
        if (this.#isPrimaryOf(id, epoch)) {
          if (primary.isStreaming) primary.end();
          this.#deps.keeper.alone();
          sender.window.stopRequiring();
          reply(id, ok(undefined));
        }
        return;
      case "requirePeer":
        if (this.#isPrimaryOf(id, epoch)) this.#requirePeer(id);
        return;
      case "startResync":
        if (this.#isPrimaryOf(id, epoch)) {
          primary.start(epoch);
          reply(id, ok(undefined));
        }
        return;
      case "startComparison":
        if (this.#isPrimaryOf(id, epoch)) {
          const refusal = primary.compare(command.bytesPerSecond);
          reply(id, refusal === null ? ok(undefined) : err(wrongState(refusal)));
        }
        return;
      default:
        assertNever(command);
    }
  }

  #isPrimaryOf(id: number, epoch: Epoch): boolean {
    if (this.#role === "primary" && this.#epoch === epoch) return true;
    this.#deps.reply(id, err(wrongState(`this node is not primary of epoch ${epoch}`)));
    return false;
  }

  #serve(epoch: Epoch, ackBy: "peer" | "none"): CommandResult {
    const { sender, primary, secondary, servers } = this.#deps;
    secondary.refuseBelow(epoch);
    secondary.stop();
    if (epoch > this.#epoch) primary.end();
    this.#epoch = epoch;
    sender.setEpoch(epoch);
    if (ackBy === "peer") primary.requirePeer();
    else sender.window.stopRequiring();
    if (this.#role === "secondary") this.#deps.keeper.becomePrimary(ackBy === "none");
    else if (ackBy === "none") this.#deps.keeper.alone();
    if (this.#role === "secondary") for (const server of servers) server.setRole("primary");
    if (this.#role === "secondary") this.#deps.archive?.promote(sender.window, secondary.position);
    this.#role = "primary";
    return ok(undefined);
  }

  #follow(epoch: Epoch): CommandResult {
    if (this.#role === "primary")
      return err(wrongState("a primary must be reopened to become secondary"));
    this.#epoch = epoch;
    const followed = this.#deps.secondary.follow(epoch);
    return followed ? ok(undefined) : err(staleEpoch(epoch, this.#deps.secondary.order.known));
  }

  /** Replies once the peer has every operation that was acknowledged without it. */
  #requirePeer(id: number): void {
    const { sender, primary, reply } = this.#deps;
    const { window } = sender;
    const wasRequired = window.isPeerRequired;
    primary.requirePeer();
    this.#deps.keeper.together();
    if (!primary.isAttached) {
      const missing: EngineError = { kind: "detached", detail: "no peer is connected" };
      reply(id, wasRequired ? ok(undefined) : err(missing));
      return;
    }
    const { lastSequence } = window;
    this.#wait(id, this.#deps.replTimeoutMs() + BACKLOG_MS, () => {
      if (!primary.isAttached) return err({ kind: "detached", detail: "the peer was lost" });
      const isDurable = window.undurableSequences().every((sequence) => sequence > lastSequence);
      const hasPeerCaughtUp = window.appliedSequence >= lastSequence && isDurable;
      return hasPeerCaughtUp && this.#deps.keeper.isTogether ? ok(undefined) : null;
    });
  }

  #freeze(shared: SharedUndo): CommandResult {
    const { sender, secondary, undo } = this.#deps;
    const { role, epoch, isAttached } = this.#roleStatus();
    if (role === "secondary" && (!isAttached || secondary.pollable === null)) {
      return err(wrongState("this node is neither primary nor in sync"));
    }
    const log = this.#deps.archive?.startLog();
    undo?.start(shared);
    const sequence =
      role === "primary" ? sender.window.lastSequence : secondary.order.appliedSequence;
    return ok({ position: { role, epoch, sequence, log } });
  }

  #drain(id: number): void {
    const { secondary } = this.#deps;
    const appliedSequence = secondary.stop();
    // `stop` has cancelled the resync thread, which may still be writing into this copy.
    this.#wait(id, this.#deps.replTimeoutMs() + BACKLOG_MS, () =>
      secondary.isCopying ? null : ok(appliedSequence),
    );
  }

  #flush(id: number): void {
    const { sender, servers, rootFds, blocking, primary } = this.#deps;
    if (this.#role !== "primary") {
      this.#deps.reply(id, err(wrongState("only a primary can flush")));
      return;
    }
    for (const server of servers) server.flushTimes();
    let pendingSyncs = 2 * rootFds.length;
    let syncError = 0;
    rootFds.forEach((rootFd, index) => {
      sender.submit({ kind: "syncfs", id: index + 1 }, () => {
        pendingSyncs -= 1;
      });
      const isQueued = blocking.submit("syncfs", rootFd, (result) => {
        pendingSyncs -= 1;
        if (result < 0) syncError = result;
      });
      if (isQueued) return;
      pendingSyncs -= 1;
      syncError = -ERRNO.EAGAIN;
    });
    this.#wait(id, FLUSH_MS_MAX, () => {
      // A local flush error must not prevent a switchover to a peer that has a good copy.
      const isOnlyCopy = !sender.window.isPeerRequired;
      if (syncError < 0 && isOnlyCopy) return err(wrongState(`sync: ${errnoName(syncError)}`));
      if (pendingSyncs === 0) return ok(undefined);
      if (sender.window.isPeerRequired && !primary.isAttached) {
        return err({ kind: "detached", detail: "no peer is connected" });
      }
      return null;
    });
  }

  /** Waits for the peer to apply the remaining operations, as it may take over after a stop. */
  #sendRest(id: number): void {
    const { sender, primary } = this.#deps;
    const { lastSequence } = sender.window;
    this.#wait(id, SEND_REST_MS_MAX, () =>
      primary.isAttached && sender.window.appliedSequence < lastSequence ? null : ok(undefined),
    );
  }

  #close(id: number): void {
    const { primary, secondary, servers, gate, acceptor } = this.#deps;
    this.#deps.archive?.close();
    acceptor.close();
    primary.end();
    secondary.stop();
    gate.drop();
    this.#deps.undo?.releaseRollbackLog();
    for (const server of servers) {
      server.failPending(ERRNO.EIO);
      server.close();
    }
    this.isClosed = true;
    this.#deps.reply(id, ok(undefined));
  }

  #wait(id: number, timeoutMs: number, outcome: () => CommandResult | null): void {
    const result = outcome();
    if (result !== null) this.#deps.reply(id, result);
    else this.#waiters.push({ id, deadlineMs: this.#deps.nowMs() + timeoutMs, outcome });
  }

  #checkForStall(nowMs: BootMs): void {
    const { sender, emit, replTimeoutMs } = this.#deps;
    const ageMs = sender.window.isPeerRequired ? sender.oldestUnacknowledgedMs : 0;
    if (ageMs > replTimeoutMs()) {
      if (this.#stalledAtMs !== null && nowMs - this.#stalledAtMs < STALLED_REPEAT_MS) return;
      this.#stalledAtMs = nowMs;
      emit({ kind: "stalled", epoch: this.#epoch, oldestUnacknowledgedMs: ageMs });
    } else if (this.#stalledAtMs !== null) {
      this.#stalledAtMs = null;
      emit({ kind: "caughtUp", epoch: this.#epoch });
    }
  }

  #roleStatus(): Standing {
    const { sender, primary, secondary } = this.#deps;
    const isPrimary = this.#role === "primary";
    return {
      role: this.#role,
      epoch: this.#epoch,
      isAttached: isPrimary ? primary.isAttached : secondary.isAttachedIn(this.#epoch),
      isPeerRequired: isPrimary && sender.window.isPeerRequired,
    };
  }

  #metrics(): EngineMetrics {
    const { sender, secondary, primary, gate, servers } = this.#deps;
    return {
      operationsSubmitted: sender.operationsSubmitted,
      bytesSubmitted: sender.bytesSubmitted,
      bytesUnacknowledged: sender.window.unacknowledgedBytes,
      latencies: sender.latencies.counts,
      changeWaitMs: sender.changeWaitMs,
      changesAlone: sender.alone.changes,
      bytesAlone: sender.alone.bytes,
      operationsApplied: secondary.operationsApplied,
      bytesSent: primary.bytesSent + secondary.bytesSent,
      bytesReceived: primary.bytesReceived + secondary.bytesReceived,
      operationsUnacknowledged: sender.window.unacknowledgedCount,
      oldestUnacknowledgedMs: sender.oldestUnacknowledgedMs,
      repliesHeld: gate.heldCount,
      requestsPending: servers.reduce((sum, server) => sum + server.pendingCount, 0),
    };
  }
}

const TIMED_OUT: CommandResult = err({ kind: "detached", detail: "timed out" });
const staleEpoch = (epoch: Epoch, known: Epoch): EngineError => ({
  kind: "staleEpoch",
  epoch,
  known,
});
const wrongState = (detail: string): EngineError => ({ kind: "wrongState", detail });
