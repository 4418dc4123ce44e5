import { expect, test } from "vitest";
import type { DiskSpace } from "../contract/status/usage.ts";
import { type DiskHistory, fullInSeconds, withSample } from "./disk-trend.ts";

const DISK: DiskSpace = { totalBytes: 1e4, freeBytes: 9e3, totalInodes: 1e4, freeInodes: 9e3 };

/** The estimate after each minute, in minutes. */
function estimates(minutes: number, spaceAt: (minute: number) => Partial<DiskSpace>) {
  let history: DiskHistory = [];
  return Array.from({ length: minutes + 1 }, (_, minute) => {
    history = withSample(history, { ...DISK, ...spaceAt(minute) }, minute * 60_000);
    expect(history.length).toBeLessThanOrEqual(181);
    const seconds = fullInSeconds(history);
    return seconds && seconds / 60;
  });
}

test.each(["freeBytes", "freeInodes"])("a fast loss of %s is predicted after 15 min", (key) => {
  const found = estimates(15, (minute) => ({ [key]: 4_000 - 40 * minute }));
  expect(found.slice(14)).toEqual([undefined, 85]);
});

test("slow growth is predicted a day ahead, and then without a gap", () => {
  const found = estimates(900, (minute) => ({ freeBytes: 4_000 - 2 * minute }));
  expect([found[559], found[560]]).toEqual([null, 1_440]);
  expect(found.slice(560).every((minutes) => typeof minutes === "number")).toBe(true);
});

test.each<[string, (minute: number) => number]>([
  ["one large file", (minute) => (minute < 200 ? 4_500 : 1_500)],
  ["a load that leaves half of the disk free", (minute) => Math.max(5_000, 9_000 - 10 * minute)],
  ["a log that is rotated every hour", (minute) => 4_000 - 45 * (minute % 60)],
])("%s is not a trend", (_, freeAt) => {
  const found = estimates(600, (minute) => ({ freeBytes: freeAt(minute) }));
  expect(new Set(found.slice(180))).toEqual(new Set([null]));
});

test("an enlarged disk is no longer filling up", () => {
  const found = estimates(21, (minute) =>
    minute < 21 ? { freeBytes: 4_000 - 40 * minute } : { totalBytes: 2e4, freeBytes: 13_000 },
  );
  expect(found.slice(20)).toEqual([80, null]);
});
