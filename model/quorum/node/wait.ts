import type { BootMs } from "../../shared/ids.ts";
import type { PeerState } from "../peer-state.ts";
import { mayReceive } from "./copy.ts";
import { isDiverged } from "./diverged-copy.ts";
import {
  awaitsRestoreCheck,
  hasAnyStandingVote,
  hasQuorum,
  isListedByWitness,
  lastPrimary,
  livePeer,
  primaryToFollow,
  sinceHeartbeatMs,
} from "./facts.ts";
import { acceptInheritedCopy } from "./inherited-copy.ts";
import { isInMaintenance } from "./maintenance.ts";
import { awaitsPrimaryStop, endBootStart, endJointCommand } from "./module-stop.ts";
import { becomeCandidate, becomePrimary } from "./promote.ts";
import { promotionIntent } from "./promotion-intent.ts";
import { isKeptFromLeading } from "./resync-source.ts";
import {
  type NodeState,
  patch,
  patchDurable,
  report,
  reportRejoin,
  toWaiting,
  withRole,
} from "./state.ts";
import { awaitsWatermarks, mayHaveStrayRequest } from "./watermark-facts.ts";
import { raiseForStandingVote } from "./watermark-steps.ts";

/** A waiting node follows a primary if there is one, and otherwise may seek the role itself. */
export function stepWaiting(s: NodeState, nowMs: BootMs): NodeState {
  if (s.role.kind !== "waiting") return s;
  const endReason = reasonToEndSurvivingPlane(s, nowMs);
  if (endReason !== null) {
    const reported = report(patch(s, { surviving: null }), "critical", endReason);
    return withRole(reported, { kind: "steppingDown", because: endReason });
  }
  if (!s.durable.isStartWanted) {
    return withRole(s, { kind: "stopping", step: "leaving", goal: "stop", sinceMs: nowMs });
  }
  if (isKeptFromLeading(s, nowMs) || !mayReceive(s)) return s;
  if (primaryToFollow(s, nowMs) !== null && !isDiverged(s)) {
    // `bootWait` must not delay a failover once a primary has been found.
    const bootWaitUntilMs = Math.min(s.bootWaitUntilMs, nowMs);
    const found = patch(endBootStart(s), { bootWaitUntilMs });
    return withRole(found, { kind: "following", epoch: s.durable.epoch });
  }
  const inherited = acceptInheritedCopy(s, nowMs);
  if (inherited !== s) return inherited;
  const intent = promotionIntent(s, nowMs);
  switch (intent.kind) {
    case "resume":
      return stepResuming(s, nowMs);
    case "lead":
      if (nowMs < s.role.retryAtMs) return s;
      return becomeCandidate(report(s, "info", intent.reason), intent.purpose, nowMs);
    case "wait":
      return s;
  }
}

/** A data plane that survived the agent is kept only if this node resumes as primary in time. */
function reasonToEndSurvivingPlane(s: NodeState, nowMs: BootMs): string | null {
  if (s.surviving === null) return null;
  const intent = promotionIntent(s, nowMs);
  if (intent.kind !== "resume") return `not resuming as primary: ${intent.reason}`;
  const { giveUpAfterMs } = s.config.timers;
  if (nowMs - s.startedMs < giveUpAfterMs || isInMaintenance(s)) return null;
  return `no quorum for ${giveUpAfterMs / 1000} s: stepping down`;
}

/**
 * A primary whose agent restarted, or that stepped down, resumes its epoch once another voter
 * confirms it. Unless its data plane survived, the peer may lack locally applied operations. The
 * peer then counts as detached: it is removed from the in-sync set and resynced.
 */
function stepResuming(s: NodeState, nowMs: BootMs): NodeState {
  const { epoch, historyId, inSync } = s.durable;
  if (!hasQuorum(s, epoch, nowMs) || awaitsRestoreCheck(s)) return s;
  if (awaitsWatermarks(s, nowMs)) return s;
  // A standing vote survives restarts, and only a force can override it. After a boot, this node
  // therefore waits briefly for the witness's record.
  const known = s.witness.record?.known ?? null;
  const isKnown = known?.epoch === epoch && known.historyId === historyId;
  // The operator vouched for the peer only at the time of the force.
  const isByOperator = s.durable.standingVotes.some(
    (v) => v.epoch === epoch && v.from === "person",
  );
  const waitUntilMs = isByOperator ? s.startedMs + s.config.timers.bootWaitMs : s.bootWaitUntilMs;
  const mustWait = !isKnown && (isByOperator ? !isForceUncontested(s, nowMs) : !s.isSameBoot);
  if (hasAnyStandingVote(s, epoch) && mustWait && nowMs < waitUntilMs) return s;
  return becomePrimary(s, { epoch, historyId, inSync }, nowMs);
}

/** The peer has accepted the force, or the witness has not let it continue alone. */
const isForceUncontested = (s: NodeState, nowMs: BootMs): boolean =>
  livePeer(s, s.config.peers[0], nowMs)?.historyId === s.durable.historyId || isListedByWitness(s);

/** A secondary follows its primary until that is lost, or until it must leave itself. */
export function stepFollowing(s: NodeState, nowMs: BootMs): NodeState {
  if (s.role.kind !== "following" || awaitsPrimaryStop(s, nowMs)) return s;
  if (s.peerCommandDueMs !== undefined) return endJointCommand(s);
  if (!s.durable.isStartWanted || s.blocker !== null) {
    const goal = s.durable.isStartWanted ? "wait" : "stop";
    return withRole(s, { kind: "stopping", step: "leaving", goal, sinceMs: nowMs });
  }
  if (!mayReceive(s)) return toWaiting(s, nowMs);
  const leader = primaryToFollow(s, nowMs);
  if (leader !== null) return joinPrimary(s, leader);
  const primary = lastPrimary(s);
  const isHeard = livePeer(s, primary, nowMs) !== null;
  const { peerLeaseMs, handicapMs } = s.config.timers;
  if (!isHeard && sinceHeartbeatMs(s, primary, nowMs) < peerLeaseMs + handicapMs) return s;
  const why = isHeard ? "is no longer primary" : "is unreachable: heartbeats lost";
  return toWaiting(report(s, "event", `${primary} ${why}`), nowMs);
}

/**
 * Marks a secondary's copy as current. It must have finished a resync and receive this epoch's live
 * stream, and the primary must have persisted that every write needs this node.
 */
function joinPrimary(s: NodeState, leader: PeerState): NodeState {
  const isRequired = leader.joining === s.config.self || leader.inSync.includes(s.config.self);
  const isComplete = s.attachedEpoch === s.durable.epoch && s.fault === null;
  if (!isRequired || !isComplete || leader.standingVoteAsk !== null) return s;
  const { outdated, isUnclean, copyHistoryId, historyId } = s.durable;
  if (!outdated && !isUnclean && copyHistoryId === historyId) return s;
  const joined = patchDurable(s, { outdated: false, isUnclean: false, copyHistoryId: historyId });
  return reportRejoin(patch(joined, { voteGiven: null }), "this copy is in sync again");
}

/**
 * Gives the standing vote that the primary requests, by persisting that this copy is outdated. A
 * node with an open request or pair vote refuses, because it might still become primary.
 */
export function giveStandingVote(s: NodeState, peer: PeerState, nowMs: BootMs): NodeState {
  const request = peer.standingVoteAsk;
  if (s.durable.hasForgotten) return s;
  if (request === null || request.epoch !== s.durable.epoch || s.durable.primary !== peer.nodeId)
    return s;
  if (s.durable.asked > s.durable.epoch || s.durable.pairVote !== null) return s;
  if (s.role.kind === "leading" || s.role.kind === "broken" || s.voteGiven?.id === request.id)
    return s;
  if (mayHaveStrayRequest(s, nowMs)) return s;
  const given = patchDurable(raiseForStandingVote(s), { outdated: true });
  const reported = report(
    given,
    "event",
    `marked outdated at the request of ${peer.nodeId}: cannot take over until resynced`,
  );
  return patch(reported, { voteGiven: request, attachedEpoch: null });
}
