import type { BootMs, Epoch, NodeId } from "../../shared/ids.ts";
import { hasOpenVote } from "../durable-state.ts";
import { pairTermsText, releaseText } from "../pair.ts";
import type { PeerState } from "../peer-state.ts";
import type { TargetState } from "../types.ts";
import { isDiverged } from "./diverged-copy.ts";
import { explain } from "./explain.ts";
import { hasAnyStandingVote, isRequired, primaryPeer, requiredPeers } from "./facts.ts";
import { mayRelease } from "./handover.ts";
import { peerStateOf } from "./peer-state-of.ts";
import { promotionIntent } from "./promotion-intent.ts";
import { type LeadingRole, type NodeState, secondaryOf } from "./state.ts";

/** The state that the agent must maintain. Effects are the changes to it (effects.ts). */
export type Outputs = {
  readonly isFenced: boolean;
  readonly kill: string | null;
  /** This node grants leases to the primary of this epoch. */
  readonly grantingEpoch: Epoch | null;
  /** This node requests the peer's lease for this epoch. */
  readonly requestedLeaseEpoch: Epoch | null;
  readonly witnessLeaseUntilMs: BootMs | null;
  readonly isStandingVoteHeld: boolean;
  readonly data: DataOutput;
  /** The data plane may hold operations that it accepted as primary, until it follows or closes. */
  readonly isPlanePrimary: boolean;
  readonly isDraining: boolean;
  /** The resync that should be running for each peer. */
  readonly resyncs: Readonly<
    Record<NodeId, { readonly epoch: Epoch; readonly attempt: number; readonly setAside: boolean }>
  >;
  readonly flush: { readonly peer: NodeId; readonly epoch: Epoch } | null;
  readonly isClosing: boolean;
  readonly sign: string | null;
  readonly target: {
    readonly state: TargetState;
    readonly isReady: boolean;
    readonly reason: string;
  } | null;
  readonly peerStates: Readonly<Record<NodeId, PeerState>>;
};

export type DataOutput =
  | { readonly kind: "refuse"; readonly below: Epoch }
  | { readonly kind: "follow"; readonly epoch: Epoch }
  | { readonly kind: "serve"; readonly epoch: Epoch; readonly ackBy: readonly NodeId[] };

export function outputsOf(s: NodeState, nowMs: BootMs): Outputs {
  const { role } = s;
  const [peer] = s.config.peers;
  const isLeading = role.kind === "leading";
  const data = dataOf(s);
  const isClosing = role.kind === "stopping" && role.step === "closing";
  const hasPlane = s.outputs === null ? s.surviving !== null : s.outputs.isPlanePrimary;
  const wasPrimary = hasPlane && data.kind !== "follow";
  const hasEnded = isClosing || role.kind === "steppingDown";
  return {
    isFenced: isFenced(s, wasPrimary && !isClosing),
    kill: role.kind === "steppingDown" ? role.because : null,
    grantingEpoch: grantingEpochOf(s),
    requestedLeaseEpoch: isLeading || wantsToResume(s, nowMs) ? s.durable.epoch : null,
    witnessLeaseUntilMs: s.durable.joining === null ? s.witness.leaseUntilMs : null,
    isStandingVoteHeld: isLeading && hasAnyStandingVote(s, role.epoch),
    data,
    isPlanePrimary: data.kind === "serve" || (wasPrimary && !hasEnded),
    isDraining: isDraining(s),
    resyncs: isLeading ? resyncsOf(role, peer) : {},
    flush: isLeading ? flushOf(role, peer) : null,
    isClosing,
    sign: signOf(s, nowMs),
    target: targetOf(s, nowMs),
    peerStates: { [peer]: peerStateOf(s, peer, nowMs) },
  };
}

function resyncsOf(role: LeadingRole, peer: NodeId): Outputs["resyncs"] {
  const { resync } = secondaryOf(role, peer);
  return resync === null ? {} : { [peer]: { epoch: role.epoch, ...resync } };
}

const flushOf = ({ epoch, handover }: LeadingRole, peer: NodeId): Outputs["flush"] =>
  handover?.step === "flushing" ? { peer, epoch } : null;

/**
 * A data plane that has served stays fenced until it regains quorum, follows or is closed. The
 * operations that it held when its epoch ended must never be answered.
 */
function isFenced(s: NodeState, wasPrimary: boolean): boolean {
  if (s.role.kind === "leading" && s.role.hasServed) {
    // A write acknowledged after the flush would be durable on neither node.
    const step = s.role.handover?.step;
    const isFinal = step === "flushing" || step === "signing" || step === "excluding";
    return s.role.fencedSinceMs !== null || isFinal;
  }
  return wasPrimary || s.role.kind === "steppingDown" || s.role.kind === "broken";
}

/** A candidate stops receiving with its request. A new primary applies everything, then serves. */
function isDraining(s: NodeState): boolean {
  if (s.role.kind === "candidate") return s.role.step === "requesting";
  return s.role.kind === "leading" && !s.role.hasServed;
}

/**
 * A node grants leases to the primary of its saved epoch, even while it is stopped. It grants
 * none while it has an open request or vote for another epoch.
 */
function grantingEpochOf(s: NodeState): Epoch | null {
  if (s.durable.hasForgotten) return null;
  if (s.durable.epoch === 0 || primaryPeer(s) === null || hasOpenVote(s.durable)) return null;
  if (s.role.kind === "candidate" || s.role.kind === "broken") return null;
  return s.durable.epoch;
}

const wantsToResume = (s: NodeState, nowMs: BootMs): boolean =>
  s.role.kind === "waiting" && promotionIntent(s, nowMs).kind === "resume";

function dataOf(s: NodeState): DataOutput {
  const { role, durable } = s;
  if (role.kind === "leading" && role.hasServed) {
    return { kind: "serve", epoch: role.epoch, ackBy: requiredPeers(s, role) };
  }
  if (role.kind === "following") return { kind: "follow", epoch: role.epoch };
  // A leaving secondary keeps receiving until the primary no longer requires it.
  const isLeaving = role.kind === "stopping" && role.step === "leaving" && !isDiverged(s);
  const mayMount = s.copy === null || s.outputs?.data.kind === "follow";
  if (isLeaving && mayMount && primaryPeer(s) !== null && !hasOpenVote(durable)) {
    return { kind: "follow", epoch: durable.epoch };
  }
  // A pair vote binds permanently. A request to the witness can be refused, so it does not raise
  // this floor: the receiver is drained instead while the request is open.
  return { kind: "refuse", below: Math.max(durable.epoch, durable.pairVote?.terms.epoch ?? 0) };
}

function signOf(s: NodeState, nowMs: BootMs): string | null {
  if (s.pairing !== null) return pairTermsText(s.pairing);
  if (s.role.kind !== "leading" || s.role.handover?.step !== "signing") return null;
  const { to } = s.role.handover;
  const { moduleId, self } = s.config;
  return to === null || !mayRelease(s, s.role.handover, nowMs)
    ? null
    : releaseText({ moduleId, epoch: s.role.epoch, from: self, to });
}

function targetOf(s: NodeState, nowMs: BootMs): Outputs["target"] {
  const { role } = s;
  const reason = explain(s, nowMs);
  switch (role.kind) {
    case "stopped":
      return { state: "STOP", isReady: false, reason };
    case "following": {
      const { outdated, isUnclean, isStartWanted } = s.durable;
      const isReady = s.attachedEpoch === role.epoch && !outdated && !isUnclean && isStartWanted;
      return { state: "SECOND", isReady, reason };
    }
    case "leading":
      return leadingTarget(s, role, reason);
    case "stopping":
      if (role.step === "leaving" && s.outputs?.target?.state === "SECOND") {
        return { state: "SECOND", isReady: false, reason };
      }
      return { state: role.goal === "stop" ? "STOP" : "WAIT", isReady: false, reason };
    default: {
      // A restarted agent adopts the running application, and does not stop it while this node may
      // still resume its role.
      const mayAdopt = s.isServiceUp && (s.outputs === null || s.outputs.target === null);
      const hasJustStarted = nowMs - s.startedMs < s.config.timers.giveUpAfterMs;
      if (role.kind === "waiting" && mayAdopt && hasJustStarted && s.durable.isStartWanted)
        return null;
      return { state: "WAIT", isReady: false, reason };
    }
  }
}

function leadingTarget(s: NodeState, role: LeadingRole, reason: string): Outputs["target"] {
  if (role.handover !== null && role.handover.step !== "probing") {
    const state = role.handover.goal === "stop" ? "STOP" : "WAIT";
    return { state, isReady: false, reason };
  }
  if (!role.hasServed) {
    const outputs = s.outputs?.target ?? null;
    return outputs === null && s.isServiceUp ? null : { state: "WAIT", isReady: false, reason };
  }
  if (s.blocker !== null) return { state: "WAIT", isReady: false, reason };
  const isInSync = (id: NodeId) => isRequired(s, id) && secondaryOf(role, id).isAttached;
  const isPaired = s.config.peers.some(isInSync);
  const isReady = role.fencedSinceMs === null;
  return { state: isPaired ? "PRIM" : "ALONE", isReady, reason };
}
