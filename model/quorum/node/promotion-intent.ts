import type { BootMs } from "../../shared/ids.ts";
import { isInherited } from "../durable-state.ts";
import type { Explanation } from "../explanation.ts";
import { hasLentVote, type PeerState } from "../peer-state.ts";
import { copyChoiceText, copyObstacle, freshStart } from "./copy.ts";
import { isDiverged, resumedForce } from "./diverged-copy.ts";
import {
  diskFailedText,
  isAvailable,
  isListedByWitness,
  isPeerCutFromWitness,
  isRequired,
  isWitnessUnreachable,
  lastPrimary,
  livePeer,
  livePeers,
  openVoteFloor,
  recordedSet,
  seemsLeasedToPeer,
  sinceHeartbeatMs,
  viewOf,
} from "./facts.ts";
import { isInMaintenance } from "./maintenance.ts";
import { yieldsToStartingPrimary, yieldsToStoppedPrimary } from "./module-stop.ts";
import { isKeptFromLeading } from "./resync-source.ts";
import type { NodeState, Purpose } from "./state.ts";
import { mayReturnVote } from "./tie-breaker.ts";
import { isRestored, RESTORED } from "./watermark-facts.ts";

/**
 * Whether a node that is not primary should try to become it. Another voter must still agree, so a
 * mistake here cannot lose a write. These rules affect only progress: the node with the better copy
 * should try first, and some node must try eventually.
 */
export type PromotionIntent =
  | { readonly kind: "lead"; readonly purpose: Purpose; readonly reason: string }
  /** Continue in the epoch of which this node is already primary. */
  | { readonly kind: "resume"; readonly reason: string }
  | (Explanation & { readonly kind: "wait"; readonly cause?: WaitCause });

/** A failover rule, or a choice of the good copy: at the first start, or for an added directory. */
export type WaitCause = "blocked" | "firstCopy" | "addedCopy";

const wait = (reason: string): PromotionIntent => ({ kind: "wait", reason });
const waitOrForce = (reason: string): PromotionIntent => ({
  kind: "wait",
  reason,
  advice: "force",
});

export const promotionIntent = (s: NodeState, nowMs: BootMs): PromotionIntent =>
  restrictInMaintenance(s, unrestrictedIntent(s, nowMs));

export function waitCause(s: NodeState, nowMs: BootMs): WaitCause | undefined {
  if (s.role.kind === "leading" && s.blocker !== null) return "blocked";
  const intent = s.role.kind === "waiting" ? promotionIntent(s, nowMs) : null;
  return intent?.kind === "wait" ? intent.cause : undefined;
}

/** In maintenance, only an operator's command promotes a node. */
function restrictInMaintenance(s: NodeState, intent: PromotionIntent): PromotionIntent {
  if (intent.kind !== "lead" || !isInMaintenance(s)) return intent;
  const { purpose } = intent;
  const isByOperator = purpose.kind !== "promote" || purpose.release !== null;
  // Clients see no change if the last primary continues in a new epoch.
  const isSamePrimary = s.durable.primary === s.config.self && !s.durable.isUnclean;
  return isByOperator || isSamePrimary ? intent : wait(`would have taken over: ${intent.reason}`);
}

function unrestrictedIntent(s: NodeState, nowMs: BootMs): PromotionIntent {
  if (!s.durable.isStartWanted) return wait("stopped by an operator");
  if (isKeptFromLeading(s, nowMs))
    return { kind: "wait", cause: "blocked", reason: `blocked: ${s.blocker}` };
  if (s.fault !== null) return wait(diskFailedText(s.fault));
  const obstacle = copyObstacle(s, nowMs);
  if (obstacle !== null) return { kind: "wait", ...obstacle };
  if (s.durable.epoch === 0) return firstStart(s, nowMs);
  if (s.durable.outdated) {
    const purpose = freshStart(s, nowMs);
    if (purpose !== null) return { kind: "lead", purpose, reason: "named as the good copy" };
    return isDiverged(s) ? asDiverged(s, nowMs) : asOutdated(s, nowMs);
  }
  return s.durable.primary === s.config.self ? asLastPrimary(s, nowMs) : asSecondary(s, nowMs);
}

/** The peer can serve its copy, so no force is advised. Null if it is unreachable or unfit. */
function awaitedPeerText(s: NodeState, nowMs: BootMs): string | null {
  const peer = livePeer(s, lastPrimary(s), nowMs);
  if (peer === null || peer.outdated || peer.fault !== null || peer.primary !== peer.nodeId)
    return null;
  const advice = peer.isStartWanted ? "" : "; start the module there";
  return `this copy may lack acknowledged writes: waiting for ${peer.nodeId}${advice}`;
}

function asDiverged(s: NodeState, nowMs: BootMs): PromotionIntent {
  const purpose = isInMaintenance(s) ? null : resumedForce(s, nowMs);
  if (purpose !== null) return { kind: "lead", purpose, reason: "an operator chose this copy" };
  return wait("diverged: this copy is preserved until an operator chooses a history");
}

/** The operator vouched for the peer only at the time of the force. */
function hasPeerReturned(s: NodeState, nowMs: BootMs): boolean {
  if (s.durable.forced === null) return false;
  const [peer] = livePeers(s, nowMs);
  if (peer !== undefined) return peer.role === "leading";
  return seemsLeasedToPeer(s, nowMs) && !isListedByWitness(s);
}

function asOutdated(s: NodeState, nowMs: BootMs): PromotionIntent {
  const peer = lastPrimary(s);
  if (isInherited(s.durable)) {
    return wait(
      `this machine has the last primary's data disk: it serves unless ${peer} takes over`,
    );
  }
  // A replaced node is behind its watermark too, but has never held a copy.
  if (isRestored(s) && s.durable.copyHistoryId !== null) {
    return waitOrForce(
      `${RESTORED}: waiting for ${peer}; if no node has a current copy, ` +
        "put the original disks back, or use force-primary and lose the later writes",
    );
  }
  if (s.durable.primary === s.config.self && !isRequired(s, peer)) {
    return waitOrForce(
      "this node was the last primary, but cannot verify that its files are the ones it served; " +
        "if they are, force-primary promotes this copy",
    );
  }
  const awaited = awaitedPeerText(s, nowMs);
  if (awaited !== null) return wait(awaited);
  return waitOrForce(
    `this copy may lack acknowledged writes: waiting for ${peer}; ` +
      "if that node is permanently lost, force-primary promotes this copy and reports the possible data loss",
  );
}

/** No node has been primary yet. An operator names the good copy, unless both are new and empty. */
function firstStart(s: NodeState, nowMs: BootMs): PromotionIntent {
  const { self, peers } = s.config;
  const view = s.witness.record;
  if (view === null) return wait("first start: waiting for the control plane");
  if (view.known !== null && view.known.epoch > 0) {
    return wait("this module has had a primary: reading the quorum record from the control plane");
  }
  if (s.durable.outdated) {
    return waitOrForce(
      "the quorum state of this node was lost: waiting for its peer, or force-primary",
    );
  }
  if (s.dataFrom === self) return first("person", "an operator named this node as the good copy");
  if (s.dataFrom !== null) return wait(`waiting for ${s.dataFrom}, named as the good copy`);
  const unreachable = peers.filter((id) => livePeer(s, id, nowMs) === null);
  if (unreachable.length > 0) {
    const names = unreachable.join(", ");
    const reason = `first start: waiting for ${names}, or for an operator to name the good copy`;
    return { kind: "wait", reason, advice: "dataFrom" };
  }
  const live = livePeers(s, nowMs);
  const unchecked = live.find((peer) => peer.data === "unknown" && isAvailable(peer));
  if (s.data === "empty" && unchecked !== undefined) {
    return wait(`first start: waiting for ${unchecked.nodeId} to check its directories`);
  }
  const isFresh = (peer: PeerState) => peer.data === "empty" && !peer.outdated && peer.epoch === 0;
  if (s.data !== "empty" || !live.every(isFresh)) {
    const reason = `first start: ${copyChoiceText(s, live[0] ?? null)}`;
    return { kind: "wait", cause: "firstCopy", reason, advice: "dataFrom" };
  }
  const idle = live.find((peer) => !isAvailable(peer));
  if (idle !== undefined) {
    return wait(`first start: waiting for the module to be started on ${idle.nodeId}`);
  }
  const byName = [self, ...peers].sort()[0];
  const { defaultPrimary } = s.config;
  const goesFirst = defaultPrimary.kind === "node" ? defaultPrimary.nodeId : byName;
  if (goesFirst !== self) return wait(`both copies are empty: ${goesFirst} has priority`);
  return first("bothEmpty", "both copies are new and empty");
}

const first = (because: "person" | "bothEmpty", reason: string): PromotionIntent => ({
  kind: "lead",
  purpose: { kind: "first", because },
  reason,
});

function asLastPrimary(s: NodeState, nowMs: BootMs): PromotionIntent {
  if (hasPeerReturned(s, nowMs)) {
    return wait(
      `this node was forced, but ${s.config.peers[0]} is primary again: waiting for it and the control plane`,
    );
  }
  const released = s.durable.released;
  if (released !== null) {
    const peer = livePeer(s, released.to, nowMs);
    const isAble = peer !== null && isAvailable(peer) && !peer.outdated;
    const mayTakeOver = isAble && !isPeerCutFromWitness(s, peer, nowMs);
    if (mayTakeOver && !hasWaitedBootWait(s, nowMs))
      return wait(`switching over to ${released.to}`);
    if (peer === null && nowMs < s.bootWaitUntilMs) return wait(bootWaitText(s));
    // The crash may have lost writes that the successor holds.
    if (s.durable.isUnclean) return afterUncleanBoot(s, nowMs);
    return promote(s, nowMs, "the switchover target did not take over");
  }
  // The peer may hold writes that this node lost, so this check precedes that for open votes.
  if (s.durable.isUnclean) return afterUncleanBoot(s, nowMs);
  if (openVoteFloor(s, nowMs) > s.durable.epoch) {
    if (isWitnessUnreachable(s, nowMs)) {
      return wait(`electing a primary with ${s.config.peers[0]}, without the witness`);
    }
    const reason = "an election did not complete: starting a new epoch";
    const { forced } = s.durable;
    if (forced === null) return promote(s, nowMs, reason);
    // A promotion would continue the recorded history instead of the forced one.
    return { kind: "lead", purpose: { kind: "force", ...forced, withoutWitness: false }, reason };
  }
  return { kind: "resume", reason: "this node was the last primary" };
}

/** This node has lost its page cache, and the peer may still have those writes. */
function afterUncleanBoot(s: NodeState, nowMs: BootMs): PromotionIntent {
  const live = livePeers(s, nowMs);
  const better = live.find(
    (peer) => isRequired(s, peer.nodeId) && !peer.outdated && !peer.isUnclean && isAvailable(peer),
  );
  // This wait has no timeout, because this copy lacks writes that the peer holds. If the peer
  // cannot reach the witness, the pair decides (pair-vote.ts).
  if (better !== undefined && (!hasLentVote(better) || mayReturnVote(s))) {
    const reason = `this node crashed: ${better.nodeId} did not and has priority`;
    return s.config.hasFailover
      ? wait(reason)
      : waitOrForce(`${reason}; failover is off: run force-primary on that node`);
  }
  if (live.length < s.config.peers.length) {
    if (nowMs < s.bootWaitUntilMs) return wait(bootWaitText(s));
    return promote(
      s,
      nowMs,
      "this node crashed and the peer is unreachable: assuming both crashed",
    );
  }
  return promote(s, nowMs, "both nodes crashed: the last primary has priority");
}

function asSecondary(s: NodeState, nowMs: BootMs): PromotionIntent {
  const last = lastPrimary(s);
  if (s.durable.lentVote !== undefined) {
    const awaited = awaitedPeerText(s, nowMs);
    if (awaited !== null) return wait(awaited);
    return waitOrForce(
      `the tie-breaker gave this node's vote to ${last}, which may have continued alone: waiting for it; ` +
        "if that node is down, force-primary promotes this copy",
    );
  }
  const release = viewOf(s, last).state?.release ?? null;
  if (release !== null && release.epoch === s.durable.epoch && release.to === s.config.self) {
    // Valid even after an OS crash, because the primary saw this disk synced before it released.
    const purpose = { kind: "promote", release, isLastResort: false } as const;
    return { kind: "lead", purpose, reason: `switchover from ${release.from}` };
  }
  if (!s.config.hasFailover) {
    return waitOrForce(
      `failover is off: waiting for ${last}; use force-primary to promote this node`,
    );
  }
  const peer = livePeer(s, last, nowMs);
  if (peer !== null) return withLiveLastPrimary(s, peer, nowMs);
  const { peerLeaseMs, handicapMs } = s.config.timers;
  if (sinceHeartbeatMs(s, last, nowMs) < peerLeaseMs + handicapMs) {
    return wait(`no heartbeats from ${last}: waiting for its lease to expire`);
  }
  if (nowMs < s.bootWaitUntilMs) return wait(bootWaitText(s));
  return promote(s, nowMs, `${last} is unreachable`);
}

function withLiveLastPrimary(s: NodeState, peer: PeerState, nowMs: BootMs): PromotionIntent {
  const id = peer.nodeId;
  if (peer.epoch !== s.durable.epoch || peer.primary !== id) {
    // The peer's state was lost or restored, so the peer has no priority.
    if (peer.epoch < s.durable.epoch && hasWaitedBootWait(s, nowMs)) {
      return promote(s, nowMs, `${id} has lost its quorum state`);
    }
    return wait(`waiting for ${id} to report its role`);
  }
  if (peer.role !== "waiting" && peer.role !== "stopped") return wait(`${id} is primary`);
  const isUnrecorded = peer.joining === s.config.self && !isRecordedSinceWaiting(s);
  if (isUnrecorded && !hasWaitedBootWait(s, nowMs)) {
    return wait(`waiting for ${id} to record this copy as in sync`);
  }
  const goesFirst = !peer.outdated && (!peer.isUnclean || s.durable.isUnclean);
  if (goesFirst && yieldsToStoppedPrimary(s, peer))
    return wait(`the last primary ${id} is stopped: run \`module start ${s.config.moduleId}\``);
  const isWorse = s.durable.isUnclean && !peer.isUnclean;
  const isDue = isAvailable(peer) && (isWorse || !hasWaitedBootWait(s, nowMs));
  if (goesFirst && (isDue || yieldsToStartingPrimary(s, peer, nowMs))) {
    return wait(`${id} was the last primary and has priority`);
  }
  return promote(s, nowMs, `${id} is not acting as primary`);
}

/** The primary may have missed the witness's reply. An older record may list this node wrongly. */
function isRecordedSinceWaiting(s: NodeState): boolean {
  const { role, witness } = s;
  if (role.kind !== "waiting" && role.kind !== "candidate") return false;
  const isFresh = witness.lastAnswerMs !== null && witness.lastAnswerMs > role.sinceMs;
  return isFresh && recordedSet(s)?.includes(s.config.self) === true;
}

function promote(s: NodeState, nowMs: BootMs, reason: string): PromotionIntent {
  if (awaitsSplitbrain(s, nowMs)) {
    return waitOrForce(
      `${reason}; waiting for a <splitbrain> host to answer, or for force-primary`,
    );
  }
  const purpose = { kind: "promote", release: null, isLastResort: s.durable.isUnclean } as const;
  return { kind: "lead", purpose, reason };
}

const SPLITBRAIN_PING_AGE_MS_MAX = 5_000;

/**
 * Only a recent ping shows that this node is not isolated. It must be sent after a heartbeat was
 * missed, because the network may have worked for one more interval after the last.
 */
function awaitsSplitbrain(s: NodeState, nowMs: BootMs): boolean {
  if (!s.config.hasSplitbrainCheck || livePeers(s, nowMs).length > 0) return false;
  const ageMs = nowMs - (s.splitbrainPingMs ?? Number.NEGATIVE_INFINITY);
  const overdueMs = sinceHeartbeatMs(s, s.config.peers[0], nowMs) - 2 * s.config.timers.heartbeatMs;
  return ageMs > Math.min(SPLITBRAIN_PING_AGE_MS_MAX, overdueMs);
}

/** Limits the wait for a peer with priority, which could otherwise block progress forever. */
function hasWaitedBootWait(s: NodeState, nowMs: BootMs): boolean {
  const since = s.role.kind === "waiting" || s.role.kind === "candidate" ? s.role.sinceMs : nowMs;
  return nowMs - since >= s.config.timers.bootWaitMs;
}

const bootWaitText = (s: NodeState): string =>
  `just started: waiting up to ${s.config.timers.bootWaitMs / 1000} s for ${s.config.peers.join(", ")}`;
