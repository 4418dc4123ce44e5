import type { BootMs, Epoch, NodeId } from "../../shared/ids.ts";
import { hasOpenVote, WITNESS } from "../durable-state.ts";
import { PATIENCE_MS_MAX, type PeerState } from "../peer-state.ts";
import { highestEpochInUse } from "../record.ts";
import type { QuorumTimers } from "../timers.ts";
import { HOLDER_SHARE } from "../timers.ts";
import {
  type LeadingRole,
  NEVER_HEARD,
  type NodeState,
  type PeerView,
  secondaryOf,
} from "./state.ts";

/** Queries on a node's quorum state. A *floor* is an epoch that the next primary must exceed. */

export const viewOf = (s: NodeState, id: NodeId): PeerView => s.peers[id] ?? NEVER_HEARD;

/** The peer, if it is primary of the epoch that this node has saved; otherwise null. */
export function primaryPeer(s: NodeState): NodeId | null {
  const { primary } = s.durable;
  return primary !== null && s.config.peers.includes(primary) ? primary : null;
}

/** Like `primaryPeer`, for callers that know that the peer is or was primary. */
export const lastPrimary = (s: NodeState): NodeId => primaryPeer(s) ?? s.config.peers[0];

const lastHeard = (s: NodeState, id: NodeId): BootMs | null => {
  const { lastHeardMs } = viewOf(s, id);
  return lastHeardMs === null ? null : Math.max(lastHeardMs, s.timeoutsCountFromMs);
};

/**
 * A peer counts as lost after `detectAfter` without heartbeats, or later if its platform has
 * announced a pause. No acknowledged write depends on it: see `QuorumTimers`.
 */
export const heartbeatTimeoutMs = (
  { detectAfterMs }: QuorumTimers,
  peer: Pick<PeerState, "notice"> | null,
): number => Math.max(detectAfterMs, Math.min(peer?.notice?.patienceMs ?? 0, PATIENCE_MS_MAX));

/** The peer's state, or null if the peer has been unreachable for too long. */
export function livePeer(s: NodeState, id: NodeId, nowMs: BootMs): PeerState | null {
  const last = lastHeard(s, id);
  const { state } = viewOf(s, id);
  return last !== null && nowMs - last < heartbeatTimeoutMs(s.config.timers, state) ? state : null;
}

/** The peer's state, if heartbeats pass in both directions. */
export function connectedPeer(s: NodeState, id: NodeId, nowMs: BootMs): PeerState | null {
  const peer = livePeer(s, id, nowMs);
  return peer?.hearsPeer === true ? peer : null;
}

export function livePeers(s: NodeState, nowMs: BootMs): readonly PeerState[] {
  const peer = livePeer(s, s.config.peers[0], nowMs);
  return peer === null ? [] : [peer];
}

export const connectedPeers = (s: NodeState, nowMs: BootMs): readonly PeerState[] =>
  livePeers(s, nowMs).filter((peer) => peer.hearsPeer);

/** The primary that this node should follow now. */
export function primaryToFollow(s: NodeState, nowMs: BootMs): PeerState | null {
  const primary = primaryPeer(s);
  const peer = primary === null ? null : livePeer(s, primary, nowMs);
  if (peer === null || peer.epoch !== s.durable.epoch || peer.epoch === 0) return null;
  // A node that has voted for a higher epoch can never act in this one again.
  const isBound = (peer.pairVote?.terms.epoch ?? 0) > peer.epoch;
  if (isBound || hasOpenVote(s.durable)) return null;
  if (peer.primary !== primary || peer.historyId !== s.durable.historyId) return null;
  return peer.role === "leading" || peer.role === "fenced" ? peer : null;
}

/** Counts from this node's start if the peer has never been heard. */
export const sinceHeartbeatMs = (s: NodeState, id: NodeId, nowMs: BootMs): number =>
  nowMs - Math.max(lastHeard(s, id) ?? s.startedMs, s.timeoutsCountFromMs);

/** The module is started on the peer, the peer is neither leaving nor diverged, and its disk works. */
export const isAvailable = (peer: PeerState): boolean =>
  peer.isStartWanted &&
  !peer.isLeaving &&
  peer.fault === null &&
  peer.role !== "stopped" &&
  !peer.isDiverged;

/** The primary, although still available, has released its epoch to this node. */
export function isByHandover(s: NodeState): boolean {
  const primary = primaryPeer(s);
  const state = primary === null ? null : viewOf(s, primary).state;
  if (state === null || !isAvailable(state)) return false;
  if (s.role.kind === "candidate" && s.role.purpose.kind === "promote") {
    if (s.role.purpose.release !== null) return true;
  }
  return state.release?.to === s.config.self && state.release.epoch === s.durable.epoch;
}

/** Only the peer cannot reach the witness, so it cannot be promoted. */
export const isPeerCutFromWitness = (s: NodeState, peer: PeerState, nowMs: BootMs): boolean =>
  peer.witnessIsAway && !isWitnessUnreachable(s, nowMs);

/** The two nodes can move the role without the control plane, and clients will follow it. */
export const canHandOverAsPair = ({ config }: NodeState): boolean =>
  config.addressMovedBy !== "cloud";

export const peerLacksWitness = (s: NodeState, nowMs: BootMs): boolean =>
  livePeers(s, nowMs).some((peer) => peer.witnessIsAway);

/** A handover now would be decided by the two nodes alone, because neither reaches the witness. */
export const isPairDeciding = (s: NodeState, nowMs: BootMs): boolean =>
  canHandOverAsPair(s) && isWitnessUnreachable(s, nowMs) && peerLacksWitness(s, nowMs);

/** The end of the peer's lease for `epoch`, on this node's clock. */
const peerLeaseUntil = (s: NodeState, id: NodeId, epoch: Epoch): BootMs | null => {
  const { leaseEpoch, leaseUntilMs } = viewOf(s, id);
  return leaseEpoch === epoch ? leaseUntilMs : null;
};

const holderShareMs = (s: NodeState) => s.config.timers.peerLeaseMs * HOLDER_SHARE;

/** The counted length of that peer's lease, which follows the peer's timers. */
export const usableLeaseMs = (s: NodeState, id: NodeId): number =>
  viewOf(s, id).usableLeaseMs ?? holderShareMs(s);

/** The send time of the heartbeat whose answer last renewed the peer's lease. */
const peerLeaseSentMs = (s: NodeState, id: NodeId, epoch: Epoch): BootMs | null => {
  const until = peerLeaseUntil(s, id, epoch);
  return until === null ? null : until - usableLeaseMs(s, id);
};

/** The peer's lease was renewed within `detectAfter`. */
export function isPeerLeaseFresh(s: NodeState, id: NodeId, epoch: Epoch, nowMs: BootMs): boolean {
  const sent = peerLeaseSentMs(s, id, epoch);
  // The witness must be asked before a shorter lease ends, too.
  const scale = Math.min(1, usableLeaseMs(s, id) / holderShareMs(s));
  const freshMs = Math.min(
    s.config.timers.detectAfterMs * scale,
    usableLeaseMs(s, id) * HOLDER_SHARE,
  );
  return sent !== null && nowMs - sent < freshMs;
}

/** While the peer's lease is fresh, the primary needs no lease from the witness. */
export const isLeaseFresh = (s: NodeState, epoch: Epoch, nowMs: BootMs): boolean =>
  isPeerLeaseFresh(s, s.config.peers[0], epoch, nowMs);

/** The peer has answered a heartbeat that was sent at or after `sinceMs`. */
export const isConfirmedSince = (s: NodeState, epoch: Epoch, sinceMs: BootMs): boolean =>
  (peerLeaseSentMs(s, s.config.peers[0], epoch) ?? Number.NEGATIVE_INFINITY) >= sinceMs;

/** A *standing vote* never expires: the peer durably left the in-sync set, or was forced out. */
export const hasStandingVote = (s: NodeState, id: NodeId, epoch: Epoch): boolean =>
  s.durable.standingVotes.some((v) => v.epoch === epoch && (v.from === id || v.from === "person"));

/** 0.3.0 leaves the witness's standing vote on disk when the peer joins, so check the set too. */
export const holdsWitnessVote = (s: NodeState, epoch: Epoch): boolean =>
  s.durable.standingVotes.some((v) => v.epoch === epoch && v.from === WITNESS) &&
  !s.config.peers.some((id) => isRequired(s, id));

/** No peer can become primary, so this node needs no lease and no clock. */
export const hasAnyStandingVote = (s: NodeState, epoch: Epoch): boolean =>
  hasStandingVote(s, s.config.peers[0], epoch) || holdsWitnessVote(s, epoch);

/**
 * Whether this node has quorum as primary of `epoch`. It needs a second vote: the peer's lease, the
 * witness's lease or a standing vote. While a peer is joining, the witness's lease does not count,
 * because the write that records the join drops it.
 */
export function hasQuorum(s: NodeState, epoch: Epoch, nowMs: BootMs): boolean {
  if (hasOpenVote(s.durable) || s.durable.epoch !== epoch || s.durable.released !== null)
    return false;
  if (hasAnyStandingVote(s, epoch)) return true;
  if (s.unconfirmedSinceMs !== null) return false;
  const witnessUntil = s.witness.leaseUntilMs;
  const hasWitnessLease =
    s.durable.joining === null && witnessUntil !== null && nowMs < witnessUntil;
  return hasWitnessLease || nowMs < (peerLeaseUntil(s, s.config.peers[0], epoch) ?? nowMs);
}

/** Every write needs this peer's acknowledgement. Depends on durable state, not on a clock. */
export const isRequired = (s: NodeState, id: NodeId): boolean =>
  s.durable.joining === id || s.durable.inSync.includes(id);

/** The peers that must acknowledge each write; empty while the primary runs alone. */
export const requiredPeers = (s: NodeState, role: LeadingRole): readonly NodeId[] =>
  s.config.peers.filter((id) => secondaryOf(role, id).isAttached || isRequired(s, id));

/** A required peer is detached, so writes pause until it leaves the in-sync set. */
export const mustShrink = (s: NodeState, role: LeadingRole, id: NodeId): boolean =>
  !secondaryOf(role, id).isAttached && isRequired(s, id) && role.handover?.step !== "signing";

/**
 * The highest epoch that either node has voted for in a pair decision. If that decision never
 * completes, only a higher epoch frees the voter, so the next primary must request one.
 */
export const pairFloor = (s: NodeState, nowMs: BootMs): Epoch =>
  Math.max(
    s.durable.pairVote?.terms.epoch ?? 0,
    ...livePeers(s, nowMs).map((peer) => peer.pairVote?.terms.epoch ?? 0),
  );

/**
 * The disk may be a restored snapshot, and no other voter has been heard yet. A restore always
 * involves a reboot, and the first voter that is heard knows of any newer epoch.
 */
export const awaitsRestoreCheck = (s: NodeState): boolean =>
  s.durable.mayBeOld &&
  s.durable.standingVotes.length > 0 &&
  s.witness.record === null &&
  s.config.peers.every((id) => viewOf(s, id).state === null);

/** The recorded in-sync set, of whichever epoch, includes this node. */
export const isListedByWitness = ({ witness, config }: NodeState): boolean =>
  witness.record?.known?.inSync.includes(config.self) === true;

/** The peer renews its lease at the witness. This trusts the wall clock, so no vote depends on it. */
export function seemsLeasedToPeer(s: NodeState, nowMs: BootMs): boolean {
  const lease = s.witness.record?.known?.grant;
  return lease?.holder === s.config.peers[0] && lease.expiresAtMs > nowMs + (s.unixAheadMs ?? 0);
}

/** The receiver has applied every operation and accepts no more. */
export const isDrained = (s: NodeState): boolean =>
  s.outputs?.isDraining === true && s.drainsPending === 0;

/** The in-sync set in the witness's record; null if that is unread or of another epoch. */
export function recordedSet(s: NodeState): readonly NodeId[] | null {
  const known = s.witness.record?.known ?? null;
  return known?.epoch === s.durable.epoch ? known.inSync : null;
}

/**
 * As far as this node knows, the witness would promote the peer: it is in the recorded set, and no
 * pending request may have removed it.
 */
export function isPromotable(s: NodeState, id: NodeId): boolean {
  const open = s.witness.pending?.request ?? null;
  const mayLeave = open?.kind === "grant" && !open.inSync.includes(id);
  return !mayLeave && (recordedSet(s)?.includes(id) ?? true);
}

/** A request has gone unanswered for `witnessAwayAfter`. */
export const isWitnessUnreachable = (s: NodeState, nowMs: BootMs): boolean =>
  s.witness.unansweredSinceMs !== null &&
  nowMs - s.witness.unansweredSinceMs >= s.config.timers.witnessAwayAfterMs;

/** Why the witness does not vote, to follow "the control plane" in a message. */
export const witnessFailureText = ({ witness }: NodeState): string =>
  witness.rejection === undefined
    ? "is unreachable"
    : `rejects this node's requests (${witness.rejection})`;

/** Names the remedy too, so that an operator knows what to wait for. */
export const diskFailedText = (fault: string): string =>
  `the disk of this node failed: ${fault}; retrying within a minute, or on \`module start\``;

/** The witness grants only a higher epoch. After a restore, this includes the peer's last request. */
export function witnessFloor(s: NodeState): Epoch {
  const known = s.witness.record?.known ?? null;
  return known === null ? 0 : highestEpochInUse(known, s.config.self);
}

/** The highest epoch that the witness may have granted to these nodes before losing its store. */
function lostPromotionEpoch(s: NodeState, nodes: readonly NodeId[]): Epoch {
  const known = s.witness.record?.known ?? null;
  if (known === null || known.isRecovering) return 0;
  const requested = known.reports
    .filter(({ nodeId }) => nodes.includes(nodeId))
    .map(({ disk }) => disk.asked);
  return Math.max(0, ...requested.filter((epoch) => epoch > known.epoch));
}

/** The highest epoch of a vote with an unknown outcome. The last primary continues above it. */
export const openVoteFloor = (s: NodeState, nowMs: BootMs): Epoch =>
  Math.max(pairFloor(s, nowMs), lostPromotionEpoch(s, s.config.peers));

/**
 * Whether the witness may have granted this secondary's promotion before losing its store. The
 * request stays open until a higher epoch begins, or the primary is known to serve without one.
 */
export function mayHoldLostPromotion(s: NodeState, nowMs: BootMs): boolean {
  const { self } = s.config;
  if (s.durable.primary === self || lostPromotionEpoch(s, [self]) <= s.durable.epoch) return false;
  return !livePeers(s, nowMs).some((peer) => peer.role === "leading");
}
