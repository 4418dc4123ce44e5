import type { BootMs, Epoch, NodeId } from "../../shared/ids.ts";
import type { StateReport } from "../durable-state.ts";
import { hasOpenVote, stateReport } from "../durable-state.ts";
import type { Release } from "../pair.ts";
import { HOLDER_SHARE } from "../timers.ts";
import {
  connectedPeer,
  hasStandingVote,
  holdsWitnessVote,
  isLeaseFresh,
  isPeerLeaseFresh,
  isRequired,
  livePeer,
  livePeers,
  mayHoldLostPromotion,
  mustShrink,
  peerLacksWitness,
  recordedSet,
  requiredPeers,
} from "./facts.ts";
import { awaitsControlPlane } from "./handover.ts";
import { promotionIntent } from "./promotion-intent.ts";
import { type LeadingRole, type NodeState, secondaryOf } from "./state.ts";
import { isWatermarkReportDue } from "./watermark-facts.ts";

/** The request that this node needs to send to the witness, without its header. `grant` renews the
 * primary's lease and may shrink the in-sync set, `grow` adds the peer to that set, `withdraw`
 * cancels a promotion request, and `adopt` reports an election that the two nodes held alone. */
export type WitnessIntent =
  | { readonly kind: "read" }
  | { readonly kind: "grant"; readonly epoch: Epoch; readonly inSync: readonly NodeId[] }
  | { readonly kind: "grow"; readonly epoch: Epoch; readonly inSync: readonly NodeId[] }
  | {
      readonly kind: "promote";
      readonly fromEpoch: Epoch;
      readonly toEpoch: Epoch;
      readonly release: Release | null;
      readonly isLastResort: boolean;
    }
  | {
      readonly kind: "firstPrimary";
      readonly toEpoch: Epoch;
      readonly historyId: string;
      readonly because: "person" | "bothEmpty";
    }
  | { readonly kind: "withdraw" }
  | { readonly kind: "adopt" }
  | { readonly kind: "report"; readonly disk: StateReport }
  | {
      readonly kind: "force";
      readonly toEpoch: Epoch;
      readonly historyId: string;
      readonly by: string;
      readonly reason: string;
      readonly isServing?: true;
    };

const WAITING_READ_MS = 2000;
const IDLE_READ_MS_MAX = 300_000;

export function witnessIntent(s: NodeState, nowMs: BootMs): WitnessIntent | null {
  if (s.role.kind === "broken") return null;
  if (s.role.kind === "candidate" && s.role.purpose.kind === "force") return candidateIntent(s);
  const toRecover = recoveryIntent(s);
  if (toRecover !== null) return toRecover;
  switch (s.role.kind) {
    case "leading":
      return primaryIntent(s, s.role, nowMs) ?? readIntent(s, nowMs, readEveryMs(s, s.role, nowMs));
    case "candidate":
      return candidateIntent(s) ?? readIntent(s, nowMs, WAITING_READ_MS);
    case "waiting":
      return (
        withdrawIntent(s, nowMs) ??
        adoptIntent(s) ??
        lateGrowIntent(s, nowMs) ??
        resumeIntent(s, nowMs) ??
        readIntent(s, nowMs, WAITING_READ_MS)
      );
    case "released":
      return withdrawIntent(s, nowMs) ?? adoptIntent(s) ?? readIntent(s, nowMs, WAITING_READ_MS);
    default:
      return (
        withdrawIntent(s, nowMs) ?? adoptIntent(s) ?? readIntent(s, nowMs, routineReadMs(s, nowMs))
      );
  }
}

function readEveryMs(s: NodeState, { handover }: LeadingRole, nowMs: BootMs): number {
  if (handover !== null && (handover.step === "probing" || awaitsControlPlane(s, handover))) {
    return 0;
  }
  return routineReadMs(s, nowMs);
}

/**
 * A handover depends on whether either node reaches the witness, so a node polls faster once its
 * peer cannot. A recovering witness records no watermarks from a read, so it is polled too.
 */
function routineReadMs(s: NodeState, nowMs: BootMs): number {
  const isRecovering = s.witness.record?.known?.isRecovering === true;
  return isRecovering || peerLacksWitness(s, nowMs) ? WAITING_READ_MS : idleReadMs(s);
}

/** The tie-breaker's delay begins only with a failed request. */
function idleReadMs({ config, witness }: NodeState): number {
  const { witnessCheckMs, tieBreakerAfterMs = IDLE_READ_MS_MAX } = config.timers;
  return Math.max(witnessCheckMs, Math.min(witness.idleReadMs ?? 0, tieBreakerAfterMs));
}

function readIntent(s: NodeState, nowMs: BootMs, everyMs: number): WitnessIntent | null {
  if (isWatermarkReportDue(s, nowMs)) return { kind: "read" };
  const last = s.witness.lastAnswerMs;
  const isDue = last === null || nowMs - last >= everyMs || s.witness.record === null;
  return isDue || s.witness.pending?.request.kind === "read" ? { kind: "read" } : null;
}

/** Reports the durable state to a witness that has lost its store, and again after each change. */
function recoveryIntent(s: NodeState): WitnessIntent | null {
  const view = s.witness.record;
  if (view === null || s.durable.nodeId === "") return null;
  const hasLostRecord = view.known === null && s.durable.epoch > 0;
  if (!hasLostRecord && view.known?.isRecovering !== true) return null;
  const disk = stateReport(s.durable);
  return s.witness.reported === JSON.stringify(disk) ? null : { kind: "report", disk };
}

/** Voids a promotion request that was left open, for example by an agent restart. */
function withdrawIntent(s: NodeState, nowMs: BootMs): WitnessIntent | null {
  if (mayHoldLostPromotion(s, nowMs)) return null;
  return s.durable.asked > s.durable.epoch && s.durable.epoch > 0 ? { kind: "withdraw" } : null;
}

/** The last primary gets no lease from its peer, so it asks the witness to confirm its epoch. */
function resumeIntent(s: NodeState, nowMs: BootMs): WitnessIntent | null {
  if (s.role.kind !== "waiting" || nowMs < s.role.retryAtMs) return null;
  if (promotionIntent(s, nowMs).kind !== "resume") return null;
  if (isLeaseFresh(s, s.durable.epoch, nowMs)) return null;
  const { detectAfterMs } = s.config.timers;
  const waitMs = livePeers(s, nowMs).length === 0 ? detectAfterMs : detectAfterMs * 2;
  if (nowMs - s.role.sinceMs < waitMs) return null;
  return { kind: "grant", epoch: s.durable.epoch, inSync: [s.config.self] };
}

function candidateIntent(s: NodeState): WitnessIntent | null {
  if (s.role.kind !== "candidate" || s.role.step !== "requesting") return null;
  const purpose = s.role.purpose;
  const toEpoch = s.durable.asked;
  switch (purpose.kind) {
    case "promote": {
      const { release, isLastResort } = purpose;
      return { kind: "promote", fromEpoch: s.durable.epoch, toEpoch, release, isLastResort };
    }
    case "first": {
      const { because } = purpose;
      return { kind: "firstPrimary", toEpoch, historyId: s.newHistoryId, because };
    }
    case "force": {
      const { historyId, by, reason } = purpose;
      return { kind: "force", toEpoch, historyId, by, reason };
    }
  }
}

function primaryIntent(s: NodeState, role: LeadingRole, nowMs: BootMs): WitnessIntent | null {
  const { epoch } = role;
  if (s.durable.forced !== null) {
    const { historyId, by, reason } = s.durable.forced;
    const toEpoch = Math.max(s.durable.forced.epoch, s.durable.asked);
    return { kind: "force", toEpoch, historyId, by, reason, isServing: true };
  }
  if (hasOpenVote(s.durable)) {
    // This node can no longer act in this epoch. It needs a higher one, or a pair decision.
    if (s.durable.asked <= epoch) return null;
    const toEpoch = s.durable.asked;
    const plain = { release: null, isLastResort: false };
    return { kind: "promote", fromEpoch: epoch, toEpoch, ...plain };
  }
  const growing = s.config.peers.filter((id) => canGrow(s, role, id, nowMs));
  if (growing.length > 0) return { kind: "grow", epoch, inSync: grownBy(s, growing) };
  const inSync = setToRequest(s, role, nowMs);
  return inSync === null ? adoptIntent(s) : { kind: "grant", epoch, inSync };
}

/** Sorted, so that equal intents have equal JSON. */
const grownBy = (s: NodeState, ids: readonly NodeId[]): readonly NodeId[] =>
  [...new Set([s.config.self, ...(recordedSet(s) ?? s.durable.inSync), ...ids])].sort();

/**
 * This primary crashed while its peer was joining. The peer has every acknowledged write, and the
 * witness must record that before any node is promoted.
 */
function lateGrowIntent(s: NodeState, nowMs: BootMs): WitnessIntent | null {
  const { joining, primary, isUnclean, epoch } = s.durable;
  const state = joining === null ? null : livePeer(s, joining, nowMs);
  const hasCrashedAsPrimary = primary === s.config.self && isUnclean;
  if (!hasCrashedAsPrimary || hasOpenVote(s.durable) || s.durable.released !== null) return null;
  if (joining === null || state === null || state.outdated || state.isUnclean) return null;
  return { kind: "grow", epoch, inSync: grownBy(s, [joining]) };
}

/** The witness has not yet recorded the pair's decision. */
function adoptIntent(s: NodeState): WitnessIntent | null {
  const known = s.witness.record?.known ?? null;
  const isBehind = known !== null && known.epoch < (s.durable.pairDecision?.terms.epoch ?? 0);
  return isBehind ? { kind: "adopt" } : null;
}

/**
 * The peer has confirmed a complete copy since `joining` was persisted. Or it was required all
 * along, but the witness recorded a smaller set during a brief loss of contact.
 */
function canGrow(s: NodeState, role: LeadingRole, id: NodeId, nowMs: BootMs): boolean {
  const peer = livePeer(s, id, nowMs);
  const { isAttached, voteRequest } = secondaryOf(role, id);
  if (!isAttached || peer === null || voteRequest !== null) return false;
  if (!isPeerLeaseFresh(s, id, role.epoch, nowMs) || s.unconfirmedSinceMs !== null) return false;
  const isMissingFromRecord =
    s.durable.inSync.includes(id) && recordedSet(s)?.includes(id) === false;
  if (s.durable.joining !== id && !isMissingFromRecord) return false;
  return peer.epoch === role.epoch && !peer.outdated && peer.isAttached;
}

/**
 * The in-sync set for a `grant` request: a smaller set, or the same one if only the witness's lease
 * is needed. Null if no request is needed.
 */
function setToRequest(s: NodeState, role: LeadingRole, nowMs: BootMs): readonly NodeId[] | null {
  const { self, peers } = s.config;
  const recorded = recordedSet(s);
  const lost = peers.filter((id) => isLost(s, role, id, nowMs));
  // Adopting a pair decision must not list a peer that has left since, not even for a moment.
  const listed = adoptIntent(s) === null ? recorded : s.durable.pairDecision?.terms.inSync;
  const hasLeft = (id: NodeId) => hasStandingVote(s, id, role.epoch) && listed?.includes(id);
  const needsLease = needsWitnessLease(s, role, nowMs);
  if (lost.length === 0 && !peers.some(hasLeft) && !needsLease) return null;
  // The successor has every write, and none has been acknowledged since: it must stay promotable.
  const isSuccessor = (id: NodeId) => role.handover?.step === "signing" && role.handover.to === id;
  const stays = (id: NodeId) =>
    isRequired(s, id) &&
    !lost.includes(id) &&
    (recorded?.includes(id) ?? true) &&
    (!needsLease || isPeerLeaseFresh(s, id, role.epoch, nowMs) || isSuccessor(id));
  return [self, ...peers.filter(stays)].sort();
}

/** A required peer is detached, and its standing vote cannot be expected soon. */
function isLost(s: NodeState, role: LeadingRole, id: NodeId, nowMs: BootMs): boolean {
  if (hasStandingVote(s, id, role.epoch) || !mustShrink(s, role, id)) return false;
  const { voteRequest } = secondaryOf(role, id);
  const isUnreached = connectedPeer(s, id, nowMs) === null;
  const waitedMs = voteRequest === null ? 0 : nowMs - voteRequest.sinceMs;
  const isVoteOverdue = waitedMs >= 2 * s.config.timers.voteRetryMs;
  const isUnanswerable = voteRequest === null && role.fencedSinceMs !== null;
  return isUnreached || isVoteOverdue || isUnanswerable;
}

/**
 * The peer's lease is running out, so the witness's lease must replace it. A primary renews it even
 * while it holds the witness's standing vote, because a live lease makes the witness refuse a force.
 */
function needsWitnessLease(s: NodeState, role: LeadingRole, nowMs: BootMs): boolean {
  // A primary that runs alone by its outdated peer's vote must not depend on that peer.
  if (requiredPeers(s, role).length === 0 && !holdsWitnessVote(s, role.epoch)) return true;
  // A lender does not know that it is outdated, and advises a force.
  const isOnLoan = s.durable.standingVotes.some(({ isLent }) => isLent);
  if (hasStandingVote(s, s.config.peers[0], role.epoch) && !isOnLoan) return false;
  if (isLeaseFresh(s, role.epoch, nowMs)) return false;
  const until = s.witness.leaseUntilMs;
  const witnessLeaseMs = s.witness.leaseMs ?? s.config.timers.witnessLeaseMs;
  const isRenewalDue = until === null || until - nowMs < witnessLeaseMs * HOLDER_SHARE * (2 / 3);
  return isRenewalDue || s.unconfirmedSinceMs !== null;
}
