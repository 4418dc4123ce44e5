/**
 * A primary with the only current copy is never deposed by an ordinary failover. If it is deposed
 * anyway, and no operator gave up its history, it votes like any outdated node but accepts no resync.
 */
import type { BootMs } from "../../shared/ids.ts";
import type { DivergedCopy, Divergence } from "../divergence.ts";
import type { PeerState } from "../peer-state.ts";
import { connectedPeers, holdsWitnessVote, livePeers, viewOf } from "./facts.ts";
import { hasOnlyCopy, loneWritesOf, mayHaveLoneWrites, resetLoneWrites } from "./lone-writes.ts";
import {
  type NodeState,
  type Purpose,
  patch,
  patchDurable,
  report,
  reportFailure,
} from "./state.ts";
import { isRestored } from "./watermark-facts.ts";

export const isDiverged = (s: NodeState): boolean => s.durable.diverged !== undefined;

/** The peer was forced without the witness, and stopped serving before the witness recorded that. */
export const isInterruptedForce = (s: NodeState, peer: PeerState | null): boolean =>
  peer?.isForcedUnheard === true &&
  peer.historyId !== s.durable.historyId &&
  peer.role !== "leading" &&
  peer.role !== "fenced";

/** This primary keeps its clients, instead of yielding to a forced node that has none. */
export const outlastsForce = (s: NodeState, peer: PeerState): boolean =>
  s.role.kind === "leading" &&
  mayHaveLoneWrites(s) &&
  peer.replaces !== undefined &&
  isInterruptedForce(s, peer);

/** Call it before this node adopts an epoch of `historyId` for which its copy is outdated. */
export function preserveCopy(s: NodeState, historyId: string | null): NodeState {
  if (!hasOnlyCopy(s)) return s;
  const { chosen, mayBeOld, mayHaveForked, standingVotes, epoch } = s.durable;
  const preserve = (unless: DivergedCopy["unless"]): NodeState =>
    patchDurable(s, { diverged: { writes: loneWritesOf(s), unless } });
  const mayBeSnapshot = mayBeOld && !mayHaveForked;
  if (historyId === s.durable.historyId) return preserve(mayBeSnapshot ? "restored" : null);
  // Neither a lease nor the record could show these writes to the operator who forced the peer.
  const isOnLoan = standingVotes.some(({ isLent }) => isLent) && !holdsWitnessVote(s, epoch);
  const isUnforeseen = isOnLoan || isInterruptedForce(s, viewOf(s, s.config.peers[0]).state);
  if (isUnforeseen && mayHaveLoneWrites(s)) return preserve(null);
  return chosen === undefined ? s : preserve("replaced");
}

/** Call it before this node adopts an epoch of `historyId` as its primary. */
export function noteChoice(s: NodeState, historyId: string | null, epoch: number): NodeState {
  const { chosen, copyHistoryId, historyId: previous } = s.durable;
  // A late grant can return this node to the history of its copy, which no operator has chosen.
  if (historyId === null || historyId === previous || historyId === copyHistoryId) return s;
  // The peer may never have heard of this node's previous force.
  const replaces = chosen?.historyId === previous ? chosen.replaces : previous;
  return patchDurable(s, { chosen: { historyId, epoch, replaces } });
}

/** Call it when this node becomes primary. Its next boot must not pass its writes off as a snapshot's. */
export function noteUnheardPeer(s: NodeState): NodeState {
  const isUnheard = s.watermarks !== undefined && viewOf(s, s.config.peers[0]).state === null;
  return isUnheard ? patchDurable(s, { mayHaveForked: true }) : s;
}

/** Drops the marks that no longer apply. */
export function stepDivergence(s: NodeState): NodeState {
  const { chosen, diverged, historyId, mayHaveForked, joining, outdated } = s.durable;
  if (mayHaveForked && (joining !== null || outdated)) return unmarked(s, "mayHaveForked");
  if (diverged !== undefined) {
    if (isSettled(s, diverged)) return unmarked(s, "diverged");
    if (!isForceContested(s)) return resetLoneWrites(s);
    return patchDurable(unmarked(s, "chosen"), { diverged: { ...diverged, unless: null } });
  }
  const isCurrent = chosen === undefined || (chosen.historyId === historyId && hasOnlyCopy(s));
  return isCurrent ? resetLoneWrites(s) : unmarked(s, "chosen");
}

function isSettled(s: NodeState, { unless }: DivergedCopy): boolean {
  if (!s.durable.outdated) return true;
  if (unless === "restored") return isRestored(s);
  const peer = viewOf(s, s.config.peers[0]).state;
  if (unless === null || peer?.historyId !== s.durable.historyId) return false;
  return peer.replaces === s.durable.chosen?.historyId;
}

/** The replaced history has continued. This node must remember that, as the peer may lose its count. */
function isForceContested(s: NodeState): boolean {
  const { chosen, historyId } = s.durable;
  const peer = viewOf(s, s.config.peers[0]).state;
  if (chosen?.replaces !== historyId || peer?.historyId !== historyId) return false;
  return !peer.isDiverged && (peer.lone?.[0] ?? 0) > 0;
}

function unmarked(s: NodeState, mark: "chosen" | "diverged" | "mayHaveForked"): NodeState {
  const { [mark]: _, ...durable } = s.durable;
  return patch(s, { durable });
}

/** The operator keeps the primary's history. The resync sets this copy's differing files aside. */
export function giveUpHistory(s: NodeState, by: string, nowMs: BootMs): NodeState {
  if (!isDiverged(s)) return s;
  if (!livePeers(s, nowMs).some(({ role }) => role === "leading")) {
    const cause = `${s.config.peers[0]} is unreachable or not primary, so this may be the only copy`;
    return reportFailure(s, { command: "resync", outcome: "refused" }, cause);
  }
  const foreign = patchDurable(unmarked(s, "diverged"), { copyHistoryId: null });
  return report(foreign, "critical", `${by} gave up the diverged history of this node`);
}

/** A forced node that was down when the old primary returned serves again, if that loses no write. */
export function resumedForce(s: NodeState, nowMs: BootMs): Purpose | null {
  const { chosen, historyId } = s.durable;
  const [peer] = connectedPeers(s, nowMs);
  if (chosen?.replaces !== historyId || peer?.historyId !== historyId) return null;
  // The peer has seen this node rejoin since the force, so this disk is an old snapshot.
  if ((peer.marks?.[1][0] ?? 0) >= chosen.epoch || peer.isDiverged) return null;
  if (peer.lone?.[0] !== 0) return null;
  const reason = `an earlier force still applies, as ${peer.nodeId} has no newer writes`;
  return {
    kind: "force",
    historyId: chosen.historyId,
    by: "an operator",
    reason,
    withoutWitness: false,
  };
}

export function publishedHistory(
  s: NodeState,
): Pick<PeerState, "replaces" | "isDiverged" | "lone"> {
  const { chosen, diverged } = s.durable;
  if (diverged !== undefined) return { isDiverged: true, lone: diverged.writes };
  const choice = chosen === undefined ? {} : { replaces: chosen.replaces };
  const lone = s.watermarks?.known.lone;
  if (lone === undefined || !viewOf(s, s.config.peers[0]).state?.isDiverged) return choice;
  return hasOnlyCopy(s) ? { ...choice, lone } : choice;
}

/** The choice that awaits an operator, as either node sees it. */
export function divergenceOf(s: NodeState, nowMs: BootMs): Divergence | null {
  const [peer] = livePeers(s, nowMs);
  const { diverged } = s.durable;
  if (diverged === undefined && !peer?.isDiverged) return null;
  const own = { nodeId: s.config.self, writes: publishedHistory(s).lone ?? null };
  const remote = { nodeId: s.config.peers[0], writes: peer?.lone ?? null };
  return diverged === undefined
    ? { preserved: remote, other: own, isOtherPrimary: s.role.kind === "leading" }
    : { preserved: own, other: remote, isOtherPrimary: peer?.role === "leading" };
}
