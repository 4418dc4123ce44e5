import { describe, expect, test } from "vitest";
import { fc } from "../testing/random-cases.ts";
import {
  countsSince,
  LATENCY_BOUNDS_MS,
  LatencyHistogram,
  quantileMs,
  totalOf,
} from "./latency-histogram.ts";

describe("a histogram of latencies", () => {
  test("a bucket includes its upper bound", () => {
    for (const [index, bound] of LATENCY_BOUNDS_MS.entries()) {
      const histogram = new LatencyHistogram();
      histogram.add(bound);
      histogram.add(bound * 1.001);
      expect(histogram.counts[index]).toBe(1);
      expect(histogram.counts[index + 1]).toBe(1);
    }
  });

  test("counts zero, negative and infinite values in the outer buckets", () => {
    const histogram = new LatencyHistogram();
    for (const ms of [0, -5, 1e9, Number.POSITIVE_INFINITY]) histogram.add(ms);
    expect(histogram.counts[0]).toBe(2);
    expect(histogram.counts.at(-1)).toBe(2);
  });

  test("a quantile is between the exact value and twice that value", async () => {
    const times = fc.array(fc.double({ min: 0.04, max: 10_000, noNaN: true }), { minLength: 1 });
    await fc.assert(
      fc.property(times, fc.constantFrom(0.5, 0.9, 0.99, 1), (samples, share) => {
        const histogram = new LatencyHistogram();
        for (const ms of samples) histogram.add(ms);
        const sorted = [...samples].sort((a, b) => a - b);
        const exact = sorted[Math.max(0, Math.ceil(share * samples.length) - 1)] ?? 0;
        const estimate = quantileMs(histogram.counts, share) ?? 0;
        expect(estimate).toBeGreaterThanOrEqual(exact);
        expect(estimate).toBeLessThanOrEqual(2 * exact);
      }),
    );
  });

  test("subtracts an earlier reading, and has no quantile without samples", () => {
    const histogram = new LatencyHistogram();
    histogram.add(1);
    const before = histogram.counts;
    expect(quantileMs(countsSince(before, before), 0.5)).toBeNull();
    histogram.add(100);
    const since = countsSince(histogram.counts, before);
    expect(totalOf(since)).toBe(1);
    expect(quantileMs(since, 0.5)).toBe(128);
  });
});
