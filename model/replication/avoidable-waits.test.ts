import { expect, test } from "vitest";
import { NO_WAITS, watchWaits } from "./avoidable-waits.ts";

/** Each sample is the time and the total of the waits, in seconds. */
const shareAfter = (...samples: ([number, number] | null)[]) =>
  samples
    .map((one) => one && { atMs: one[0] * 1000, waitedMs: one[1] * 1000 })
    .reduce(watchWaits, NO_WAITS).finding?.share;

test("waits count once they exceed a fifth of a minute", () => {
  expect(shareAfter([0, 0], [10, 10])).toBeUndefined();
  expect(shareAfter([0, 0], [10, 10], [60, 12])).toBeUndefined();
  expect(shareAfter([0, 0], [10, 10], [60, 30])).toBe(0.5);
});

test("the finding ends after a quiet hour, or with the role", () => {
  expect(shareAfter([0, 0], [60, 30], [3_000, 30])).toBe(0.5);
  expect(shareAfter([0, 0], [60, 30], [3_660, 30])).toBeUndefined();
  expect(shareAfter([0, 0], [60, 30], null)).toBeUndefined();
});

test("a new engine begins a new window", () => {
  expect(shareAfter([0, 500], [50, 0], [70, 20])).toBeUndefined();
  expect(shareAfter([0, 500], [50, 0], [110, 30])).toBe(0.5);
});
