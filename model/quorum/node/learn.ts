import type { BootMs, Epoch, NodeId } from "../../shared/ids.ts";
import type { DurableState } from "../durable-state.ts";
import type { PairDecision } from "../pair.ts";
import type { PeerState } from "../peer-state.ts";
import type { WitnessRecord } from "../record.ts";
import { overrulePeer, overruleRecord } from "./chosen-history.ts";
import { noteChoice, outlastsForce, preserveCopy } from "./diverged-copy.ts";
import { isByHandover, viewOf } from "./facts.ts";
import { type NodeState, patch, patchDurable, report, withRole } from "./state.ts";
import { isPeerRestored } from "./watermark-facts.ts";

/**
 * An epoch as reported by the peer or by the witness's record. A higher epoch from either source is
 * valid, because a majority began it. `isCopyComplete` decides what it means for this copy.
 */
type EpochInfo = {
  readonly epoch: Epoch;
  readonly historyId: string | null;
  readonly primary: NodeId | null;
  readonly inSync: readonly NodeId[];
  /** Set if the pair began the epoch. The witness may not have adopted the decision yet. */
  readonly pairDecision: PairDecision | null;
};

/** `s.peers` must already hold the peer's state. */
export function learnFromPeer(s: NodeState, peer: PeerState, nowMs: BootMs): NodeState {
  if (peer.primary === null) return s;
  const overruling = overrulePeer(s, peer, nowMs);
  if (overruling !== s || outlastsForce(s, peer)) return overruling;
  // This node has requested the epoch that the peer was forced into, so the witness decides.
  if (peer.isForcedUnheard && peer.epoch === s.durable.asked) return s;
  if (peer.epoch > s.durable.epoch) return learnEpoch(s, peer, nowMs);
  const isPrimaryOfEpoch = peer.epoch === s.durable.epoch && peer.primary === peer.nodeId;
  if (!isPrimaryOfEpoch || peer.historyId !== s.durable.historyId) return s;
  // The set on a restored disk may date from before this node joined.
  if (peer.role !== "leading" && isPeerRestored(s, peer)) return s;
  const isOut = !peer.inSync.includes(s.config.self) && peer.joining !== s.config.self;
  const outdated = s.durable.outdated || isOut;
  if (outdated === s.durable.outdated && sameNodes(peer.inSync, s.durable.inSync)) return s;
  return patchDurable(s, { inSync: peer.inSync, outdated });
}

/** Applies the witness's record, whichever answer carried it. */
export function learnFromRecord(s: NodeState, record: WitnessRecord, nowMs: BootMs): NodeState {
  const overruling = overruleRecord(s, record, nowMs);
  if (overruling !== s) return overruling;
  if (record.primary === null || record.isRecovering) return s;
  // Voters that had lost their state may have given the same number to another primary.
  const isDifferent =
    record.historyId !== s.durable.historyId || record.primary !== s.durable.primary;
  const isOtherHistory = record.epoch === s.durable.epoch && record.epoch > 0 && isDifferent;
  // The witness granted this node's promotion, whose answer was lost before the force.
  if (isOtherHistory && s.durable.forced !== null && record.primary === s.config.self) return s;
  if (record.epoch > s.durable.epoch || isOtherHistory) {
    return learnEpoch(s, { ...record, pairDecision: null }, nowMs);
  }
  if (record.epoch !== s.durable.epoch || record.primary === s.config.self) return s;
  // A record from before this secondary's join must not mark it outdated.
  const primary = viewOf(s, record.primary).state;
  const isJoining = primary?.epoch === s.durable.epoch && primary.joining === s.config.self;
  if (record.inSync.includes(s.config.self) || isJoining || s.durable.outdated) return s;
  return patchDurable(s, { outdated: true, inSync: record.inSync });
}

function learnEpoch(s: NodeState, info: EpochInfo, nowMs: BootMs): NodeState {
  const { durable } = s;
  const wasLeading = s.role.kind === "leading" || s.role.kind === "released";
  const outdated = !isCopyComplete(durable, info, s.config.self);
  const marked = outdated
    ? preserveCopy(s, info.historyId)
    : noteChoice(s, info.historyId, info.epoch);
  const learned = patchDurable(marked, {
    epoch: info.epoch,
    historyId: info.historyId,
    primary: info.primary,
    inSync: info.inSync,
    outdated,
    joining: null,
    asked: durable.asked > info.epoch ? durable.asked : 0,
    pairVote: (durable.pairVote?.terms.epoch ?? 0) > info.epoch ? durable.pairVote : null,
    pairDecision: info.pairDecision?.terms.epoch === info.epoch ? info.pairDecision : null,
    released: null,
    standingVotes: [],
    forced: null,
    previousPrimary: isByHandover(s) ? null : durable.primary,
  });
  const reported = report(
    patch(learned, {
      voteGiven: null,
      attachedEpoch: null,
      witness: { ...s.witness, leaseUntilMs: null },
    }),
    "event",
    `${info.primary} became primary in epoch ${info.epoch}`,
  );
  if (!wasLeading) return restartWaiting(reported, nowMs);
  // A primary that released its epoch has already stopped its application. Any other is deposed,
  // because it would otherwise serve beside the new primary.
  if (s.role.kind === "released") return afterRelease(reported, s.role.goal, nowMs);
  const because = `demoted: ${info.primary} became primary in epoch ${info.epoch}`;
  return withRole(reported, { kind: "steppingDown", because });
}

/**
 * Whether this copy holds every write acknowledged before the new epoch. Membership in the epoch's
 * in-sync set is not enough, because a restored disk is listed too. The proof is that this node
 * helped to begin the epoch: by a request, a pair vote or a release.
 */
function isCopyComplete(durable: DurableState, info: EpochInfo, self: NodeId): boolean {
  if (!info.inSync.includes(self)) return false;
  // The pair's terms derive from the last primary's state. They outrank a record that this node has
  // read since, whose smaller set never acknowledged a write.
  const voted = durable.pairVote?.terms;
  const hasVoted = voted?.epoch === info.epoch && voted.inSync.includes(self);
  // Only a complete or a forced copy requests promotion. Meanwhile its node grants no lease, so an
  // intervening epoch in which it counts as outdated has acknowledged no write.
  const hasRequested = info.primary === self && durable.asked >= info.epoch;
  if (hasVoted || hasRequested || durable.outdated) return hasVoted || hasRequested;
  return durable.released?.epoch === durable.epoch && durable.released.to === info.primary;
}

function restartWaiting(s: NodeState, nowMs: BootMs): NodeState {
  switch (s.role.kind) {
    case "following":
    case "candidate":
      return withRole(s, { kind: "waiting", sinceMs: nowMs, retryAtMs: nowMs });
    default:
      return s;
  }
}

function afterRelease(s: NodeState, goal: "follow" | "stop" | "wait", nowMs: BootMs): NodeState {
  if (goal === "follow") {
    return withRole(s, { kind: "waiting", sinceMs: nowMs, retryAtMs: nowMs });
  }
  return withRole(s, { kind: "stopping", step: "leaving", goal, sinceMs: nowMs });
}

const sameNodes = (a: readonly NodeId[], b: readonly NodeId[]): boolean =>
  a.length === b.length && a.every((n, i) => n === b[i]);
