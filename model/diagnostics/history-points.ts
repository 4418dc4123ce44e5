import type { ReplicationFacts } from "../contract/agent/report.ts";
import type { HistoryPoint } from "../contract/diagnostics/replication-history.ts";
import { LATENCY_BOUNDS_MS } from "../replication/latency-histogram.ts";

export type Measure = Exclude<keyof HistoryPoint, "atMs" | "spanMs">;

/** Null if the node neither serves nor resyncs. */
export function pointOf(
  { traffic, resync }: Pick<ReplicationFacts, "traffic" | "resync">,
  atMs: number,
  spanMs: number,
): HistoryPoint | null {
  if (!traffic && !resync) return null;
  const latency = (name: "medianMs" | "p99Ms"): number | null =>
    traffic?.acknowledgement
      ? (traffic.acknowledgement[name] ?? LATENCY_BOUNDS_MS.at(-1) ?? null)
      : null;
  return {
    atMs,
    spanMs,
    bytesPerSecond: traffic?.bytesPerSecond ?? null,
    operationsPerSecond: traffic?.operationsPerSecond ?? null,
    medianMs: latency("medianMs"),
    p99Ms: latency("p99Ms"),
    resyncBytesPerSecond: resync?.bytesPerSecond ?? null,
    resyncRemainingBytes: resync ? Math.max(0, resync.totalBytes - resync.doneBytes) : null,
  };
}

/** Percentiles cannot be averaged, so the highest one stands for the interval. */
export function mergePoints(points: readonly HistoryPoint[]): HistoryPoint {
  const measured = (name: Measure) => points.filter((point) => point[name] !== null);
  const highest = (name: Measure): number | null => {
    const values = measured(name).map((point) => point[name] ?? 0);
    return values.length === 0 ? null : Math.max(...values);
  };
  const average = (name: Measure): number | null => {
    const spanMs = measured(name).reduce((sum, point) => sum + point.spanMs, 0);
    const total = points.reduce((sum, point) => sum + (point[name] ?? 0) * point.spanMs, 0);
    return spanMs === 0 ? null : Math.round((10 * total) / spanMs) / 10;
  };
  const atMs = Math.max(...points.map((point) => point.atMs));
  return {
    atMs,
    spanMs: atMs - Math.min(...points.map((point) => point.atMs - point.spanMs)),
    bytesPerSecond: average("bytesPerSecond"),
    operationsPerSecond: average("operationsPerSecond"),
    medianMs: highest("medianMs"),
    p99Ms: highest("p99Ms"),
    resyncBytesPerSecond: average("resyncBytesPerSecond"),
    resyncRemainingBytes: highest("resyncRemainingBytes"),
  };
}

/** At most one point per step, oldest first. */
export function thinPoints(points: readonly HistoryPoint[], stepMs: number): HistoryPoint[] {
  const steps = new Map<number, HistoryPoint[]>();
  for (const point of points.toSorted((a, b) => a.atMs - b.atMs)) {
    const step = Math.floor(point.atMs / stepMs);
    steps.set(step, [...(steps.get(step) ?? []), point]);
  }
  return [...steps.values()].map(mergePoints);
}
