import type { BootMs, NodeId } from "../../shared/ids.ts";
import { livePeers } from "./facts.ts";
import { successorOf } from "./lead.ts";
import { type NodeState, secondaryOf } from "./state.ts";

/** This node's role, for the code that decides whether its machine can be taken out of service. */
export type RoleSummary = {
  /** `primary` includes a node that is about to become primary, or to resume as primary. */
  readonly role: "primary" | "secondary" | "none";
  /** The peer, if it could take over now. */
  readonly successor: NodeId | null;
  readonly isHandingOver: boolean;
  /** The platform has announced a reboot, move or termination of the peer's machine. */
  readonly isPeerGoing: boolean;
};

export const NO_ROLE: RoleSummary = {
  role: "none",
  successor: null,
  isHandingOver: false,
  isPeerGoing: false,
};

export function roleSummaryOf(s: NodeState, nowMs: BootMs): RoleSummary {
  const { role, durable, config } = s;
  const isPeerGoing = livePeers(s, nowMs).some(({ notice }) => notice?.isGoing === true);
  if (role.kind === "leading") {
    const successor = role.hasServed ? successorOf(s, role, nowMs) : null;
    return { role: "primary", successor, isHandingOver: role.handover !== null, isPeerGoing };
  }
  const isOwn = durable.primary === config.self && durable.isStartWanted;
  if (isOwn || role.kind === "candidate") {
    const isHandingOver = role.kind === "released";
    return { role: "primary", successor: null, isHandingOver, isPeerGoing };
  }
  return { ...NO_ROLE, role: role.kind === "following" ? "secondary" : "none", isPeerGoing };
}

/** `connecting` covers the steps before and after a resync. */
export type RejoinStep = "connecting" | "resyncing";

/** The progress of a started peer that cannot take over yet; null if there is no such peer. */
export function rejoinStepOf(s: NodeState, nowMs: BootMs): RejoinStep | null {
  const { role } = s;
  if (role.kind !== "leading" || role.handover !== null || !s.config.hasFailover) return null;
  const started = livePeers(s, nowMs).filter(
    (peer) => peer.isStartWanted && peer.fault === null && !peer.isDiverged,
  );
  if (started.length === 0 || successorOf(s, role, nowMs) !== null) return null;
  const isResyncing = started.some(({ nodeId }) => secondaryOf(role, nodeId).resync !== null);
  return isResyncing ? "resyncing" : "connecting";
}
