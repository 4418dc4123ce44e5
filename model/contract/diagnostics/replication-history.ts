import * as z from "zod/mini";
import { MissingNode } from "../agent/node-queries.ts";
import { Count, NodeName, UnixMs } from "../common.ts";

export const HISTORY_RANGE_MS_DEFAULT = 3_600_000;
export const HISTORY_RANGE_MS_MAX = 7 * 86_400_000;
/** Per node and response. */
export const HISTORY_POINTS_MAX = 300;

/** Null: not measured in this interval, which is different from zero. */
const Measurement = z.nullable(z.number().check(z.nonnegative()));

/** The interval of `spanMs` that ends at `atMs`. Rates are averages; the rest are maxima. */
export const HistoryPoint = z.object({
  atMs: UnixMs,
  spanMs: Count,
  /** Of the application's writes, on the primary. */
  bytesPerSecond: Measurement,
  operationsPerSecond: Measurement,
  /** How long writes waited for the peer's acknowledgement. */
  medianMs: Measurement,
  p99Ms: Measurement,
  resyncBytesPerSecond: Measurement,
  resyncRemainingBytes: Measurement,
});
export type HistoryPoint = z.infer<typeof HistoryPoint>;

export const HistoryPoints = z.array(HistoryPoint).check(z.maxLength(HISTORY_POINTS_MAX + 2));

export const ReplicationHistory = z.object({
  fromMs: UnixMs,
  toMs: UnixMs,
  /** Oldest first, on the control plane's clock. */
  nodes: z.array(z.object({ nodeId: NodeName, points: HistoryPoints })),
  missing: z.array(MissingNode),
});
export type ReplicationHistory = z.infer<typeof ReplicationHistory>;
