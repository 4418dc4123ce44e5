import { beforeEach, expect, test } from "vitest";
import type { ComparisonResult, LastComparison } from "#model/contract/status/comparison.ts";
import type { ModuleEvent } from "../../../platform/reports/module-event.ts";
import { done } from "../../../platform/reports/outcome.ts";
import { FakeEngine } from "../testing/fake-engine.ts";
import { CopyComparisons } from "./copy-comparisons.ts";

const HOUR = 3_600_000;
const EQUAL: ComparisonResult = {
  files: 12,
  bytes: 34_000_000,
  durationMs: 2000,
  first: [],
  differences: 0,
  unsettled: 0,
};
const LOCATION = { tree: 0, path: "a/b", offsetBytes: null, lengthBytes: null };
const DIFFERENT: ComparisonResult = {
  ...EQUAL,
  differences: 3,
  first: [{ ...LOCATION, kind: "missing" }],
};

let engine: FakeEngine;
let comparisons: CopyComparisons;
let isServing = true;
let nowMs = 0;
let saved: LastComparison | null = null;
let events: ModuleEvent[] = [];
let hasSessionKeys = true;
const upgradeCheck = { isDue: false };
beforeEach(() => {
  [hasSessionKeys, upgradeCheck.isDue] = [true, false];
  engine = new FakeEngine();
  [isServing, nowMs, saved, events] = [true, 1000 * HOUR, null, []];
  comparisons = new CopyComparisons({
    module: {
      data: {
        get engine() {
          return engine;
        },
        get isServing() {
          return isServing;
        },
      },
      durable: { epoch: 7 },
    },
    moduleId: "shop",
    peer: "node2",
    trees: ["/srv/shop"],
    bytesPerSecondMax: null,
    schedule: { everyMs: 24 * HOUR, fromHour: new Date(nowMs).getHours() },
    upgradeCheck,
    hasSessionKeys: () => hasSessionKeys,
    discardRepairRound: () => undefined,
    read: () => saved,
    write: (last) => {
      saved = last;
    },
    nowUnixMs: () => nowMs,
    hourOf: (atMs) => new Date(atMs).getHours(),
    emit: (event) => events.push(event),
  });
});
const endComparison = (result: ComparisonResult | null, why = ""): void =>
  comparisons.onEngineEvent({ kind: "comparisonEnded", result, why });

test("a requested comparison is reported with its operation id, and its result as an event", async () => {
  expect(await comparisons.begin("op1")).toBe(null);
  expect(engine.calls).toEqual(["engine startComparison 7"]);
  expect(await comparisons.begin("op2")).toBe("a comparison is already running");
  expect(comparisons.poll(null).running).toMatchObject({ id: "op1" });
  endComparison(EQUAL);
  expect(comparisons.poll(null)).toMatchObject({ running: null, last: { id: "op1" } });
  expect(events.at(-1)).toMatchObject({ severity: "I", data: { outcome: "equal" } });
});

test("a difference is critical, names its path and the remedy, and lasts until a full resync", () => {
  endComparison(DIFFERENT);
  expect(events.at(-1)).toMatchObject({ severity: "C", kind: "comparisonFinished" });
  const text = events.at(-1)?.text ?? "";
  expect(text).toContain("in 3 locations, first: /srv/shop/a/b is missing on node2");
  expect(text).toContain("mirrorfarm replication resync shop --full --node node2");
  // An aborted comparison does not clear the difference.
  endComparison(null, "the secondary has left the live stream");
  expect(saved).toMatchObject({ outcome: "different", isMended: false });
  comparisons.onFullResync();
  expect(saved).toMatchObject({ isMended: true });
});

test("an aborted comparison has the outcome unknown", () => {
  endComparison(null, "it was cancelled");
  expect(saved).toMatchObject({ outcome: "unknown", result: null });
  expect(saved?.text).toContain("aborted without a result: it was cancelled");
});

test("a secondary saves the result with missing and extra swapped, and emits no event", () => {
  isServing = false;
  endComparison(DIFFERENT);
  expect(events).toEqual([]);
  expect(saved?.text).toContain("/srv/shop/a/b is on node2 only");
});

test("a scheduled comparison starts once, after the secondary has been attached for an hour", () => {
  expect(comparisons.poll(nowMs).dueAtMs).toBe(nowMs + HOUR);
  expect(engine.calls).toEqual([]);
  comparisons.poll(nowMs - 2 * HOUR);
  comparisons.poll(nowMs - 2 * HOUR);
  expect(engine.calls).toEqual(["engine startComparison 7"]);
});

test("after an upgrade of both nodes, verifications start until one has finished", () => {
  const startsAfter = (waitMs: number, attachedSinceMs: number): boolean => {
    nowMs += waitMs;
    return comparisons.poll(attachedSinceMs).running !== null;
  };
  [hasSessionKeys, upgradeCheck.isDue] = [false, true];
  expect(startsAfter(0, nowMs)).toBe(false);
  hasSessionKeys = true;
  expect(startsAfter(0, nowMs)).toBe(true);
  endComparison(null, "the secondary disconnected");
  expect(startsAfter(60_000, 0)).toBe(false);
  expect(startsAfter(0, nowMs)).toBe(true);
  engine = new FakeEngine();
  expect(startsAfter(0, 0)).toBe(false);
  expect(startsAfter(HOUR, 0)).toBe(true);
  endComparison({ ...EQUAL, unkept: 0 });
  expect(startsAfter(2 * HOUR, nowMs)).toBe(false);
});

test("if the copies become equal without a repair, the result mentions the set-aside files", () => {
  endComparison(DIFFERENT);
  endComparison(EQUAL);
  expect(saved?.text).toContain("mirrorfarm replication aside ls shop");
});

test("an operator's verification replaces an automatic one", async () => {
  comparisons.poll(nowMs - 2 * HOUR);
  const begun = comparisons.begin("op1");
  endComparison(null, "cancelled on request");
  expect(await begun).toBe(null);
  expect(comparisons.poll(null)).toMatchObject({ running: { id: "op1" }, last: null });
});

test.each([
  ["no difference clears the finding", EQUAL, "equal", false],
  ["other differences keeps the finding", DIFFERENT, "different", false],
  ["a partial result starts a full verification", { ...EQUAL, isPartial: true }, "different", true],
])("a repair that ends with %s", async (_, result, outcome, isRunning) => {
  endComparison(DIFFERENT);
  await comparisons.duringRepair("op1", async (compare) => {
    expect(await comparisons.begin("op2")).toBe("a repair is running");
    const compared = compare();
    endComparison({ ...result, isRepair: true });
    await compared;
    return done("repaired");
  });
  expect([saved?.outcome, comparisons.poll(null).running !== null]).toEqual([outcome, isRunning]);
});

test("a copy is in doubt until the upgrade check has a result, and while it differs", () => {
  upgradeCheck.isDue = true;
  expect(comparisons.poll(nowMs).isUnverified).toBe(true);
  endComparison(null, "cancelled on request");
  expect(comparisons.doubt).toBe("unverified");
  endComparison({ ...DIFFERENT, unkept: 0 });
  expect(comparisons.doubt).toBe("different");
  comparisons.onFullResync();
  expect(comparisons.doubt).toBe(null);
});
