/**
 * A stop of the whole module keeps both copies current. The secondary saves its stop first, so it
 * will not take over, but receives until the primary has stopped its application and flushed. At
 * the next start, the last primary goes first, because its files may have been edited meanwhile.
 *
 * Only `isStartedByBoot` is durable, and no guarantee depends on the rest. A node that forgets it falls
 * back to the ordinary rules: a detached secondary leaves the in-sync set before a write is acknowledged.
 */
import type { BootMs } from "../../shared/ids.ts";
import type { PeerState } from "../peer-state.ts";
import { isAvailable, isRequired, primaryPeer, primaryToFollow, viewOf } from "./facts.ts";
import {
  type Handover,
  type LeadingRole,
  type NodeState,
  patch,
  report,
  secondaryOf,
  withRole,
  withSecondary,
} from "./state.ts";

/** Notes whether the peer gets the same start or stop. Each command replaces the previous note. */
export function noteJointCommand(s: NodeState, isJoint: boolean, nowMs: BootMs): NodeState {
  if (!isJoint || primaryPeer(s) === null) return endJointCommand(s);
  return patch(s, { peerCommandDueMs: nowMs + s.config.timers.giveUpAfterMs });
}

export function endJointCommand(s: NodeState): NodeState {
  if (s.peerCommandDueMs === undefined) return s;
  const { peerCommandDueMs: _, ...ended } = s;
  return ended;
}

/** An operator has started this node, or it has found a primary. */
export function endBootStart(s: NodeState): NodeState {
  const { isStartedByBoot, ...durable } = s.durable;
  return isStartedByBoot ? { ...s, durable } : s;
}

/** Secondary: its boot alone must not end the stop, because the last primary may be under repair. */
export const yieldsToStoppedPrimary = (s: NodeState, peer: PeerState): boolean =>
  s.durable.isStartedByBoot === true && !peer.isStartWanted && peer.fault === null;

/** Secondary: stopped, but still receiving. A primary that has begun to stop may take any time. */
export function awaitsPrimaryStop(s: NodeState, nowMs: BootMs): boolean {
  const { peerCommandDueMs, durable, role } = s;
  if (peerCommandDueMs === undefined || durable.isStartWanted || role.kind !== "following")
    return false;
  if (durable.outdated || s.attachedEpoch !== durable.epoch) return false;
  const primary = primaryToFollow(s, nowMs);
  return primary !== null && (!primary.isStartWanted || nowMs < peerCommandDueMs);
}

/** The primary repeats the secondary's flag, which confirms that it will not hand over. */
export function stopsWithPeer(s: NodeState, nowMs: BootMs): boolean {
  if (s.role.kind !== "leading") return awaitsPrimaryStop(s, nowMs);
  return viewOf(s, s.config.peers[0]).state?.stopsWithPeer === true;
}

/** Secondary: the reachable last primary is being started too, and has a usable copy. */
export function yieldsToStartingPrimary(s: NodeState, peer: PeerState, nowMs: BootMs): boolean {
  const dueMs = s.peerCommandDueMs ?? (s.durable.isStartedByBoot ? nowMs : undefined);
  if (dueMs === undefined || peer.fault !== null) return false;
  if (s.copy?.kind === "added" && s.dataFrom === s.config.self) return false;
  // Its `prestart` and directory check may take any time, and it then needs only this node's lease.
  return (isAvailable(peer) && peer.hearsPeer) || nowMs < dueMs;
}

/** Primary: its application has stopped. Returns null once the in-sync set is right for the stop. */
export function settlePeer(
  s: NodeState,
  role: LeadingRole,
  handover: Handover,
  nowMs: BootMs,
): NodeState | null {
  const [peer] = s.config.peers;
  if (!isRequired(s, peer)) return null;
  if (handover.step === "excluding")
    return nowMs - handover.sinceMs < s.config.timers.stopWaitMs ? s : null;
  if (!secondaryOf(role, peer).isAttached)
    return excludePeer(s, role, handover, "the replication stream disconnected", nowMs);
  if (s.isPeerCopyInDoubt === true)
    return excludePeer(s, role, handover, "the copies may differ", nowMs);
  if (handover.step === "flushing") return s;
  return withRole(s, { ...role, handover: { ...handover, step: "flushing", sinceMs: nowMs } });
}

/** A peer that counts as detached is removed from the in-sync set by the ordinary steps. */
export function excludePeer(
  s: NodeState,
  role: LeadingRole,
  handover: Handover,
  why: string,
  nowMs: BootMs,
): NodeState {
  const [peer] = s.config.peers;
  const excluding = { ...handover, step: "excluding", sinceMs: nowMs } as const;
  const detached = withSecondary(s, { ...role, handover: excluding }, peer, { isAttached: false });
  return report(detached, "event", `removing ${peer} from the in-sync set before the stop: ${why}`);
}
