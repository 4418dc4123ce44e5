import type { BootMs, NodeId } from "../../shared/ids.ts";
import { hasOpenVote, highestVotedEpoch, type StandingVote } from "../durable-state.ts";
import type { PeerState } from "../peer-state.ts";
import { stallThresholds } from "../timers.ts";
import { outlastsForce } from "./diverged-copy.ts";
import {
  canHandOverAsPair,
  connectedPeer,
  hasQuorum,
  hasStandingVote,
  isAvailable,
  isDrained,
  isPairDeciding,
  isPeerCutFromWitness,
  isPeerLeaseFresh,
  isRequired,
  isWitnessUnreachable,
  livePeer,
  livePeers,
  mustShrink,
  openVoteFloor,
  viewOf,
  witnessFloor,
} from "./facts.ts";
import { canSucceedFailedDisk, stepHandover } from "./handover.ts";
import { isInMaintenance } from "./maintenance.ts";
import { skipLostEpochs } from "./promote.ts";
import { isKeptFromLeading } from "./resync-source.ts";
import {
  type LeadingRole,
  type NodeState,
  patch,
  patchDurable,
  report,
  reportRejoin,
  secondaryOf,
  toWaiting,
  withRole,
  withSecondary,
} from "./state.ts";
import { holdsLentVote, requestLoan } from "./tie-breaker.ts";

/**
 * The primary's transitions. They all protect one invariant: a write is acknowledged without the
 * peer only after the peer's removal from the in-sync set is durable, both at another voter (the
 * witness's record or the peer's standing vote) and on this node. Until then, writes wait
 * for the peer, regardless of any timeout.
 */
export function stepLeading(s: NodeState, nowMs: BootMs): NodeState {
  if (s.role.kind !== "leading") return s;
  let current = s;
  for (const step of LEADING_STEPS) {
    if (current.role.kind !== "leading") return current;
    current = step(current, current.role, nowMs);
  }
  return current.role.kind === "leading" ? stepHandover(current, current.role, nowMs) : current;
}

type PeerStep = (s: NodeState, role: LeadingRole, id: NodeId, nowMs: BootMs) => NodeState;

const forPeer =
  (step: PeerStep) =>
  (s: NodeState, role: LeadingRole, nowMs: BootMs): NodeState =>
    step(s, role, s.config.peers[0], nowMs);

const LEADING_STEPS = [
  forPeer(takeStandingVote),
  forPeer(detectPeerDetached),
  forPeer(requestLoan),
  forPeer(useLentVote),
  supersedeOpenVote,
  raiseForcedEpoch,
  stepFence,
  forPeer(beginJoin),
  forPeer(requestStandingVote),
  forPeer(stepResync),
  forPeer(rearmPreferredReturn),
  beginHandover,
];

/** Accepts only a vote that answers the currently open request. */
function takeStandingVote(s: NodeState, role: LeadingRole, id: NodeId): NodeState {
  const given = viewOf(s, id).state?.standingVoteGiven ?? null;
  const { voteRequest } = secondaryOf(role, id);
  if (voteRequest === null || given?.id !== voteRequest.id || given.epoch !== role.epoch) return s;
  const text = `${id} marked itself outdated: continuing alone`;
  return report(withStandingVote(s, role, id), "event", text);
}

/** Continues alone on a lent vote, where this node would otherwise need the witness. */
function useLentVote(s: NodeState, role: LeadingRole, id: NodeId, nowMs: BootMs): NodeState {
  if (!holdsLentVote(s) || hasStandingVote(s, id, role.epoch)) return s;
  // The successor must stay in the set, and no write is waiting.
  if (role.handover?.step === "signing" || hasOpenVote(s.durable)) return s;
  if (isPeerLeaseFresh(s, id, role.epoch, nowMs) && !mustShrink(s, role, id)) return s;
  const text = `continuing without ${id}: the tie-breaker gave this node its vote`;
  return report(withStandingVote(s, role, id, { isLent: true }), "event", text);
}

function withStandingVote(
  s: NodeState,
  role: LeadingRole,
  id: NodeId,
  origin: Pick<StandingVote, "isLent"> = {},
): NodeState {
  const others = s.durable.standingVotes.filter((v) => v.from !== id);
  const voted = patchDurable(s, {
    standingVotes: [...others, { from: id, epoch: role.epoch, ...origin }],
    inSync: s.durable.inSync.filter((n) => n !== id),
    joining: s.durable.joining === id ? null : s.durable.joining,
  });
  return withSecondary(voted, role, id, { voteRequest: null, isAttached: false, resync: null });
}

/**
 * Both ends must agree that the stream is attached. The peer may have detached unnoticed: it
 * answered a request for a standing vote that was since withdrawn, or was not following when the
 * resync ended. No event reports that, so the peer's heartbeats count once they persist.
 */
function detectPeerDetached(s: NodeState, role: LeadingRole, id: NodeId, nowMs: BootMs): NodeState {
  const peer = livePeer(s, id, nowMs);
  const { isAttached, deniedSinceMs } = secondaryOf(role, id);
  const isDenied = isAttached && peer !== null && canFollow(peer, role) && !peer.isAttached;
  if (!isDenied) {
    return deniedSinceMs === null ? s : withSecondary(s, role, id, { deniedSinceMs: null });
  }
  if (deniedSinceMs === null) return withSecondary(s, role, id, { deniedSinceMs: nowMs });
  if (nowMs - deniedSinceMs < stallThresholds(s.config.timers).streamDeniedMs) return s;
  const detached = { isAttached: false, deniedSinceMs: null, resync: null };
  const why = `${id} is not receiving the replication stream: restarting its resync`;
  return report(withSecondary(s, role, id, detached), "event", why);
}

/**
 * An election did not complete, and the witness is reachable again. A node that voted in it cannot
 * act in a lower epoch, so this primary requests a higher one. The same holds for an interrupted force.
 */
function supersedeOpenVote(s: NodeState, _role: LeadingRole, nowMs: BootMs): NodeState {
  const forces = livePeers(s, nowMs).filter((peer) => outlastsForce(s, peer));
  const floor = Math.max(openVoteFloor(s, nowMs), ...forces.map(({ epoch }) => epoch));
  const hasRequested = s.durable.asked > floor;
  if (floor <= s.durable.epoch || hasRequested || isWitnessUnreachable(s, nowMs)) return s;
  if (s.durable.forced !== null) return s;
  // A recovering witness grants nothing, and the peer exceeds each request: send one per retry.
  const isBetweenRetries = s.durable.asked > s.durable.epoch || nowMs < s.witness.notBeforeMs;
  if (s.witness.record?.known?.isRecovering === true && isBetweenRetries) return s;
  return patchDurable(s, {
    asked: Math.max(floor, highestVotedEpoch(s.durable), witnessFloor(s)) + 1,
  });
}

/** A primary forced without the witness raises its epoch above any that the witness has lost. */
function raiseForcedEpoch(s: NodeState, role: LeadingRole, nowMs: BootMs): NodeState {
  if (s.durable.forced === null || isWitnessUnreachable(s, nowMs)) return s;
  return (s.witness.record?.known?.epoch ?? 0) < role.epoch ? skipLostEpochs(s) : s;
}

/** Fences without quorum and thaws when it returns. Steps down after `giveUpAfter`. */
function stepFence(s: NodeState, role: LeadingRole, nowMs: BootMs): NodeState {
  if (hasQuorum(s, role.epoch, nowMs)) {
    const isReady = role.hasServed || (isDrained(s) && s.copy === null);
    if (role.fencedSinceMs === null && isReady === role.hasServed) return s;
    const thawed = { ...role, fencedSinceMs: null, hasServed: isReady };
    const hasChanged = role.fencedSinceMs !== null && role.hasServed;
    const next = withRole(s, thawed);
    return hasChanged ? report(next, "event", "quorum regained: no longer fenced") : next;
  }
  if (role.fencedSinceMs === null) {
    const fenced = withRole(s, { ...role, fencedSinceMs: nowMs });
    return report(fenced, "critical", "quorum lost: primary fenced");
  }
  if (nowMs - role.fencedSinceMs < s.config.timers.giveUpAfterMs) return s;
  if (!role.hasServed) return toWaiting(s, nowMs);
  if (isInMaintenance(s)) return s;
  const because = `fenced for ${s.config.timers.giveUpAfterMs / 1000} s: stepping down`;
  return withRole(report(s, "critical", because), { kind: "steppingDown", because });
}

/**
 * Persists `joining` for an attached peer. From then on every write needs the peer, all standing
 * votes end, and the witness's lease no longer counts, because the write that records the join
 * drops it. The peer's own lease must therefore be valid first.
 */
function beginJoin(s: NodeState, role: LeadingRole, id: NodeId, nowMs: BootMs): NodeState {
  const { isAttached, voteRequest } = secondaryOf(role, id);
  const isOut = !s.durable.inSync.includes(id) && s.durable.joining === null;
  if (!isAttached || !isOut || voteRequest !== null) return s;
  if (!isPeerLeaseFresh(s, id, role.epoch, nowMs) || s.unconfirmedSinceMs !== null) return s;
  const joining = patchDurable(s, { joining: id, standingVotes: [] });
  const witness = { ...s.witness, leaseUntilMs: null };
  return reportRejoin(
    patch(joining, { witness }),
    `${id} is joining: writes now wait for its acknowledgement`,
  );
}

/** Requests the peer's standing vote if heartbeats pass but replication does not, or it leaves. */
function requestStandingVote(
  s: NodeState,
  role: LeadingRole,
  id: NodeId,
  nowMs: BootMs,
): NodeState {
  const peer = connectedPeer(s, id, nowMs);
  const open = secondaryOf(role, id).voteRequest;
  const isExcluded = hasStandingVote(s, id, role.epoch) || s.durable.forced !== null;
  const isLeaving = peer?.isLeaving === true && !peer.stopsWithPeer;
  const isWanted =
    !isExcluded && role.fencedSinceMs === null && (mustShrink(s, role, id) || isLeaving);
  const isAnswerable = peer !== null && peer.epoch === role.epoch;
  if (!isWanted || !isAnswerable) {
    return open === null ? s : withSecondary(s, role, id, { voteRequest: null });
  }
  if (open !== null) return s;
  const voteRequest = { id: `${s.incarnation}-${s.counter}`, sinceMs: nowMs };
  return withSecondary(patch(s, { counter: s.counter + 1 }), role, id, { voteRequest });
}

/** Starts a resync once the peer has durably left the in-sync set and can follow. */
function stepResync(s: NodeState, role: LeadingRole, id: NodeId, nowMs: BootMs): NodeState {
  const peer = livePeer(s, id, nowMs);
  const { isAttached, resync, resyncNotBeforeMs } = secondaryOf(role, id);
  const isOut = !isRequired(s, id);
  const isAble = peer !== null && canFollow(peer, role) && s.durable.forced === null;
  if (resync !== null) {
    if (isOut && isAble) return s;
    return withSecondary(s, role, id, { resync: null });
  }
  const isDue = nowMs >= resyncNotBeforeMs && role.hasServed && role.fencedSinceMs === null;
  if (!isOut || isAttached || !isAble || !isDue || role.handover !== null) return s;
  // Files of another or an unknown history are set aside and listed, never merged.
  const setAside = peer.copyHistoryId !== s.durable.historyId && peer.data !== "empty";
  const begun = { attempt: s.counter, setAside };
  return withSecondary(patch(s, { counter: s.counter + 1 }), role, id, { resync: begun });
}

const canFollow = (peer: PeerState, role: LeadingRole): boolean =>
  peer.epoch === role.epoch && peer.role === "following" && isAvailable(peer);

/** `defaultprim` returns the role to a peer after an absence, but does not undo a switchover. */
function rearmPreferredReturn(
  s: NodeState,
  role: LeadingRole,
  id: NodeId,
  nowMs: BootMs,
): NodeState {
  const peer = livePeer(s, id, nowMs);
  const isPresent = peer !== null && isAvailable(peer);
  if (!secondaryOf(role, id).hasTriedReturn || isPresent || role.handover !== null) return s;
  return withSecondary(s, role, id, { hasTriedReturn: false });
}

/** Begins a handover for a stop, a blocking checker, a bad copy or disk, or `defaultprim`. */
function beginHandover(s: NodeState, role: LeadingRole, nowMs: BootMs): NodeState {
  if (role.handover !== null || !role.hasServed) return leaveBeforeServing(s, role, nowMs);
  const to = successorOf(s, role, nowMs);
  const stopping = { step: "stoppingService", sinceMs: nowMs } as const;
  if (!s.durable.isStartWanted) {
    const successor = s.config.hasFailover && !isInMaintenance(s) ? to : null;
    const stop = { ...stopping, to: successor, goal: "stop" } as const;
    const isPeerLeaving = viewOf(s, s.config.peers[0]).state?.isLeaving === true;
    return withRole(s, { ...role, handover: isPeerLeaving ? { ...stop, withPeer: true } : stop });
  }
  if (isKeptFromLeading(s, nowMs) || (s.blocker !== null && to !== null) || s.copy !== null) {
    return withRole(s, { ...role, handover: { ...stopping, to, goal: "wait" } });
  }
  if (isInMaintenance(s)) return s;
  if (s.fault !== null && to !== null && canSucceedFailedDisk(s, to)) {
    return withRole(s, { ...role, handover: { ...stopping, to, goal: "follow" } });
  }
  const preferred = preferredPeer(s);
  if (to === null || to !== preferred || secondaryOf(role, to).hasTriedReturn) return s;
  if (livePeer(s, to, nowMs)?.hasFailedStart === true) return s;
  if (livePeer(s, to, nowMs)?.ownersDiffer === true) return s;
  if (s.isPeerCopyInDoubt === true) return s;
  // `defaultprim` is not urgent, so it waits until the witness has recorded the join.
  if (s.durable.joining === to) return s;
  const { step } = firstHandoverStep(s);
  const handover = { to, goal: "follow", step, sinceMs: nowMs } as const;
  const returning = withSecondary(s, { ...role, handover }, to, { hasTriedReturn: true });
  return report(returning, "event", `${to} is the preferred primary: switching over`);
}

function leaveBeforeServing(s: NodeState, role: LeadingRole, nowMs: BootMs): NodeState {
  const mustLeave = !s.durable.isStartWanted || isKeptFromLeading(s, nowMs) || s.copy !== null;
  if (role.hasServed || !mustLeave) return s;
  const goal = s.durable.isStartWanted ? "wait" : "stop";
  return withRole(s, { kind: "stopping", step: "stoppingService", goal, sinceMs: nowMs });
}

/** If the control plane moves the virtual IP, a switchover first checks that it is reachable. */
export const firstHandoverStep = (s: NodeState) =>
  s.config.addressMovedBy === "cloud"
    ? ({ step: "probing" } as const)
    : ({ step: "stoppingService" } as const);

/** The peer, if `defaultprim` prefers it; otherwise null. */
function preferredPeer(s: NodeState): NodeId | null {
  const preferred = s.config.defaultPrimary;
  const id = preferred.kind === "node" ? preferred.nodeId : s.durable.previousPrimary;
  const isPeer = preferred.kind !== "alone" && id !== null && s.config.peers.includes(id);
  return isPeer ? id : null;
}

/** The peer, if it could take over now. */
export function successorOf(s: NodeState, role: LeadingRole, nowMs: BootMs): NodeId | null {
  const [peer] = s.config.peers;
  return canTakeOver(s, role, peer, nowMs) ? peer : null;
}

/** The peer has every write, can be promoted, receives the live stream and is ready. */
function canTakeOver(s: NodeState, role: LeadingRole, id: NodeId, nowMs: BootMs): boolean {
  const peer = connectedPeer(s, id, nowMs);
  if (peer === null || !canFollow(peer, role)) return false;
  const isStoppingAsPair = !s.durable.isStartWanted && canHandOverAsPair(s);
  if (isPeerCutFromWitness(s, peer, nowMs) && !isStoppingAsPair) return false;
  if (peer.notice?.isGoing === true) return false;
  // Only the witness completes a join, but the pair counts a joining node (pair-vote.ts).
  // A stop cannot be repeated later, so it proceeds and waits for either before its release.
  const mayBeJoining = isStoppingAsPair || isPairDeciding(s, nowMs);
  const isIn = s.durable.joining === id ? mayBeJoining : s.durable.inSync.includes(id);
  return isIn && secondaryOf(role, id).isAttached && !peer.outdated && peer.isReady;
}
