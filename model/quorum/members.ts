/** Rules for replacing one node of a mirror: see "Moving a mirror" in README.md. */
import type { NodeId } from "../shared/ids.ts";
import { type DurableState, WITNESS } from "./durable-state.ts";
import type { WitnessRecord } from "./record.ts";

/** The peer may be primary or eligible to become it, so this node must not take another peer. */
export const dependsOnPeer = (durable: DurableState, peer: NodeId): boolean =>
  durable.pairVote !== null ||
  [durable.primary, durable.joining, durable.released?.to, ...durable.inSync].includes(peer);

/** Drops the references to a former peer, which must not count if the mirror is moved back to it. */
export function withoutFormerPeers(durable: DurableState, peer: NodeId): DurableState {
  const isMember = (id: NodeId | null): boolean => id === peer || id === durable.nodeId;
  return {
    ...durable,
    inSync: durable.inSync.filter(isMember),
    joining: isMember(durable.joining) ? durable.joining : null,
    previousPrimary: isMember(durable.previousPrimary) ? durable.previousPrimary : null,
    standingVotes: durable.standingVotes.filter(
      ({ from }) => from === "person" || from === WITNESS || isMember(from),
    ),
  };
}

export const isOnlyCopy = (
  record: Pick<WitnessRecord, "primary" | "inSync"> | null,
  nodeId: NodeId,
): boolean => record?.primary === nodeId && record.inSync.every((id) => id === nodeId);
