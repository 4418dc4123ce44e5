import { expect, test } from "vitest";
import { betterSample, clockSample } from "./clock-offset.ts";

/** The server's clock is `aheadMs` ahead, and is read 10 ms after the request left. */
const answer = (sentAtMs: number, tookMs: number, aheadMs = 0) =>
  clockSample(sentAtMs + 10 + aheadMs, sentAtMs + tookMs, tookMs);
const quick = answer(0, 20);

test("a slow answer does not spoil the estimate", () => {
  expect(betterSample(quick, answer(5000, 1500))).toMatchObject({ offsetMs: 0, errorMs: 10 });
});

test.each([
  ["is more exact", answer(5000, 12)],
  ["shows that a clock was stepped", answer(5000, 100, 3000)],
  ["comes minutes later", answer(600_000, 1500)],
])("an answer that %s replaces it", (_, fresh) => {
  expect(betterSample(quick, fresh)).toBe(fresh);
});
