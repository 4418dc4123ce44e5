import { expect, test } from "vitest";
import type { BackupFacts, BackupSettings } from "../contract/jobs/backups.ts";
import { isReplayTooLong, type LogSummary, Logs } from "./archive-logs.ts";
import { backupStatus } from "./backup-status.ts";
import { baseFor, restorablePeriods } from "./restore-point.ts";
import { archivedBackups } from "./retention.ts";

const HOUR_MS = 3_600_000;
const GIB = 1024 ** 3;

const log = (
  id: string,
  fromMs: number,
  toMs: number,
  rest: Partial<LogSummary> = {},
): LogSummary => ({
  id,
  fromMs,
  toMs,
  segments: 1,
  plainBytes: 0,
  storedBytes: 0,
  ...rest,
});
const idsOf = (logs: readonly LogSummary[] | null) => logs?.map(({ id }) => id);

test.each([
  ["has the last change", "aa.7", "aa.7", 11_000, 20_000],
  ["has later operations that change nothing", "aa.7", "aa.9", 11_000, 20_000],
  ["lacks the last change", "aa.7", "aa.6", 11_000, 10_000],
  ["comes from another stream", "aa.7", "bb.7", 11_000, 10_000],
  ["follows a crash", undefined, "aa.7", 11_000, 10_000],
  ["names no predecessor", undefined, undefined, 11_000, 10_000],
  ["has a clock that is far behind", "aa.7", "aa.7", 8_000, 10_000],
])("a window's end if the next log %s", (_, end, follows, fromMs, toMs) => {
  const logs = new Logs([log("a", 0, 10_000, { end }), log("b", fromMs, 20_000, { follows })]);
  expect(logs.windowOf("a")).toEqual({ fromMs: 0, toMs });
});

test("a restore needs the logs up to its time, each in its longest upload", () => {
  const short = log("a", 5, 6);
  const logs = new Logs([
    log("a", 5, 10, { segments: 2, end: "b.0" }),
    short,
    log("b", 12, 20, { follows: "b.0" }),
  ]);
  expect([4, 5, 10, 11, 20, 21].map((atMs) => idsOf(logs.pathTo("a", atMs)))).toEqual([
    ...[undefined, ["a"], ["a"], ["a", "b"], ["a", "b"], undefined],
  ]);
  expect(logs.superseded).toEqual([short]);
});

test("a window ends before a damaged log", () => {
  const damaged = { ...log("b", 10, 20, { follows: "b.0" }), isDamaged: true };
  const logs = new Logs([log("a", 0, 10, { end: "b.0" }), damaged]);
  expect([logs.windowOf("b"), logs.windowOf("a")]).toEqual([undefined, { fromMs: 0, toMs: 10 }]);
});

test("a log expires only if it is older than the kept backups, and none of them leads to it", () => {
  const logs = new Logs([
    log("old", 0, 10, { end: "a.0" }),
    log("wrongClock", 10, 20, { follows: "a.0" }),
    log("unjoined", 100, 110),
  ]);
  expect(idsOf(logs.expired([{ log: "wrongClock", atMs: 90 }]))).toEqual(["old"]);
  expect(logs.expired([])).toEqual([]);
});

test.each([
  ["24h", 4],
  ["24h,daily=30", 4],
  ["daily=30", 4],
  ["1", 4],
  ["1,1s", 2],
  ["5", 5],
  ["all", 9],
])("with --keep %s, the archive of %i bases stays", (keep, count) => {
  const bases = Array.from({ length: 9 }, (_, age) => {
    const atMs = (100 - 10 * age) * HOUR_MS;
    return { atMs, timelineMs: atMs };
  });
  expect(archivedBackups(bases, keep)).toEqual(bases.slice(0, count));
});

test("a base is due when the logs are large for the data", () => {
  const isDue = (sizes: Partial<LogSummary>, baseBytes: number) =>
    isReplayTooLong([log("a", 0, 0, sizes), log("b", 0, 0, sizes)], baseBytes);
  expect([0, 2 * GIB].map((bytes) => isDue({ plainBytes: 3 * GIB }, bytes))).toEqual([true, false]);
  expect([0, 9 * GIB].map((bytes) => isDue({ storedBytes: GIB }, bytes))).toEqual([true, false]);
});

test("overlapping windows merge, and a damaged base covers nothing", () => {
  const backups = [
    { window: { fromMs: 60, toMs: 70 } },
    { window: { fromMs: 40, toMs: 70 }, isDamaged: true },
    { window: { fromMs: 20, toMs: 30 } },
    { window: { fromMs: 10, toMs: 30 } },
    {},
  ];
  expect(restorablePeriods(backups)).toEqual([
    { fromMs: 60, toMs: 70, isGap: false },
    { fromMs: 30, toMs: 60, isGap: true },
    { fromMs: 10, toMs: 30, isGap: false },
  ]);
  expect([15, 25, 50].map((atMs) => baseFor(backups, atMs))).toEqual([
    backups[3],
    backups[2],
    undefined,
  ]);
});

test.each([
  [{}, "pending"],
  [{ archived: { atMs: HOUR_MS - 100_000 } }, "current"],
  [{ archived: { atMs: HOUR_MS - 130_000 } }, "late"],
  [{ archived: { atMs: HOUR_MS }, archiveAttempt: { atMs: HOUR_MS, error: "full" } }, "failed"],
])("with a recent base and %j, a continuous backup is %s", (archive, state) => {
  const settings: BackupSettings = {
    moduleId: "db",
    repository: { url: "/b", key: "k" },
    enabledAtMs: 0,
    everyMs: 24 * HOUR_MS,
    archiveEveryMs: 30_000,
    keep: "all",
    isAppendOnly: false,
  };
  const last = { id: "0123abcd", atMs: 0, takenOn: "node1", bytes: 0, addedBytes: 0 };
  const facts: BackupFacts = {
    enabledAtMs: 0,
    last,
    attempt: null,
    verification: null,
    ...archive,
  };
  expect(backupStatus(settings, [facts], false, HOUR_MS).state).toBe(state);
});
