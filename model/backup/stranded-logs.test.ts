import { expect, test } from "vitest";
import { type LogSummary, Logs } from "./archive-logs.ts";
import { awaitedLogs, offeredLogs, segmentToCopy } from "./stranded-logs.ts";

const log = (id: string, fromMs: number, follows: string, end?: string): LogSummary => ({
  ...{ id, fromMs, follows, end },
  ...{ toMs: fromMs + 9, segments: 3, plainBytes: 0, storedBytes: 0 },
});
const archive = (baseLogs: string[], ...logs: (LogSummary & { isDamaged?: boolean })[]) => ({
  logs: new Logs(logs),
  baseLogs,
});

const OLD = log("a", 0, "a.0", "ff.7");
const PROMOTED = log("b", 10, "ff.7", "c.0");
const BASED = log("c", 20, "c.0");
const OFFER = offeredLogs(archive(["c"], BASED, PROMOTED));

test("a new primary offers its logs before its base, and the first segment after it", () => {
  expect(OFFER).toEqual([PROMOTED, { ...BASED, segments: 1 }]);
});

test.each([
  [true, [PROMOTED]],
  [false, []],
])("a stranded log stays only while the next base keeps its archive (%s)", (keepsArchive, kept) => {
  const bases = [
    { log: "d", atMs: 30, keepsArchive: true },
    { log: "c", atMs: 20, keepsArchive },
  ];
  expect(awaitedLogs(new Logs([BASED, PROMOTED]), bases)).toEqual(kept);
});

test("all of a log is offered until its base is complete", () => {
  expect(offeredLogs(archive([], BASED, PROMOTED))).toEqual([PROMOTED, BASED]);
});

test("a shared repository strands no log, and neither does an expired base", () => {
  expect(offeredLogs(archive(["a", "c"], OLD, PROMOTED, BASED))).toEqual([]);
  expect(offeredLogs(archive([], OLD))).toEqual([]);
});

test.each([
  ["has only its own log", [OLD], { id: "b", number: 0 }],
  [
    "has a part of the next",
    [OLD, { ...PROMOTED, segments: 2, end: undefined }],
    { id: "b", number: 2 },
  ],
  ["has all stranded logs", [OLD, PROMOTED], { id: "c", number: 0 }],
  ["overlaps the next base", [OLD, PROMOTED, { ...BASED, segments: 1 }], null],
  ["has crashed", [{ ...OLD, end: undefined }], null],
  ["made a change that its peer lacks", [{ ...OLD, end: "ff.8" }], null],
  ["has a damaged log", [{ ...OLD, isDamaged: true }], null],
])("the segment to copy if the old primary %s", (_, logs, segment) => {
  expect(segmentToCopy(archive(["a"], ...logs), OFFER)).toEqual(segment);
});
