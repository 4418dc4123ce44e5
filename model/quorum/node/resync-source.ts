/**
 * A last primary that cannot run the application may hold the only current copy. It then takes the
 * role without starting the application, resyncs its peer and hands over.
 */
import type { BootMs } from "../../shared/ids.ts";
import { connectedPeer, isAvailable } from "./facts.ts";
import { isInMaintenance } from "./maintenance.ts";
import type { NodeState } from "./state.ts";

/** The peer is started, but cannot take over until this node has resynced it. */
export function isNeededAsSource(s: NodeState, nowMs: BootMs): boolean {
  const { durable, config } = s;
  if (durable.primary !== config.self || durable.outdated) return false;
  if (!config.hasFailover || isInMaintenance(s)) return false;
  const peer = connectedPeer(s, config.peers[0], nowMs);
  if (peer === null || !isAvailable(peer)) return false;
  return peer.outdated || !durable.inSync.includes(peer.nodeId);
}

/** The delay keeps a short block, such as the wait for the first checker results, from moving the role. */
function mayLeadWhileBlocked(s: NodeState, nowMs: BootMs): boolean {
  const { role, config } = s;
  const isNew = role.kind === "waiting" && nowMs - role.sinceMs < config.timers.stopWaitMs;
  return !isNew && isNeededAsSource(s, nowMs);
}

export const isKeptFromLeading = (s: NodeState, nowMs: BootMs): boolean =>
  s.blocker !== null && !mayLeadWhileBlocked(s, nowMs);
