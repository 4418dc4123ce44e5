import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { NodeReport } from "#model/contract/agent/report.ts";
import { err, ok } from "#model/shared/result.ts";
import { EventOutbox } from "./event-outbox.ts";
import { Reporter } from "./reporter.ts";

const NEXT_MS = 5_000;
const ANSWER = { serverTimeMs: 0, configurationVersion: 1, commandsWaiting: 0 };
let sent: NodeReport[] = [];
let outcomes: (() => Promise<boolean>)[] = [];
let events: EventOutbox;
let reporter: Reporter;

beforeEach(() => {
  vi.useFakeTimers();
  [sent, outcomes] = [[], []];
  events = new EventOutbox("run1", () => 0);
  reporter = new Reporter({
    client: {
      report: async (report) => {
        sent.push(report);
        const isReachable = (await outcomes.shift()?.()) ?? true;
        return isReachable
          ? ok({ ...ANSWER, nextReportMs: NEXT_MS })
          : err({ kind: "unknown", detail: "connection refused" });
      },
    },
    events,
    report: async () => ({
      agentVersion: "1",
      bootId: "b",
      instanceId: "run1",
      sentAtMs: 0,
      modules: [],
      links: [],
      events: [...events.take(2)],
    }),
    jitter: (durationMs) => durationMs,
    reachability: { noteSuccess: () => undefined, noteFailure: () => undefined },
    log: () => undefined,
  });
});
afterEach(() => {
  reporter.stop();
  vi.useRealTimers();
});
const addEvent = (text: string) => events.add({ kind: "decided", severity: "I", text });
const texts = () => sent.map((report) => report.events.map((event) => event.text).join());

test("several changes share one report, and the next follows at the requested interval", async () => {
  for (let change = 0; change < 5; change += 1) reporter.soon();
  await vi.advanceTimersByTimeAsync(1_000);
  expect(sent).toHaveLength(1);
  await vi.advanceTimersByTimeAsync(NEXT_MS);
  expect(sent).toHaveLength(2);
});

test("a change is reported before the next scheduled report", async () => {
  reporter.soon();
  await vi.advanceTimersByTimeAsync(1_000);
  reporter.soon();
  await vi.advanceTimersByTimeAsync(100);
  expect(sent).toHaveLength(2);
});

test("events are sent again until a report succeeds", async () => {
  outcomes = [async () => false];
  addEvent("one");
  reporter.soon();
  await vi.advanceTimersByTimeAsync(500);
  await vi.advanceTimersByTimeAsync(1_000);
  await vi.advanceTimersByTimeAsync(NEXT_MS);
  expect(texts()).toEqual(["one", "one", ""]);
});

test("after a failed report, changes do not shorten the backoff of one second", async () => {
  outcomes = [async () => false];
  reporter.soon();
  await vi.advanceTimersByTimeAsync(100);
  for (let change = 0; change < 8; change += 1) {
    reporter.soon();
    await vi.advanceTimersByTimeAsync(100);
  }
  expect(sent).toHaveLength(1);
  await vi.advanceTimersByTimeAsync(500);
  expect(sent).toHaveLength(2);
});

test("events that do not fit into one report follow at once", async () => {
  for (const text of ["one", "two", "three"]) addEvent(text);
  reporter.soon();
  await vi.advanceTimersByTimeAsync(500);
  expect(texts()).toEqual(["one,two", "three"]);
});

test("a change during a report causes another report after it, not a concurrent one", async () => {
  const slow = Promise.withResolvers<boolean>();
  outcomes = [() => slow.promise];
  reporter.soon();
  await vi.advanceTimersByTimeAsync(100);
  reporter.soon();
  await vi.advanceTimersByTimeAsync(2_000);
  expect(sent).toHaveLength(1);
  slow.resolve(true);
  await vi.advanceTimersByTimeAsync(100);
  expect(sent).toHaveLength(2);
});

test("stopping cancels a scheduled report", async () => {
  reporter.soon();
  reporter.stop();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(sent).toHaveLength(0);
});

test("after a stop, only an explicit report is sent", async () => {
  reporter.stop();
  reporter.soon();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(sent).toHaveLength(0);
  await reporter.now();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(sent).toHaveLength(1);
});

test("a flush waits for a report that began after it, but only up to a limit", async () => {
  const inFlight = Promise.withResolvers<boolean>();
  outcomes.push(() => inFlight.promise);
  const timedOut = reporter.flush().then(() => sent.length);
  await vi.advanceTimersByTimeAsync(3_000);
  expect(await timedOut).toBe(1);
  const flushed = reporter.flush().then(() => sent.length);
  inFlight.resolve(true);
  await vi.advanceTimersByTimeAsync(100);
  expect(await flushed).toBe(2);
});
