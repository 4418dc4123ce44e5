import { assert } from "../shared/assert.ts";
import type { BootMs, Epoch, NodeId } from "../shared/ids.ts";
import { boot, type Unstarted } from "./node/boot.ts";
import { changeTimers } from "./node/change-timers.ts";
import { command } from "./node/command.ts";
import { effectiveState, takeCopyStatus } from "./node/copy.ts";
import { noteCopyAge } from "./node/copy-age.ts";
import { stepDivergence } from "./node/diverged-copy.ts";
import { effectsBetween } from "./node/effects.ts";
import { explain } from "./node/explain.ts";
import { isConfirmedSince, livePeer, primaryPeer, viewOf } from "./node/facts.ts";
import { flushed, flushFailed, releaseSigned, stepReleased } from "./node/handover.ts";
import { stepLeading } from "./node/lead.ts";
import { learnFromPeer } from "./node/learn.ts";
import { dataClosed, stepSteppingDown, stepStopped, stepStopping } from "./node/leave.ts";
import { recoverLoneCopy } from "./node/lone-copy.ts";
import { countLoneWrites } from "./node/lone-writes.ts";
import { expireMaintenance, learnMaintenance, takeBlocker } from "./node/maintenance.ts";
import { outputsOf } from "./node/outputs.ts";
import { stepPairing, termsSigned } from "./node/pair-vote.ts";
import { persistRecovered } from "./node/persist-recovered.ts";
import { stepCandidate } from "./node/promote.ts";
import {
  type NodeState,
  type PeerView,
  patch,
  report,
  withRole,
  withSecondary,
} from "./node/state.ts";
import { stepLending } from "./node/tie-breaker.ts";
import { giveStandingVote, stepFollowing, stepWaiting } from "./node/wait.ts";
import { catchUp, patchWatermarks, stepWatermarks } from "./node/watermark-steps.ts";
import { driveVotes, noteRejection, voteAnswered, voteFailed } from "./node/witness.ts";
import { endVotesOfRevokedNode } from "./node/witness-vote.ts";
import type { PeerState } from "./peer-state.ts";
import { noteAttached } from "./surviving-plane.ts";
import type { NodeEffect, NodeEvent } from "./types.ts";

/**
 * The node's state machine for one module: a state and an event in, a state and effects out. It
 * reads no clock and does no I/O. The agent feeds it one event at a time and runs the effects in
 * order. The node must survive a crash between any two effects: see node/effects.ts for their
 * order, and docs/internals/quorum.md for the protocol.
 */
export type NodeDecision = {
  readonly state: NodeState;
  readonly effects: readonly NodeEffect[];
  /** One sentence for the status: what this node is doing, and why. */
  readonly reason: string;
};

export type { NodeState, Unstarted };

/** `nowBootMs` is CLOCK_BOOTTIME, which includes suspended time and never steps. */
export function decideNode(
  previous: NodeState | Unstarted,
  event: NodeEvent,
  nowBootMs: BootMs,
): NodeDecision {
  if (event.kind === "started") {
    const booted = boot(previous.config, event, nowBootMs);
    return conclude(null, booted, nowBootMs);
  }
  assert("durable" in previous, `${event.kind} came before started`);
  const updated = expireMaintenance(patch(previous, { reports: [] }), nowBootMs);
  const isIgnored = previous.role.kind === "broken" && !HANDLED_WHILE_BROKEN.has(event.kind);
  const observed = isIgnored ? updated : observe(updated, event, nowBootMs);
  return conclude(previous, observed, nowBootMs);
}

/** Completions of running effects, and local facts that are not reported again after a recovery. */
const HANDLED_WHILE_BROKEN: ReadonlySet<NodeEvent["kind"]> = new Set([
  "grantingStopped",
  "serviceStopped",
  "receiverDrained",
  "dataClosed",
  "copyChecked",
  "blockingChanged",
  "noticeChanged",
  "doubtChanged",
  "timersChanged",
  "persistRecovered",
]);

function conclude(previous: NodeState | null, observed: NodeState, nowMs: BootMs): NodeDecision {
  const settled =
    observed.role.kind === "broken"
      ? observed
      : driveVotes(noteCopyAge(previous, settle(observed, nowMs), nowMs), nowMs);
  const outputs = outputsOf(settled, nowMs);
  const state = patch(settled, { ...trackStartedEffects(settled, outputs), outputs });
  const reason = outputs.target?.reason ?? explain(state, nowMs);
  return { state, effects: effectsBetween(previous, state), reason };
}

/** Counts the completions that the new outputs will cause, and notes a starting application. */
function trackStartedEffects(
  s: NodeState,
  outputs: NonNullable<NodeState["outputs"]>,
): Partial<NodeState> {
  const isClosing = outputs.grantingEpoch === null && (s.outputs?.grantingEpoch ?? null) !== null;
  const closesPending = s.grantedLeases.closesPending + (isClosing ? 1 : 0);
  const startsDrain = outputs.isDraining && s.outputs?.isDraining !== true;
  const target = outputs.target?.state;
  const startsService = target === "PRIM" || target === "ALONE" || target === "SECOND";
  const isChanged = target !== s.outputs?.target?.state;
  return {
    grantedLeases: { ...s.grantedLeases, closesPending },
    drainsPending: s.drainsPending + (startsDrain ? 1 : 0),
    isServiceUp: s.isServiceUp || (startsService && isChanged),
  };
}

/** Exceeds every valid chain of transitions, so reaching it means a cycle. */
const SETTLE_TURNS_MAX = 24;

/** Applies role transitions until the state no longer changes. */
function settle(s: NodeState, nowMs: BootMs): NodeState {
  let current = s;
  for (let turn = 0; turn < SETTLE_TURNS_MAX; turn += 1) {
    const next = step(current, nowMs);
    if (next === current) return current;
    current = next;
  }
  assert(false, `the role ${current.role.kind} does not settle`);
}

function step(s: NodeState, nowMs: BootMs): NodeState {
  const current = stepDivergence(recoverLoneCopy(s));
  if (current !== s) return current;
  const marked = stepWatermarks(s, nowMs);
  if (marked !== s) return marked;
  const lent = stepLending(s, nowMs);
  if (lent !== s) return lent;
  const paired = stepPairing(s, nowMs);
  if (paired !== s) return paired;
  const retried = retryFailedDisk(s, nowMs);
  if (retried !== s) return retried;
  const primary = primaryPeer(s);
  const leader = primary === null ? null : livePeer(s, primary, nowMs);
  const voted = leader === null ? s : giveStandingVote(s, leader, nowMs);
  if (voted !== s) return voted;
  switch (s.role.kind) {
    case "stopped":
      return stepStopped(s, nowMs);
    case "waiting":
      return stepWaiting(s, nowMs);
    case "following":
      return stepFollowing(s, nowMs);
    case "candidate":
      return stepCandidate(s, nowMs);
    case "leading":
      return stepLeading(s, nowMs);
    case "released":
      return stepReleased(s, nowMs);
    case "steppingDown":
      return stepSteppingDown(s, nowMs);
    case "stopping":
      return stepStopping(s, nowMs);
    case "broken":
      return s;
  }
}

/**
 * A full or failed disk may have been repaired. While this node is not primary, the next resync
 * tests that safely: it either fails again or completes the copy.
 */
function retryFailedDisk(s: NodeState, nowMs: BootMs): NodeState {
  const isIdle = s.role.kind === "waiting" || s.role.kind === "following";
  if (s.fault === null || !isIdle || nowMs - s.faultSinceMs < s.config.timers.faultRetryMs) {
    return s;
  }
  return report(patch(s, { fault: null }), "event", `retrying the disk after ${s.fault}`);
}

type LaterEvent = Exclude<NodeEvent, { kind: "started" }>;

/** Updates the node's knowledge from the event. `settle` then applies the role transitions. */
function observe(s: NodeState, e: LaterEvent, nowMs: BootMs): NodeState {
  switch (e.kind) {
    case "ticked":
      return e.nowUnixMs === undefined ? s : patch(s, { unixAheadMs: e.nowUnixMs - nowMs });
    case "serviceStarted":
      return s;
    case "heartbeatViewChanged":
      return takeHeartbeatView(
        e.pausedMs === undefined ? s : discountPause(s, e.pausedMs, nowMs),
        e,
      );
    case "peerStateReceived": {
      const { moduleId, peers } = s.config;
      const isOurs = e.state.moduleId === moduleId && peers.includes(e.state.nodeId);
      if (!isOurs || e.state.protocol !== 1) return s;
      return takePeerState(s, effectiveState(e.state), nowMs);
    }
    case "grantingStopped":
      return grantingStopped(s, e.lastLeaseEndsMs);
    case "signed":
      return termsSigned(releaseSigned(s, e.signature, nowMs), e.text, e.signature, nowMs);
    case "voteAnswered":
      return voteAnswered(s, e.requestId, e.answer, nowMs);
    case "voteFailed":
      return voteFailed(noteRejection(s, e.isRejected ? e.cause : undefined), e.requestId);
    case "keyRevoked":
      return endVotesOfRevokedNode(s);
    case "serviceStopped":
      return patch(s, { isServiceUp: false });
    case "dataClosed":
      return dataClosed(s, e.isSynced);
    case "persistFailed":
      return persistFailed(s, e);
    case "persistRecovered":
      return persistRecovered(s, e.saved, nowMs);
    case "stateDiskRecovered":
      return patch(s, { faultSinceMs: nowMs - s.config.timers.faultRetryMs });
    case "blockingChanged":
      return takeBlocker(s, e.blocker);
    case "splitbrainAnswered":
      return patch(s, { splitbrainPingMs: e.sentAtMs });
    case "copyChecked":
      return takeCopyStatus(s, e);
    case "commanded":
      return command(s, e.command, nowMs);
    case "timersChanged":
      return changeTimers(s, e.timers);
    case "noticeChanged":
      return patch(s, { notice: e.notice });
    case "doubtChanged":
      return patch(s, { isPeerCopyInDoubt: e.isInDoubt });
    case "stallNoticed":
      return report(
        patch(s, { unconfirmedSinceMs: nowMs, timeoutsCountFromMs: nowMs }),
        "event",
        `${stallText(e)}: not serving until quorum is confirmed`,
      );
    default:
      return observeData(s, e, nowMs);
  }
}

/** BOOTTIME measured this pause, so a lease that has not expired is still valid. */
function discountPause(s: NodeState, lastedMs: number, nowMs: BootMs): NodeState {
  const text = stallText({ kind: "stallNoticed", lastedMs });
  const wasHeard = s.config.peers.some((id) => livePeer(s, id, nowMs - lastedMs) !== null);
  // A peer that was lost before the pause must not appear to have returned.
  const hadLostPeer = s.role.kind === "leading" && !wasHeard;
  return report(hadLostPeer ? s : patch(s, { timeoutsCountFromMs: nowMs }), "event", text);
}

/** A clock jump does not prove a pause. It only means that the clocks cannot rule one out. */
function stallText({
  lastedMs,
  jumpedMs = 0,
}: Extract<LaterEvent, { kind: "stallNoticed" }>): string {
  return jumpedMs > lastedMs
    ? `the wall clock of this node jumped by ${Math.round(jumpedMs)} ms`
    : `this node was paused for ${Math.round(lastedMs)} ms`;
}

type DataEvent = Extract<
  NodeEvent,
  {
    kind:
      | "replicationStalled"
      | "replicationAttached"
      | "replicationDetached"
      | "resyncFinished"
      | "resyncFailed"
      | "receiverDrained"
      | "peerFlushed"
      | "flushFailed"
      | "filesChanged"
      | "watermarksSaved"
      | "dataFaulted";
  }
>;

function observeData(s: NodeState, e: DataEvent, nowMs: BootMs): NodeState {
  const leading = s.role.kind === "leading" ? s.role : null;
  const holdOff = { resync: null, resyncNotBeforeMs: nowMs + s.config.timers.resyncHoldOffMs };
  switch (e.kind) {
    case "replicationAttached":
      if (leading === null && s.surviving?.epoch === e.epoch) {
        return patch(s, { surviving: noteAttached(s.durable, s.surviving, e.peer, true) });
      }
      if (leading?.epoch !== e.epoch) return s;
      return withSecondary(s, leading, e.peer, { isAttached: true, resync: null });
    case "replicationStalled":
    case "replicationDetached": {
      if (leading === null) {
        const surviving = noteAttached(s.durable, s.surviving, e.peer, false);
        return patch(s, { attachedEpoch: null, surviving });
      }
      return withSecondary(s, leading, e.peer, { isAttached: false, ...holdOff });
    }
    case "resyncFinished":
      return resyncFinished(s, e.epoch);
    case "resyncFailed":
      if (leading === null) return s;
      return withSecondary(s, leading, e.peer, holdOff);
    case "receiverDrained":
      return patch(s, { drainsPending: Math.max(0, s.drainsPending - 1) });
    case "peerFlushed":
      return flushed(s, e.peer, nowMs);
    case "flushFailed":
      return flushFailed(s, e.peer, e.cause, nowMs);
    case "filesChanged":
      return patchWatermarks(countLoneWrites(s, e, nowMs), { hasChanges: true });
    case "watermarksSaved":
      return patchWatermarks(s, { saved: e.watermarks });
    case "dataFaulted":
      return report(
        patch(s, { fault: e.cause, faultSinceMs: nowMs, attachedEpoch: null }),
        "critical",
        e.cause,
      );
  }
}

/**
 * Does not require a recent heartbeat from the primary: the data plane keeps receiving, and the
 * primary, which knows that this copy is complete, will require its acknowledgements.
 */
function resyncFinished(s: NodeState, epoch: Epoch): NodeState {
  const isSecondary = s.role.kind === "following" || s.role.kind === "waiting";
  const isOurs = isSecondary && s.durable.epoch === epoch && primaryPeer(s) !== null;
  return isOurs ? patch(catchUp(s), { attachedEpoch: epoch }) : s;
}

function takeHeartbeatView(
  s: NodeState,
  e: Extract<NodeEvent, { kind: "heartbeatViewChanged" }>,
): NodeState {
  const { lastHeardMs, peerLeaseUntilMs: leaseUntilMs, peerLeaseEpoch: leaseEpoch } = e;
  const updated = withView(s, e.peer, {
    lastHeardMs,
    leaseUntilMs,
    leaseEpoch,
    usableLeaseMs: e.usablePeerLeaseMs,
  });
  if (s.unconfirmedSinceMs === null) return updated;
  // Only an answer to a heartbeat sent after the stall proves that the epoch is still current.
  const isConfirmed = isConfirmedSince(updated, s.durable.epoch, s.unconfirmedSinceMs);
  return isConfirmed ? patch(updated, { unconfirmedSinceMs: null }) : updated;
}

const withView = (s: NodeState, id: NodeId, part: Partial<PeerView>): NodeState =>
  patch(s, { peers: { ...s.peers, [id]: { ...viewOf(s, id), ...part } } });

function takePeerState(s: NodeState, peer: PeerState, nowMs: BootMs) {
  const updated = learnMaintenance(withView(s, peer.nodeId, { state: peer }), peer, nowMs);
  // Pairing comes first: the peer's new epoch may result from this node's own proposal.
  return learnFromPeer(stepPairing(updated, nowMs), peer, nowMs);
}

/**
 * The unsaved state was never published, so this node reverts to the saved one. Until
 * `persistRecovered` it sends no requests and ignores events that it would have to persist.
 */
function persistFailed(
  s: NodeState,
  { cause, lastSaved }: Extract<NodeEvent, { kind: "persistFailed" }>,
): NodeState {
  const witness = { ...s.witness, pending: null, leaseUntilMs: null };
  // Publishing the fault keeps the peer from waiting for this node.
  const reverted = patch(s, {
    durable: lastSaved,
    witness,
    pairing: null,
    voteGiven: null,
    fault: cause,
  });
  return report(withRole(reverted, { kind: "broken", because: cause }), "critical", cause);
}

function grantingStopped(s: NodeState, lastEndsMs: BootMs | null): NodeState {
  const { closesPending, lastEndsMs: known } = s.grantedLeases;
  const latest = lastEndsMs === null ? known : Math.max(lastEndsMs, known ?? lastEndsMs);
  const grantedLeases = { closesPending: Math.max(0, closesPending - 1), lastEndsMs: latest };
  return patch(s, { grantedLeases });
}
