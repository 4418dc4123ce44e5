/** A watermark is a counter that each node raises as its copy changes (../watermarks.ts). A node
 * whose counter is below the value that another voter recorded was restored from a snapshot. */
import type { BootMs, NodeId } from "../../shared/ids.ts";
import type { PeerState } from "../peer-state.ts";
import type { VoteRequest } from "../votes.ts";
import { highest, isBelow, LOWEST, type Watermark, watermarkOf } from "../watermarks.ts";
import { isWitnessUnreachable, livePeers, recordedSet, viewOf } from "./facts.ts";
import type { NodeState } from "./state.ts";

/** The report interval of a healthy mirror, if the witness is billed per request. */
const BILLED_REPORT_MS = 30_000;
/** How long a request may still be on its way to the witness after its sender has rebooted. */
const STRAY_REQUEST_MS = 30_000;

export const RESTORED = "this node was restored from an older snapshot";

export const knownWatermark = (s: NodeState, id: NodeId): Watermark =>
  watermarkOf(s.watermarks?.known, s.durable.historyId, id);

export const savedWatermark = (s: NodeState): Watermark =>
  watermarkOf(s.watermarks?.saved, s.durable.historyId, s.config.self);

/** The highest watermark of this node that another voter has recorded. */
export function rememberedWatermark(s: NodeState): Watermark {
  const { historyId } = s.durable;
  const byPeers = s.config.peers.map((id) => {
    const { state } = viewOf(s, id);
    return state?.historyId === historyId ? (state.marks?.[1] ?? LOWEST) : LOWEST;
  });
  const byWitness = watermarkOf(s.witness.record?.known?.watermarks, historyId, s.config.self);
  return highest([byWitness, ...byPeers]);
}

export const isRestored = (s: NodeState): boolean =>
  s.watermarks !== undefined && isBelow(knownWatermark(s, s.config.self), rememberedWatermark(s));

/** The witness may yet grant a promotion that this node requested after its snapshot was taken. */
export const mayHaveStrayRequest = (s: NodeState, nowMs: BootMs): boolean =>
  nowMs - s.startedMs < STRAY_REQUEST_MS && isRestored(s);

export const isPeerRestored = (s: NodeState, peer: PeerState): boolean =>
  peer.marks !== undefined && isBelow(peer.marks[0], knownWatermark(s, peer.nodeId));

/**
 * After a boot, the last primary does not resume on its peer's vote while the witness may still
 * answer. Only the witness knows the watermark that the primary reached while it ran alone.
 */
export function awaitsWatermarks(s: NodeState, nowMs: BootMs): boolean {
  if (s.watermarks === undefined || !s.durable.mayBeOld || s.witness.record !== null) return false;
  return !isWitnessUnreachable(s, nowMs) || livePeers(s, nowMs).length === 0;
}

export function publishedWatermarks(s: NodeState, to: NodeId): Pick<PeerState, "marks"> {
  return s.watermarks === undefined ? {} : { marks: [savedWatermark(s), knownWatermark(s, to)] };
}

export function reportedWatermarks(s: NodeState): Pick<VoteRequest, "watermarks" | "reached"> {
  if (s.watermarks === undefined) return {};
  const { historyId, nodes } = s.watermarks.saved;
  return { watermarks: { historyId, nodes }, reached: knownWatermark(s, s.config.self) };
}

/** Compares with the last value sent, because the witness records only its own history's watermarks. */
export function isWatermarkReportDue(s: NodeState, nowMs: BootMs): boolean {
  const { reportedWatermarks: reported, idleReadMs = 0, lastAnswerMs } = s.witness;
  const sent = watermarkOf(reported, s.durable.historyId, s.config.self);
  if (!isBelow(sent, savedWatermark(s))) return false;
  const isWronglyListed = s.durable.outdated && recordedSet(s)?.includes(s.config.self) === true;
  return isWronglyListed || nowMs - (lastAnswerMs ?? 0) >= Math.min(idleReadMs, BILLED_REPORT_MS);
}
