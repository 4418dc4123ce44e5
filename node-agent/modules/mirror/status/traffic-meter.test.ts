import { expect, test } from "vitest";
import { LatencyHistogram } from "#model/replication/latency-histogram.ts";
import type { EngineMetrics } from "../../../storage/engine-port.ts";
import { TrafficMeter } from "./traffic-meter.ts";

const NONE: EngineMetrics = {
  operationsSubmitted: 0,
  bytesSubmitted: 0,
  bytesUnacknowledged: 0,
  changeWaitMs: 0,
  changesAlone: 0,
  bytesAlone: 0,
  operationsApplied: 0,
  bytesSent: 0,
  bytesReceived: 0,
  latencies: [],
  operationsUnacknowledged: 0,
  oldestUnacknowledgedMs: 0,
  repliesHeld: 0,
  requestsPending: 0,
};

test("rates and latencies cover only the interval between two readings", () => {
  const meter = new TrafficMeter();
  const latencies = new LatencyHistogram();
  const read = (parts: Partial<EngineMetrics>, atMs: number) =>
    meter.read({ ...NONE, latencies: latencies.counts, ...parts }, atMs);
  latencies.add(5000);
  expect(read({ operationsSubmitted: 100, bytesSubmitted: 1000 }, 1000)).toBeNull();
  for (let n = 0; n < 99; n += 1) latencies.add(0.2);
  latencies.add(30);
  expect(read({ operationsSubmitted: 300, bytesSubmitted: 9000, bytesSent: 900 }, 3000)).toEqual({
    intervalMs: 2000,
    operationsPerSecond: 100,
    bytesPerSecond: 4000,
    sentBytesPerSecond: 450,
    acknowledgement: {
      count: 100,
      medianMs: 0.25,
      p99Ms: 0.25,
      buckets: [
        { upToMs: 0.25, count: 99 },
        { upToMs: 32, count: 1 },
      ],
    },
  });
  expect(
    read({ operationsSubmitted: 300, bytesSubmitted: 9000, bytesSent: 900 }, 4000),
  ).toMatchObject({
    operationsPerSecond: 0,
    acknowledgement: null,
  });
});

test("a reading that comes too soon repeats the last rates, and a new engine resets them", () => {
  const meter = new TrafficMeter();
  const read = (operationsSubmitted: number, atMs: number) =>
    meter.read({ ...NONE, operationsSubmitted }, atMs);
  read(0, 0);
  const reading = read(10, 1000);
  expect(reading?.operationsPerSecond).toBe(10);
  expect(read(11, 1001)).toBe(reading);
  expect(read(3, 2000)).toBeNull();
  expect(read(5, 3000)?.operationsPerSecond).toBe(2);
});

test.each(["bytesSubmitted", "bytesSent"])("a reset of %s gives no negative rate", (counter) => {
  const meter = new TrafficMeter();
  meter.read({ ...NONE, operationsSubmitted: 5, [counter]: 900 }, 0);
  expect(meter.read({ ...NONE, operationsSubmitted: 9 }, 1000)).toBeNull();
});

test("a latency beyond the last bucket is counted, but has no percentile", () => {
  const meter = new TrafficMeter();
  meter.read({ ...NONE, latencies: [0] }, 0);
  const latencies = new LatencyHistogram();
  latencies.add(60_000);
  const reading = meter.read({ ...NONE, latencies: latencies.counts }, 1000)?.acknowledgement;
  expect(reading).toEqual({
    count: 1,
    medianMs: null,
    p99Ms: null,
    buckets: [{ upToMs: null, count: 1 }],
  });
});
