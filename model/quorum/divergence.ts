/** Two copies have *diverged* if each may hold acknowledged writes that the other lacks. */
import type { Epoch, NodeId, UnixMs } from "../shared/ids.ts";

/** The file changes that a primary made without its peer. A tuple, because heartbeats carry it. */
export type LoneWrites = readonly [changes: number, bytes: number, fromMs: UnixMs, untilMs: UnixMs];

export const NO_LONE_WRITES: LoneWrites = [0, 0, 0, 0];

/** A history that began on this node, by a force or a first start, and that the peer has not joined. */
export type ChosenHistory = {
  readonly historyId: string;
  readonly epoch: Epoch;
  /** The history that the operator gave up for this one; null if the node knew of none. */
  readonly replaces: string | null;
};

/** A deposed primary's copy, which no resync may overwrite. */
export type DivergedCopy = {
  readonly writes: LoneWrites;
  /**
   * Evidence that makes an operator's decision unnecessary: the peer's force `replaced` this very
   * history, or this disk is a `restored` snapshot whose writes the peer received later.
   */
  readonly unless: "replaced" | "restored" | null;
};

/** Stored on the replicated directories while they may hold writes that the peer lacks. */
export type LoneCopy = {
  /** The history that contains these writes; null for a diverged copy, which none contains. */
  readonly historyId: string | null;
  readonly writes: LoneWrites;
};

/** `writes` is null if the node has not reported them. */
export type HistorySummary = { readonly nodeId: NodeId; readonly writes: LoneWrites | null };

export type Divergence = {
  readonly preserved: HistorySummary;
  readonly other: HistorySummary;
  readonly isOtherPrimary: boolean;
};
