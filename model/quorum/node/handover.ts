import { assertNever } from "../../shared/assert.ts";
import type { BootMs, NodeId } from "../../shared/ids.ts";
import { highestVotedEpochOf } from "../peer-state.ts";
import {
  canHandOverAsPair,
  connectedPeers,
  isPairDeciding,
  isPromotable,
  isRequired,
  isWitnessUnreachable,
  viewOf,
  witnessFailureText,
} from "./facts.ts";
import { excludePeer, settlePeer } from "./module-stop.ts";
import {
  type Handover,
  type LeadingRole,
  type NodeState,
  patchDurable,
  report,
  reportFailure,
  secondaryOf,
  toWaiting,
  withRole,
} from "./state.ts";

/**
 * A graceful switchover or stop: stop the application, let the peer flush, then sign and persist
 * the release. Until the release, the primary keeps all its duties (leases, fencing, shrinking the
 * in-sync set) and may abort. After it, this node never acts in the epoch again.
 */
export function stepHandover(s: NodeState, role: LeadingRole, nowMs: BootMs): NodeState {
  const handover = role.handover;
  if (handover === null) return s;
  if (handover.withPeer && !s.isServiceUp)
    return settlePeer(s, role, handover, nowMs) ?? stopAlone(s, handover, nowMs);
  switch (handover.step) {
    case "probing":
      return stepProbing(s, role, handover, nowMs);
    case "stoppingService":
      if (s.isServiceUp) return s;
      if (handover.to === null) return stopAlone(s, handover, nowMs);
      return withRole(s, { ...role, handover: { ...handover, step: "flushing", sinceMs: nowMs } });
    case "flushing":
      if (handover.to !== null && secondaryOf(role, handover.to).isAttached) return s;
      return abortHandover(
        s,
        role,
        handover,
        "the replication stream disconnected before it was flushed",
      );
    case "signing":
      return stepSigning(s, role, handover, nowMs);
    case "excluding":
      return s;
    default:
      return assertNever(handover.step);
  }
}

const controlPlaneFailureText = (s: NodeState): string =>
  `the control plane, which moves the address, ${witnessFailureText(s)}`;

/**
 * A stop releases the role only once the control plane has shown that it can move the address.
 * Otherwise the role stays with the address, and service returns when this node does.
 */
export function awaitsControlPlane(s: NodeState, { goal, step, sinceMs }: Handover): boolean {
  if (s.config.addressMovedBy !== "cloud" || goal !== "stop" || step !== "signing") return false;
  return s.witness.lastAnswerMs === null || s.witness.lastAnswerMs < sinceMs;
}

/** A release after a disk failure marks this copy outdated, so the peer must be promotable. */
export const canSucceedFailedDisk = (s: NodeState, peer: NodeId): boolean =>
  isPromotable(s, peer) && s.durable.joining !== peer;

/** The successor can be promoted, by the witness or by the pair, and clients will reach it. */
export function mayRelease(s: NodeState, handover: Handover, nowMs: BootMs): boolean {
  const { to } = handover;
  if (to === null || awaitsControlPlane(s, handover)) return false;
  if (s.fault !== null) return canSucceedFailedDisk(s, to);
  if (isPromotable(s, to)) return true;
  // A stop ends the service here anyway, so it does not wait to learn the peer's view of the
  // witness.
  const isLastChance =
    handover.goal === "stop" && canHandOverAsPair(s) && isWitnessUnreachable(s, nowMs);
  return isRequired(s, to) && (isLastChance || isPairDeciding(s, nowMs));
}

/** The control plane must answer before a switchover that needs it to move the address. */
function stepProbing(
  s: NodeState,
  role: LeadingRole,
  handover: Handover,
  nowMs: BootMs,
): NodeState {
  const answered = s.witness.lastAnswerMs;
  if (answered !== null && answered >= handover.sinceMs) {
    const step = "stoppingService";
    return withRole(s, { ...role, handover: { ...handover, step, sinceMs: nowMs } });
  }
  const waitedMs = nowMs - handover.sinceMs;
  if (!isWitnessUnreachable(s, nowMs) && waitedMs < s.config.timers.stopWaitMs) return s;
  const why = controlPlaneFailureText(s);
  const next = withRole(s, { ...role, handover: null });
  return reportFailure(next, { command: "switchover", outcome: "refused" }, why);
}

/**
 * A release is useless if the witness would not promote the successor. The record may omit the
 * successor after a brief loss of contact, so this step waits until it is listed again.
 */
function stepSigning(
  s: NodeState,
  role: LeadingRole,
  handover: Handover,
  nowMs: BootMs,
): NodeState {
  const { to, sinceMs } = handover;
  if (to === null) return s;
  const successor = viewOf(s, to).state;
  if (successor?.stopsWithPeer) return abortHandover(s, role, handover, `${to} is stopping`);
  // A standing vote that crossed the release would leave the role with an outdated copy.
  if (secondaryOf(role, to).voteRequest !== null || successor?.outdated === true) {
    return abortHandover(s, role, handover, `${to} is leaving the in-sync set`);
  }
  if (mayRelease(s, handover, nowMs)) return s;
  if (nowMs - sinceMs < s.config.timers.stopWaitMs) return s;
  if (awaitsControlPlane(s, handover))
    return abortHandover(s, role, handover, controlPlaneFailureText(s));
  return abortHandover(s, role, handover, `the control plane has not recorded ${to} as in sync`);
}

/** After an aborted switchover this node stays primary. A stop continues without a successor. */
function abortHandover(
  s: NodeState,
  role: LeadingRole,
  handover: Handover,
  why: string,
): NodeState {
  const next = handover.goal === "follow" ? null : { ...handover, to: null };
  const back = next === null ? null : ({ ...next, step: "stoppingService" } as const);
  const aborted = withRole(s, { ...role, handover: back });
  return reportFailure(aborted, { command: "switchover", outcome: "aborted" }, why);
}

export function flushFailed(s: NodeState, peer: NodeId, cause: string, nowMs: BootMs): NodeState {
  const { role } = s;
  if (role.kind !== "leading" || !isFlushing(role.handover, peer)) return s;
  return role.handover.withPeer
    ? excludePeer(s, role, role.handover, cause, nowMs)
    : abortHandover(s, role, role.handover, cause);
}

const isFlushing = (handover: Handover | null, to: NodeId): handover is Handover =>
  handover?.step === "flushing" && (handover.to === to || handover.withPeer === true);

/** Without a successor this node stays primary of its epoch, and resumes it at the next start. */
function stopAlone(s: NodeState, handover: Handover, nowMs: BootMs): NodeState {
  if (handover.goal === "stop") {
    return withRole(s, { kind: "stopping", step: "closing", goal: "stop", sinceMs: nowMs });
  }
  return toWaiting(s, nowMs);
}

export function flushed(s: NodeState, peer: NodeId, nowMs: BootMs): NodeState {
  if (s.role.kind !== "leading" || !isFlushing(s.role.handover, peer)) return s;
  if (s.role.handover.withPeer) return stopAlone(s, s.role.handover, nowMs);
  const handover = { ...s.role.handover, step: "signing", sinceMs: nowMs } as const;
  return withRole(s, { ...s.role, handover });
}

/** The effect order persists the signed release before it is published. */
export function releaseSigned(s: NodeState, signature: string, nowMs: BootMs): NodeState {
  if (s.role.kind !== "leading" || s.role.handover?.step !== "signing") return s;
  const { to, goal } = s.role.handover;
  if (to === null || !mayRelease(s, s.role.handover, nowMs)) return s;
  const { moduleId, self } = s.config;
  const { epoch } = s.role;
  const released = patchDurable(s, {
    released: { moduleId, epoch, from: self, to, signature },
    outdated: s.fault !== null,
  });
  const reported = report(released, "event", `released epoch ${epoch} to ${to}`);
  return withRole(reported, { kind: "released", epoch, goal, sinceMs: nowMs });
}

/** If the successor does not take over in time, this node stops or seeks a new epoch itself. */
export function stepReleased(s: NodeState, nowMs: BootMs): NodeState {
  if (s.role.kind !== "released") return s;
  const { epoch, goal, sinceMs } = s.role;
  const { releaseWaitMs, bootWaitMs } = s.config.timers;
  // A successor whose request is still open may need this node's vote instead of the witness's.
  const isRequestOpen = connectedPeers(s, nowMs).some((peer) => highestVotedEpochOf(peer) > epoch);
  const isVoteNeeded = goal !== "follow" && isRequestOpen && canHandOverAsPair(s);
  if (nowMs - sinceMs < releaseWaitMs + (isVoteNeeded ? bootWaitMs : 0)) return s;
  if (s.role.goal === "stop") {
    return withRole(s, { kind: "stopping", step: "closing", goal: "stop", sinceMs: nowMs });
  }
  return toWaiting(s, nowMs);
}
