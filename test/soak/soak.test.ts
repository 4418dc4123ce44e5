import { expect, test } from "vitest";
import { lacking } from "../setup/needs.ts";
import { ACTIONS } from "./actions.ts";
import { Soak, whyNoSoak } from "./soak.ts";

const LACKING = lacking("a soak lab", whyNoSoak());
/** A number of steps rather than a duration, so that every machine runs the same ones. */
const STEPS = 4;
/** Begins with edit-secondary, enabled-at-boot, missing-disk and rollback, in some order. */
const SEED = 1415;

test.skipIf(LACKING !== "")(`an operator's work loses no commit${LACKING}`, async ({ signal }) => {
  const soak = new Soak({
    seed: SEED,
    minutes: Number.POSITIVE_INFINITY,
    steps: STEPS,
    actions: ACTIONS,
    failover: "power-cut",
  });
  signal.addEventListener("abort", () => soak.interrupt());
  const { steps, commits } = await soak.run();
  expect(steps).toHaveLength(STEPS);
  expect(Math.min(...Object.values(commits))).toBeGreaterThan(100);
});
