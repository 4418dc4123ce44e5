import { assertNever } from "../../shared/assert.ts";
import type { BootMs } from "../../shared/ids.ts";
import { oneSentence } from "../../shared/one-sentence.ts";
import { advisingForce, type Explanation, STOPPED_REASON } from "../explanation.ts";
import {
  awaitsRestoreCheck,
  connectedPeer,
  diskFailedText,
  isWitnessUnreachable,
  lastPrimary,
  requiredPeers,
  witnessFailureText,
} from "./facts.ts";
import { maintenanceOf, untilText } from "./maintenance.ts";
import { promotionIntent } from "./promotion-intent.ts";
import { type LeadingRole, type NodeState, secondaryOf } from "./state.ts";
import { holdsLentVote } from "./tie-breaker.ts";

/** One sentence for the status: what this node is doing, why, and any action for the operator. */
export function explain(s: NodeState, nowMs: BootMs): string {
  const maintenance = maintenanceOf(s);
  const roleText = explainRole(s, nowMs);
  return oneSentence(maintenance === null ? roleText : `${untilText(maintenance)}; ${roleText}`);
}

/** The choice of a copy that {@link explain} advises, if any. */
export function adviceOf(s: NodeState, nowMs: BootMs): Explanation["advice"] {
  if (s.role.kind === "waiting") return explainWaiting(s, nowMs).advice;
  if (s.role.kind !== "leading" || s.role.fencedSinceMs === null) return undefined;
  return explainFenced(s, s.role, nowMs).advice;
}

function explainRole(s: NodeState, nowMs: BootMs): string {
  const { role } = s;
  switch (role.kind) {
    case "stopped":
      return STOPPED_REASON;
    case "waiting":
      return explainWaiting(s, nowMs).reason;
    case "following":
      return explainFollowing(s, nowMs);
    case "candidate":
      if (role.step === "closing")
        return "taking over: waiting for the previous primary's lease to expire";
      return isWitnessUnreachable(s, nowMs)
        ? `promotion requested, but the control plane ${witnessFailureText(s)}: waiting for it or the peer`
        : "promotion requested from the control plane";
    case "leading":
      return explainLeading(s, role, nowMs);
    case "released":
      return `switchover: released epoch ${role.epoch}, waiting for ${s.durable.released?.to} to take over`;
    case "steppingDown":
      return role.because;
    case "stopping":
      return role.step === "leaving" ? "stopping: notifying the primary" : "stopping";
    case "broken":
      return `cannot save the quorum state: ${role.because}; retrying until the disk is writable`;
    default:
      return assertNever(role);
  }
}

function explainWaiting(s: NodeState, nowMs: BootMs): Explanation {
  const intent = promotionIntent(s, nowMs);
  if (intent.kind === "wait") return intent;
  if (intent.kind === "resume" && awaitsRestoreCheck(s)) {
    return advisingForce(
      "rebooted and cannot rule out a restored disk snapshot: waiting for " +
        `${s.config.peers.join(", ")} or the control plane, or for force-primary`,
    );
  }
  const goal = `${intent.kind === "resume" ? "resuming as primary" : "taking over"}: ${intent.reason}`;
  if (isWitnessUnreachable(s, nowMs)) {
    const failure = `the control plane ${witnessFailureText(s)}`;
    return { reason: `${goal}; ${failure}: waiting for it or the peer` };
  }
  return withMissingReport(s, goal) ?? { reason: `${goal}; waiting for quorum` };
}

function explainFenced(s: NodeState, role: LeadingRole, nowMs: BootMs): Explanation {
  const fenced = `fenced: no quorum for epoch ${role.epoch}`;
  if (isWitnessUnreachable(s, nowMs))
    return { reason: `${fenced} and the control plane ${witnessFailureText(s)}` };
  return withMissingReport(s, fenced) ?? { reason: fenced };
}

/** A witness that has lost its store grants nothing until every node has reported. */
function withMissingReport({ witness, config }: NodeState, text: string): Explanation | null {
  const record = witness.record?.known;
  if (record?.isRecovering !== true) return null;
  const missing = config.peers.find((id) => !record.reports.some(({ nodeId }) => nodeId === id));
  if (missing === undefined) return null;
  return advisingForce(
    `${text}; the restored witness needs a report from ${missing}: start that node, or use force-primary`,
  );
}

function explainFollowing(s: NodeState, nowMs: BootMs): string {
  const peer = lastPrimary(s);
  if (!s.durable.isStartWanted) return `stopping: receiving the last writes of ${peer}`;
  if (s.fault !== null) return diskFailedText(s.fault);
  if (s.durable.hasForgotten) {
    return `quorum state lost: not voting for ${peer} until the control plane responds`;
  }
  if (connectedPeer(s, peer, nowMs)?.isForcedUnheard) {
    return `out of sync: the resync waits until the control plane has recorded the force of ${peer}`;
  }
  if (s.durable.outdated) return `out of sync: resyncing from ${peer}`;
  if (s.attachedEpoch !== s.durable.epoch) return `waiting for the replication stream from ${peer}`;
  if (s.durable.lentVote !== undefined) {
    return `in sync with ${peer}, which holds this node's vote (tie-breaker): no automatic failover`;
  }
  if (isWitnessUnreachable(s, nowMs)) {
    return `in sync with ${peer}, but a failover needs the control plane`;
  }
  if (!s.config.hasFailover) return `in sync with ${peer}, but failover is off`;
  if (maintenanceOf(s) !== null) return `in sync with ${peer}`;
  return `in sync with ${peer}, ready to take over`;
}

function explainLeading(s: NodeState, role: LeadingRole, nowMs: BootMs): string {
  if (role.fencedSinceMs !== null) return explainFenced(s, role, nowMs).reason;
  if (!role.hasServed) return "becoming primary: applying received writes";
  if (role.handover?.goal === "stop" && role.handover.to === null) return "stopping";
  if (role.handover !== null) return "switchover in progress";
  if (s.blocker !== null)
    return `blocked: ${s.blocker}; resyncing ${s.config.peers[0]} to hand over`;
  const { joining, inSync } = s.durable;
  const detached = requiredPeers(s, role).find((id) => !secondaryOf(role, id).isAttached);
  if (detached !== undefined) {
    if (detached === joining)
      return `writes paused: ${detached} disconnected while joining; waiting for quorum`;
    const voter = connectedPeer(s, detached, nowMs) === null ? "the control plane" : detached;
    return `writes paused: waiting for quorum to continue without ${detached} (vote requested from ${voter})`;
  }
  if (holdsLentVote(s) && requiredPeers(s, role).length > 0) {
    return `primary, in sync with ${s.config.peers[0]} and holding its vote (tie-breaker): no automatic failover`;
  }
  if (joining !== null) {
    return `${joining} has caught up: waiting for the control plane to record it as in sync`;
  }
  const { self, peers } = s.config;
  const inSyncPeers = inSync.filter((id) => id !== self);
  if (inSyncPeers.length > 0) return `primary, in sync with ${inSyncPeers.join(", ")}`;
  if (connectedPeer(s, peers[0], nowMs)?.isDiverged) {
    return `primary, alone: ${peers[0]} has diverged, and an operator must choose a history`;
  }
  const resyncing = peers.filter((id) => secondaryOf(role, id).resync !== null);
  return resyncing.length === 0
    ? `primary, alone: ${peers.join(", ")} is out of sync`
    : `primary, alone: resyncing ${resyncing.join(", ")}`;
}
