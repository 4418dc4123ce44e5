import type { BootMs, Epoch, NodeId } from "../../shared/ids.ts";
import { type Forced, highestVotedEpoch } from "../durable-state.ts";
import { copyOfPrimary } from "./copy.ts";
import { isDiverged, noteChoice, noteUnheardPeer } from "./diverged-copy.ts";
import {
  connectedPeers,
  isByHandover,
  isWitnessUnreachable,
  livePeers,
  pairFloor,
  recordedSet,
  viewOf,
  witnessFloor,
} from "./facts.ts";
import { endJointCommand } from "./module-stop.ts";
import { promotionIntent } from "./promotion-intent.ts";
import {
  type LeadingRole,
  type NodeState,
  type Purpose,
  patch,
  patchDurable,
  report,
  type Secondary,
  toWaiting,
  withRole,
} from "./state.ts";

/**
 * Promotion has four steps: stop granting leases, wait for the last one to expire, persist the
 * request, send it. The persisted request is this node's own vote. The witness may grant it, so
 * until the answer arrives the node grants no lease and acknowledges nothing in the old epoch.
 */
export function becomeCandidate(s: NodeState, purpose: Purpose, nowMs: BootMs): NodeState {
  // Keeps the start of the wait. Restarting it would cancel an intent that came from its timeout.
  const sinceMs = s.role.kind === "waiting" ? s.role.sinceMs : nowMs;
  return withRole(s, { kind: "candidate", purpose, step: "closing", sinceMs });
}

export function stepCandidate(s: NodeState, nowMs: BootMs): NodeState {
  if (s.role.kind !== "candidate") return s;
  const { purpose, step } = s.role;
  // The request stays on disk, as after a crash, and is withdrawn once the witness answers.
  if (!s.durable.isStartWanted && isWitnessUnreachable(s, nowMs)) return toWaiting(s, nowMs);
  if (step === "requesting") return stepRequesting(s, purpose, nowMs);
  if (!isStillWanted(s, purpose, nowMs)) return toWaiting(s, nowMs);
  if (!mayRequestNow(s, purpose, nowMs)) return s;
  const toEpoch =
    highestVotedEpoch(s.durable) > s.durable.epoch &&
    s.durable.asked === highestVotedEpoch(s.durable)
      ? s.durable.asked
      : highestVotedEpoch(s.durable) + 1;
  const floor = Math.max(pairFloor(s, nowMs), witnessFloor(s), skippedEpochFloor(s, purpose));
  const above = Math.max(raiseForForce(s, toEpoch), floor + 1);
  const requesting = patchDurable(patch(s, { attachedEpoch: null }), { asked: above });
  return withRole(requesting, { ...s.role, step: "requesting", sinceMs: nowMs });
}

/** More epochs than a pair begins during one outage of the control plane. */
const UNRECORDED_EPOCHS_MAX = 99;

/**
 * A node that has not heard its peer since it booted may be a snapshot that lacks later pair
 * decisions. It skips their epochs, so that the returning peer cannot undo what it has served since.
 */
function skippedEpochFloor(s: NodeState, purpose: Purpose): Epoch {
  const hasBooted = s.watermarks !== undefined && (!s.isSameBoot || s.durable.isUnclean);
  const isAlone = viewOf(s, s.config.peers[0]).state === null && recordedSet(s) !== null;
  const mayHaveForgotten = purpose.kind === "promote" && hasBooted && isAlone;
  return mayHaveForgotten ? s.durable.epoch + UNRECORDED_EPOCHS_MAX : 0;
}

/** Exceeds the epochs that a primary can begin without its peer, including those skipped above. */
const LOST_EPOCHS_MAX = 1000;

/**
 * A witness that has lost its store does not know the peer's epoch until the peer reports. A force
 * must exceed it anyway: a higher epoch would keep its standing vote, and depose the forced primary.
 */
export function skipLostEpochs(s: NodeState): NodeState {
  if (s.watermarks === undefined || s.witness.record === null || s.durable.epoch === 0) return s;
  const { known } = s.witness.record;
  const hasPeerReported = known?.reports.some(({ nodeId }) => nodeId !== s.config.self);
  if (known?.isRecovering === false || hasPeerReported) return s;
  const toEpoch = Math.max(s.durable.epoch, known?.epoch ?? 0) + LOST_EPOCHS_MAX;
  return s.durable.asked >= toEpoch ? s : patchDurable(s, { asked: toEpoch });
}

/** A forced epoch must exceed every epoch that this node knows of. */
function raiseForForce(s: NodeState, toEpoch: Epoch): Epoch {
  if (s.role.kind !== "candidate" || s.role.purpose.kind !== "force") return toEpoch;
  const recorded = s.witness.record?.known?.epoch ?? 0;
  const peers = s.config.peers.flatMap((id) => viewOf(s, id).state ?? []);
  const known = peers.map((peer) => Math.max(peer.epoch, peer.asked));
  return Math.max(toEpoch, recorded + 1, ...known.map((epoch) => epoch + 1));
}

/** The force of a diverged copy waits for no lease: its next heartbeat deposes the peer. */
const deposesPeer = (s: NodeState, nowMs: BootMs): boolean =>
  isDiverged(s) && connectedPeers(s, nowMs).length > 0;

function isStillWanted(s: NodeState, purpose: Purpose, nowMs: BootMs): boolean {
  if (purpose.kind !== "force") return promotionIntent(s, nowMs).kind === "lead";
  const hasLivePrimary = livePeers(s, nowMs).some((peer) => peer.role === "leading");
  return (
    (!hasLivePrimary || deposesPeer(s, nowMs)) &&
    s.durable.isStartWanted &&
    s.copy?.kind !== "unusable"
  );
}

function mayRequestNow(s: NodeState, purpose: Purpose, nowMs: BootMs): boolean {
  if (s.copy?.kind === "checking") return false;
  // The primary has signed a release, so its lease need not expire first.
  const isReleased = purpose.kind === "promote" && purpose.release !== null;
  // A request would supersede this node's own proposal, which the peer is about to accept.
  if (isReleased && s.durable.pairVote !== null && isWitnessUnreachable(s, nowMs)) return false;
  if (isReleased) return s.outputs?.grantingEpoch === null && s.grantedLeases.closesPending === 0;
  return haveGrantedLeasesExpired(s, nowMs);
}

/** Includes the leases that an earlier run of the agent granted. */
function haveGrantedLeasesExpired(s: NodeState, nowMs: BootMs): boolean {
  if (s.outputs?.grantingEpoch !== null || s.grantedLeases.closesPending > 0) return false;
  const lastEnds = s.grantedLeases.lastEndsMs;
  const { handicapMs } = s.config.timers;
  if (lastEnds !== null && nowMs < lastEnds + handicapMs) return false;
  return nowMs >= s.promotableAtMs;
}

function stepRequesting(s: NodeState, purpose: Purpose, nowMs: BootMs): NodeState {
  if (purpose.kind === "promote") return s;
  // A recovering witness may hear of epochs only after this node has chosen its own.
  const reports = s.witness.record?.known?.reports ?? [];
  const begun = Math.max(0, ...reports.map(({ disk }) => disk.epoch));
  if (purpose.kind === "force" && s.durable.asked <= begun)
    return patchDurable(s, { asked: begun + 1 });
  if (purpose.kind !== "force") return s;
  const isVouchedFor = purpose.withoutWitness && isWitnessUnreachable(s, nowMs);
  if (!isVouchedFor && !deposesPeer(s, nowMs)) return skipLostEpochs(s);
  const { historyId, by, reason } = purpose;
  const leading = leadByForce(s, { historyId, epoch: s.durable.asked, by, reason }, nowMs);
  const how = isVouchedFor ? "without the witness" : `in place of ${s.config.peers[0]}`;
  return report(leading, "critical", `${by} forced this node to be primary ${how}: ${reason}`);
}

/** The operator is the second voter until the witness records the force. */
export function leadByForce(s: NodeState, forced: Forced, nowMs: BootMs): NodeState {
  const { epoch, historyId } = forced;
  const unleased = patch(s, { witness: { ...s.witness, leaseUntilMs: null } });
  const leading = becomePrimary(unleased, { epoch, historyId, inSync: [s.config.self] }, nowMs);
  return patchDurable(leading, { forced, standingVotes: [{ from: "person", epoch }] });
}

type NewEpoch = {
  readonly epoch: Epoch;
  readonly historyId: string | null;
  readonly inSync: readonly NodeId[];
};

/** The effect order persists the new epoch before this node serves in it. */
export function becomePrimary(s: NodeState, e: NewEpoch, nowMs: BootMs): NodeState {
  const isSameEpoch = s.durable.epoch === e.epoch;
  const isHandedOver = isSameEpoch ? s.durable.previousPrimary === null : isByHandover(s);
  const before = isHandedOver ? null : s.durable.primary;
  const chosen = noteChoice(noteUnheardPeer(endJointCommand(s)), e.historyId, e.epoch);
  const saved = patchDurable(patch(chosen, { copy: copyOfPrimary(s, nowMs) }), {
    epoch: e.epoch,
    historyId: e.historyId,
    copyHistoryId: e.historyId,
    primary: s.config.self,
    inSync: e.inSync,
    outdated: false,
    isUnclean: false,
    mayBeOld: false,
    asked: s.durable.asked > e.epoch ? s.durable.asked : 0,
    pairVote: (s.durable.pairVote?.terms.epoch ?? 0) > e.epoch ? s.durable.pairVote : null,
    joining: isSameEpoch ? s.durable.joining : null,
    standingVotes: isSameEpoch ? s.durable.standingVotes : [],
    released: null,
    pairDecision: isSameEpoch ? s.durable.pairDecision : null,
    forced: isSameEpoch ? s.durable.forced : null,
    previousPrimary: isSameEpoch ? s.durable.previousPrimary : before,
  });
  // A fenced primary that is elected again only thaws, because its application never stopped.
  const hasServed = (s.role.kind === "leading" && s.role.hasServed) || s.surviving !== null;
  const secondary: Secondary = {
    isAttached: false,
    deniedSinceMs: null,
    voteRequest: null,
    resync: null,
    resyncNotBeforeMs: nowMs,
    // A peer that handed the role over does not get it back through `defaultprim`.
    hasTriedReturn: isHandedOver,
  };
  const isStillAttached = (id: NodeId) =>
    s.surviving?.epoch === e.epoch && s.surviving.attached.includes(id);
  const role: LeadingRole = {
    kind: "leading",
    epoch: e.epoch,
    hasServed,
    fencedSinceMs: nowMs,
    secondaries: Object.fromEntries(
      s.config.peers.map((id) => [id, { ...secondary, isAttached: isStillAttached(id) }]),
    ),
    handover: null,
  };
  const leading = withRole(
    patch(saved, { attachedEpoch: null, voteGiven: null, surviving: null }),
    role,
  );
  return report(leading, "event", `this node is primary of epoch ${e.epoch}`);
}
