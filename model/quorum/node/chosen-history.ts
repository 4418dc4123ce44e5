/**
 * Epochs order the primaries of one history, and say nothing about two histories. A primary that an
 * operator chose therefore moves above another history's epoch instead of yielding to it. Voters of
 * every release then follow it by their ordinary rules.
 */
import type { BootMs, Epoch } from "../../shared/ids.ts";
import { highestVotedEpoch } from "../durable-state.ts";
import { highestVotedEpochOf, type PeerState } from "../peer-state.ts";
import type { WitnessRecord } from "../record.ts";
import { leadByForce } from "./promote.ts";
import { type NodeState, report, withRole } from "./state.ts";

export function overrulePeer(s: NodeState, peer: PeerState, nowMs: BootMs): NodeState {
  return prevailsOver(s, peer) ? continueAbove(s, highestVotedEpochOf(peer), nowMs) : s;
}

function prevailsOver({ durable, config }: NodeState, peer: PeerState): boolean {
  const { chosen, forced, epoch } = durable;
  if (chosen === undefined || peer.historyId === chosen.historyId) return false;
  if (peer.replaces === chosen.historyId) return false;
  if (peer.historyId === chosen.replaces) return true;
  const isPeerChosen = peer.replaces !== undefined || peer.isForcedUnheard === true;
  // The peer's history may come from a later force: its saved state lacks a choice made before 0.6.0.
  if (!isPeerChosen) return forced !== null || chosen.replaces === null;
  if (peer.role !== "leading" && peer.role !== "fenced") return true;
  // Both were chosen and both serve. The node that yields keeps its copy (diverged-copy.ts).
  return peer.epoch === epoch && config.self < peer.nodeId;
}

export function overruleRecord(s: NodeState, record: WitnessRecord, nowMs: BootMs): NodeState {
  const { chosen, forced } = s.durable;
  if (chosen === undefined) return s;
  const known = [record, ...(record.isRecovering ? record.reports.map(({ disk }) => disk) : [])];
  // Once this force is recorded, a new history in the record comes from a later one.
  const overruled = known.filter(({ historyId }) =>
    forced === null ? historyId === chosen.replaces : historyId !== chosen.historyId,
  );
  return continueAbove(s, Math.max(0, ...overruled.map(({ epoch }) => epoch)), nowMs);
}

function continueAbove(s: NodeState, otherEpoch: Epoch, nowMs: BootMs): NodeState {
  const { role, durable } = s;
  const { historyId, forced } = durable;
  if (role.kind !== "leading" || historyId === null || otherEpoch < durable.epoch) return s;
  const epoch = Math.max(otherEpoch, highestVotedEpoch(durable)) + 1;
  const { by, reason } = forced ?? { by: "an operator", reason: "its copy was chosen earlier" };
  const text = `another history has reached epoch ${otherEpoch}: staying primary, because ${by} chose this copy`;
  const raised = leadByForce(report(s, "critical", text), { historyId, epoch, by, reason }, nowMs);
  return withRole(raised, { ...role, epoch });
}
