import { afterAll, beforeAll, describe, expect, onTestFailed, test } from "vitest";
import { extraUnless, shortOrLong } from "#model/testing/length.ts";
import { canStepClocks } from "../../lab/wall-clock.ts";
import type { Scenario } from "./scenario.ts";
import { LONG_WAIT_MS, World } from "./world.ts";

const ROUNDS = Number(process.env["MIRRORFARM_ROUNDS"] || 1);
/** Each wait has its own limit. The longest scenario runs for an hour without the control plane. */
const SCENARIO_MS_MAX = shortOrLong(300_000, 4_500_000);

/**
 * Runs fault scenarios in sequence on one lab cluster. Each one begins with an in-sync
 * pair and clients that append continuously. After each, no acknowledged entry may be missing, the
 * pair must be in sync again, and exactly one node may serve. Times are printed, not asserted.
 *
 * `npm run test:long -- faults` runs each scenario with the durations
 * and counts of the matrix, `--rounds N` times.
 */
export function runScenarios(
  scenarios: readonly Scenario[],
  options: Parameters<typeof World.create>[0] = {},
): void {
  let world: World;

  beforeAll(async () => {
    world = await World.create(options);
  }, 180_000);

  afterAll(async () => {
    console.log(`measured, in ms: ${JSON.stringify(world?.measured, null, 2)}`);
    await world?.end();
  }, 60_000);

  const rounds = Array.from({ length: ROUNDS }, (_, index) => index + 1);
  describe.each(rounds)("round %i", () => {
    for (const scenario of scenarios) {
      test.skipIf(scenario.needsClock === true && !canStepClocks)(
        `${scenario.id}: ${scenario.title}`,
        { ...extraUnless(!scenario.isExtra), timeout: SCENARIO_MS_MAX },
        async () => {
          onTestFailed(async ({ task }) => {
            const errors = task.result?.errors?.map(({ stack }) => stack).join();
            console.log(`${scenario.id} failed: ${errors}\n${world.cluster.logs()}`);
            await world.repair();
          });
          const primary = await world.waitUntilInSync();
          await scenario.run(world, primary);
          await world.expectHealthy();
        },
      );
    }

    test(
      "in the end both copies are equal",
      async () => {
        expect(await world.sameTrees()).toBe(true);
        // Reports must match their schema under every fault.
        expect(world.cluster.logs()).not.toMatch(
          /Invalid input|invalid value|missing: provide|too (many|few) (items|characters)/,
        );
      },
      LONG_WAIT_MS,
    );
  });
}
