import { expect, test } from "vitest";
import { isRehearsalDue } from "./rehearsal-schedule.ts";

const HOUR = 3_600_000;
const NEVER = Number.POSITIVE_INFINITY;

test.each([
  ["a recent start", {}, false],
  ["a start a week ago", { proofMs: 168 * HOUR }, true],
  ["a change", { proofMs: NEVER }, true],
  ["a change a minute ago", { proofMs: NEVER, waitingMs: 60_000 }, false],
  ["a change soon after a rehearsal", { proofMs: NEVER, lastAttemptMs: HOUR - 1 }, false],
  ["a failure an hour ago", { hasFailed: true, lastAttemptMs: HOUR }, true],
])("after %s, a rehearsal is due: %j %s", (_, change, expected) => {
  expect(
    isRehearsalDue({
      waitingMs: HOUR,
      proofMs: HOUR,
      lastAttemptMs: NEVER,
      hasFailed: false,
      ...change,
    }),
  ).toBe(expected);
});
