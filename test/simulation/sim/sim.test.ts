import { describe, expect, test } from "vitest";
import { runBatch } from "./batch.ts";
import { runPlan } from "./run.ts";
import { planOf } from "./swarm.ts";
import { SHORT_BATCH } from "./testing/short-batch.ts";

/** Half an hour of this seed has a quiet stretch that is long enough to be skipped. */
const SEED_WITH_IDLE_TIME = 2;

describe("determinism", () => {
  test("a seed gives the same trace twice", async () => {
    const plan = planOf(7, 120 / 3600);
    const [first, second] = [await runPlan(plan), await runPlan(plan)];
    expect(second.hash).toBe(first.hash);
    expect(second.steps).toBe(first.steps);
    expect(first.operations).toBeGreaterThan(0);
  });

  test("different seeds give different traces", async () => {
    const [first, second] = [await runPlan(planOf(7, 0.03)), await runPlan(planOf(8, 0.03))];
    expect(second.hash).not.toBe(first.hash);
  });

  test("skipping idle time does not change the trace", async () => {
    const plan = planOf(SEED_WITH_IDLE_TIME, 0.5);
    const short = await runPlan(plan, { skipsIdleTime: true });
    const whole = await runPlan(plan, { skipsIdleTime: false });
    expect(short.covered).toContain("skipped");
    expect(short.steps).toBeLessThan(whole.steps);
    expect(short.hash).toBe(whole.hash);
    expect(short.simulatedMs).toBe(whole.simulatedMs);
  });
});

test("stale witness reads cause a violation, and the reported seed reproduces it", async () => {
  const found = await runBatch({ ...SHORT_BATCH, first: 1, seeds: 50, staleReads: true });
  expect(found.violations).toHaveLength(1);
  const seed = found.violations[0]?.seed ?? 0;
  const again = await runBatch({ ...SHORT_BATCH, first: seed, seeds: 1, staleReads: true });
  expect(again.violations[0]?.text).toBe(found.violations[0]?.text);
  expect(found.violations[0]?.replay).toContain(`--seed ${seed}`);
});
