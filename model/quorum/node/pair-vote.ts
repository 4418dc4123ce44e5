import type { BootMs, Epoch, NodeId } from "../../shared/ids.ts";
import { err, ok, type Result } from "../../shared/result.ts";
import { hasOpenVote, highestVotedEpoch } from "../durable-state.ts";
import { areSameTerms, type PairDecision, type PairTerms, pairTermsText } from "../pair.ts";
import { hasLentVote, highestVotedEpochOf, type PeerState } from "../peer-state.ts";
import { copyObstacle, effectiveState, isCopyInvalid } from "./copy.ts";
import { preserveCopy } from "./diverged-copy.ts";
import {
  canHandOverAsPair,
  connectedPeer,
  isAvailable,
  isPeerLeaseFresh,
  isWitnessUnreachable,
  primaryToFollow,
  viewOf,
} from "./facts.ts";
import { isInMaintenance } from "./maintenance.ts";
import { peerStateOf } from "./peer-state-of.ts";
import { becomePrimary } from "./promote.ts";
import {
  type NodeState,
  patch,
  patchDurable,
  report,
  secondaryOf,
  toWaiting,
  withRole,
} from "./state.ts";

/**
 * An election without the witness: the two nodes together are a majority. Both compute the same
 * terms from their published states. The node with the lower name proposes them by a durable,
 * signed vote, and the other completes the decision by signing the same terms. A voter never acts
 * in a lower epoch again, so no older primary can serve beside a decision that only one node knows
 * of.
 */
export function stepPairing(s: NodeState, nowMs: BootMs): NodeState {
  if (s.durable.hasForgotten) return s;
  const concluded = learnDecision(s, nowMs);
  if (concluded !== s) return concluded;
  const { self, peers } = s.config;
  const peer = connectedPeer(s, peers[0], nowMs);
  if (peer === null || !canPair(s, peer, nowMs)) return clearPairing(s);
  const own = effectiveState(peerStateOf(s, peers[0], nowMs));
  const chosen = chooseTerms(own, peer);
  if (!chosen.ok) return clearPairing(s);
  const terms = self < peers[0] ? propose(s, peer, chosen.value) : accept(s, peer, chosen.value);
  if (terms === null) return clearPairing(s);
  return s.pairing !== null && areSameTerms(s.pairing, terms) ? s : patch(s, { pairing: terms });
}

const clearPairing = (s: NodeState): NodeState =>
  s.pairing === null ? s : patch(s, { pairing: null });

function canPair(s: NodeState, peer: PeerState, nowMs: BootMs): boolean {
  if (!isWitnessLost(s, peer, nowMs)) return false;
  // A leaving primary votes for its successor. It is not available, so it cannot be chosen itself.
  const isHandingOver =
    (s.role.kind === "released" || isLeavingTo(s, peer)) && canHandOverAsPair(s);
  if ((s.blocker !== null || !s.durable.isStartWanted) && !isHandingOver) return false;
  // An invalid copy counts as outdated, so its node can vote without being chosen.
  if (!isCopyInvalid(s) && copyObstacle(s, nowMs) !== null) return false;
  if (isInMaintenance(s) && !isHandover(s, peer)) return false;
  if (peer.role !== "waiting" && peer.role !== "fenced") return false;
  // A primary that this node can follow needs no new epoch, especially one that was just elected.
  if (primaryToFollow(s, nowMs) !== null) return false;
  switch (s.role.kind) {
    case "waiting":
    case "candidate":
    case "released":
      return true;
    case "stopping":
      return isHandingOver;
    case "leading": {
      // A fenced primary needs no new epoch if the peer grants it leases again.
      const { nodeId } = peer;
      const hasPeerLease =
        isPeerLeaseFresh(s, nodeId, s.role.epoch, nowMs) && !hasOpenVote(s.durable);
      const fencedForMs = nowMs - (s.role.fencedSinceMs ?? nowMs);
      const isStuck = fencedForMs >= s.config.timers.witnessAwayAfterMs && !hasPeerLease;
      const { isAttached } = secondaryOf(s.role, nodeId);
      return isStuck && s.role.handover === null && !isAttached;
    }
    default:
      return false;
  }
}

/** The elected peer has requested a higher epoch meanwhile, and needs this node's vote again. */
const isLeavingTo = ({ role, durable }: NodeState, peer: PeerState): boolean =>
  role.kind === "stopping" &&
  role.step === "leaving" &&
  durable.primary === peer.nodeId &&
  highestVotedEpochOf(peer) > durable.epoch;

/**
 * Neither node reaches the witness, or one has not for `bootWait`. In the second case the node with
 * priority may be unable to request promotion, while the other one, which could, must not because
 * it lacks writes.
 */
function isWitnessLost(s: NodeState, peer: PeerState, nowMs: BootMs): boolean {
  const isUnreachable = isWitnessUnreachable(s, nowMs);
  if (isUnreachable && peer.witnessIsAway) return true;
  // A primary that leaves cannot take its role back, so only its successor's view counts.
  if (s.role.kind === "released" && s.role.goal !== "follow") return peer.witnessIsAway;
  if (isUnreachable && peer.isLeaving && peer.release !== null) return true;
  if (s.role.kind !== "waiting" && s.role.kind !== "candidate") return false;
  const hasWaited = nowMs - s.role.sinceMs >= s.config.timers.bootWaitMs;
  return hasWaited && (isUnreachable || peer.witnessIsAway);
}

/** A switchover is in progress. As an operator's command, it completes in maintenance too. */
const isHandover = (s: NodeState, peer: PeerState): boolean =>
  s.durable.released !== null || peer.release !== null;

/**
 * Run by the node with the lower name. Returns null to keep the current proposal while it matches
 * both states and can still be accepted, which needs an epoch above all requests (see `accept`).
 */
function propose(s: NodeState, peer: PeerState, chosen: Chosen): PairTerms | null {
  const ownProposal = s.durable.pairVote?.terms ?? null;
  const bound = Math.max(highestVotedEpoch(s.durable), highestVotedEpochOf(peer) + 1);
  if (ownProposal !== null && ownProposal.epoch >= bound) {
    if (areSameTerms(ownProposal, withEpoch(chosen, ownProposal.epoch))) return null;
  }
  return withEpoch(chosen, 1 + Math.max(highestVotedEpoch(s.durable), highestVotedEpochOf(peer)));
}

/** Run by the node with the higher name: accepts a proposal that equals its own terms. */
function accept(s: NodeState, peer: PeerState, chosen: Chosen): PairTerms | null {
  const offered = peer.pairVote?.terms ?? null;
  if (offered === null || offered.epoch <= highestVotedEpoch(s.durable)) return null;
  // The proposer has since requested a higher epoch, so it would never act in this one.
  if (offered.epoch < highestVotedEpochOf(peer)) return null;
  return areSameTerms(offered, withEpoch(chosen, offered.epoch)) ? offered : null;
}

type Chosen = Omit<PairTerms, "epoch">;
const withEpoch = (chosen: Chosen, epoch: Epoch): PairTerms => ({ ...chosen, epoch });

/** Handles the signature. The vote is cast only if the terms have not changed meanwhile. */
export function termsSigned(
  s: NodeState,
  text: string,
  signature: string,
  nowMs: BootMs,
): NodeState {
  const terms = s.pairing;
  if (terms === null || pairTermsText(terms) !== text) return s;
  const rechecked = stepPairing(s, nowMs);
  if (rechecked.pairing === null || !areSameTerms(rechecked.pairing, terms)) return rechecked;
  const vote = { terms, signature };
  const voted = patchDurable(patch(rechecked, { pairing: null, attachedEpoch: null }), {
    pairVote: vote,
  });
  const { self, peers } = s.config;
  const offered = viewOf(s, peers[0]).state?.pairVote ?? null;
  if (self < peers[0] || offered === null) return voted;
  const signatures = [
    { nodeId: peers[0], signature: offered.signature },
    { nodeId: self, signature },
  ];
  return applyDecision(voted, { terms, signatures }, nowMs);
}

/** The proposer learns that the peer has accepted its proposal. */
function learnDecision(s: NodeState, nowMs: BootMs): NodeState {
  const decision = viewOf(s, s.config.peers[0]).state?.pairDecision ?? null;
  const own = s.durable.pairVote;
  if (decision === null || own === null || decision.terms.epoch < highestVotedEpoch(s.durable))
    return s;
  return areSameTerms(decision.terms, own.terms) ? applyDecision(s, decision, nowMs) : s;
}

function applyDecision(s: NodeState, decision: PairDecision, nowMs: BootMs): NodeState {
  const { epoch, primary, inSync, historyId } = decision.terms;
  const reported = report(
    s,
    "event",
    `elected without the witness: ${primary} is primary of epoch ${epoch}`,
  );
  if (primary === s.config.self) return leadByPair(reported, decision, nowMs);
  const marked = historyId === s.durable.historyId ? reported : preserveCopy(reported, historyId);
  const following = patchDurable(patch(marked, { voteGiven: null, pairing: null }), {
    epoch,
    historyId,
    primary,
    inSync,
    outdated: !inSync.includes(s.config.self),
    asked: 0,
    pairVote: null,
    pairDecision: decision,
    joining: null,
    released: null,
    standingVotes: [],
    forced: null,
    previousPrimary: s.durable.primary,
  });
  if (s.role.kind === "leading" && s.role.hasServed) {
    return withRole(following, { kind: "steppingDown", because: "the peer was elected primary" });
  }
  return toWaiting(following, nowMs);
}

function leadByPair(s: NodeState, decision: PairDecision, nowMs: BootMs): NodeState {
  const { epoch, inSync, historyId } = decision.terms;
  const led = becomePrimary(s, { epoch, inSync, historyId }, nowMs);
  return patchDurable(led, { pairDecision: decision });
}

/**
 * Deterministic, so both nodes get the same terms from the same two states. The highest epoch
 * counts, with the in-sync set that its primary saved, because only the primary changes the set.
 * Within the set, a clean node is preferred, then the target of a release or else the last primary.
 */
export function chooseTerms(x: PeerState, y: PeerState): Result<Chosen, string> {
  const nodes = x.nodeId < y.nodeId ? [x, y] : [y, x];
  const topEpoch = Math.max(x.epoch, y.epoch);
  const atTop = nodes.filter((n) => n.epoch === topEpoch);
  const first = atTop[0];
  if (topEpoch === 0 || first === undefined || first.primary === null || first.historyId === null) {
    return err("no node has been primary: an operator must name the good copy");
  }
  if (atTop.some((n) => n.historyId !== first.historyId || n.primary !== first.primary)) {
    return err("the copies have diverged: choose one with force-primary");
  }
  const lastPrimary = nodes.find((n) => n.nodeId === first.primary);
  const set = lastPrimary === undefined ? [] : inSyncSetOf(lastPrimary, nodes, topEpoch);
  const eligible = nodes.filter((n) => set.includes(n.nodeId) && !n.outdated);
  if (eligible.some(hasLentVote)) return err("the last primary has not returned a lent vote");
  const clean = eligible.filter((n) => !n.isUnclean);
  const candidates = clean.length > 0 ? clean : eligible;
  const successor =
    lastPrimary?.release?.epoch === topEpoch ? lastPrimary.release.to : first.primary;
  const available = candidates.filter((n) => isAvailable(n));
  const primary = (available.find((n) => n.nodeId === successor) ?? available[0])?.nodeId;
  if (primary === undefined) return err("no available node is known to be in sync");
  const inSync = candidates.map((n) => n.nodeId);
  return ok({ moduleId: x.moduleId, primary, inSync, historyId: first.historyId });
}

/** The nodes that certainly hold every acknowledged write. */
function inSyncSetOf(
  lastPrimary: PeerState,
  nodes: readonly PeerState[],
  topEpoch: Epoch,
): readonly NodeId[] {
  if (lastPrimary.epoch < topEpoch) {
    // Either the primary requested this epoch and never learned of the grant, so it has not acted
    // in it, or its state was lost and the set is unknown.
    return lastPrimary.asked >= topEpoch ? [lastPrimary.nodeId] : [];
  }
  const isBehind = (id: NodeId) => nodes.some((n) => n.nodeId === id && n.epoch < topEpoch);
  // A joining node counts even if the witness has not recorded it: it was complete when `joining`
  // was persisted, and every write since has needed it.
  const complete = [
    ...lastPrimary.inSync,
    ...(lastPrimary.joining === null ? [] : [lastPrimary.joining]),
  ];
  return complete.filter((id) => id === lastPrimary.nodeId || !isBehind(id));
}
