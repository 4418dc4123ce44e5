import type { ReplicationTraffic } from "#model/contract/agent/report.ts";
import {
  countsSince,
  LATENCY_BOUNDS_MS,
  type LatencyCounts,
  quantileMs,
  totalOf,
} from "#model/replication/latency-histogram.ts";
import type { BootMs } from "#model/shared/ids.ts";
import type { EngineMetrics } from "../../../storage/engine-port.ts";

type Sample = { readonly atMs: BootMs; readonly metrics: EngineMetrics };

/** Rates over a shorter interval would be mostly noise. */
const INTERVAL_MS_MIN = 200;

/** A new engine's counters start at zero, but some may already have passed the old engine's. */
const isReset = (now: EngineMetrics, before: EngineMetrics): boolean =>
  now.operationsSubmitted < before.operationsSubmitted ||
  now.bytesSubmitted < before.bytesSubmitted ||
  now.bytesSent < before.bytesSent ||
  countsSince(now.latencies, before.latencies).some((count) => count < 0);

/** Computes rates from consecutive readings of an engine's counters. */
export class TrafficMeter {
  #previousSample: Sample | null = null;
  #last: ReplicationTraffic | null = null;

  /** Null until there are two readings of one engine. */
  read(metrics: EngineMetrics, atMs: BootMs): ReplicationTraffic | null {
    const previous = this.#previousSample;
    if (previous === null || isReset(metrics, previous.metrics)) {
      this.#previousSample = { atMs, metrics };
      this.#last = null;
      return null;
    }
    const intervalMs = Math.round(atMs - previous.atMs);
    if (intervalMs < INTERVAL_MS_MIN) return this.#last;
    this.#previousSample = { atMs, metrics };
    const perSecond = (counter: (counters: EngineMetrics) => number): number =>
      Math.round(((counter(metrics) - counter(previous.metrics)) * 10_000) / intervalMs) / 10;
    this.#last = {
      intervalMs,
      operationsPerSecond: perSecond(({ operationsSubmitted }) => operationsSubmitted),
      bytesPerSecond: perSecond(({ bytesSubmitted }) => bytesSubmitted),
      sentBytesPerSecond: perSecond(({ bytesSent }) => bytesSent),
      acknowledgement: acknowledgementOf(
        countsSince(metrics.latencies, previous.metrics.latencies),
      ),
    };
    return this.#last;
  }
}

function acknowledgementOf(counts: LatencyCounts): ReplicationTraffic["acknowledgement"] {
  const count = totalOf(counts);
  if (count === 0) return null;
  const bound = (share: number): number | null => {
    const ms = quantileMs(counts, share);
    return ms === null || !Number.isFinite(ms) ? null : ms;
  };
  const buckets = counts
    .map((count, index) => ({ upToMs: LATENCY_BOUNDS_MS[index] ?? null, count }))
    .filter((bucket) => bucket.count > 0);
  return { count, medianMs: bound(0.5), p99Ms: bound(0.99), buckets };
}
