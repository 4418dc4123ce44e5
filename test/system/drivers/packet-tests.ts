/**
 * End-to-end tests of a platform's address drivers, with one module per driver. After the primary
 * is killed, client packets must reach the other node, even if an older epoch's call completes
 * late.
 */
import { expect, onTestFinished, test } from "vitest";
import { longUnless, PART, ROUNDS, shortOrLong } from "#model/testing/length.ts";
import { other } from "../../lab/cluster.ts";
import { Prng } from "../../simulation/sim/prng.ts";
import { FailoverMetrics } from "./measures.ts";
import { planRandomFaults } from "./random-faults.ts";
import type { Platform } from "./rigs.ts";
import { DriversWorld } from "./world.ts";

const KILLS = shortOrLong(2, 20 * ROUNDS);
const KILL_MS_MAX = 600_000;

async function createWorld(
  options: Parameters<typeof DriversWorld.create>[0],
): Promise<DriversWorld> {
  const world = await DriversWorld.create(options);
  onTestFinished(async ({ task }) => {
    if (task.result?.state === "fail") console.log(world.cluster.logs());
    expect(await world.end()).toEqual([]);
  });
  return world;
}

export function definePacketTests(platform: Platform): void {
  test("every address moves to the new primary and is restored after an older epoch's delayed call", async () => {
    const world = await createWorld({
      platform,
      timeFactor: 5,
      delaysFirstMoves: true,
      hasTypicalDelays: false,
      // Addresses start on node1, so preferring node2 makes each move once before the kill.
      defaultPrimary: "node2",
    });
    const reverted = await oneKill(world);
    // The other platforms reject a call that is based on stale state.
    if (platform === "aws") expect(reverted).not.toEqual([]);
  });

  test("every address follows repeated failovers under random cloud faults", {
    ...longUnless(platform === "aws", PART),
    timeout: KILLS * KILL_MS_MAX,
  }, async () => {
    const delays = { timeFactor: 1, delaysFirstMoves: false, hasTypicalDelays: true };
    await manyKills(await createWorld({ platform, ...delays, defaultPrimary: "alone" }));
  });
}

/** Returns the modules whose address a delayed call briefly moved back. */
async function oneKill(world: DriversWorld): Promise<readonly string[]> {
  const primary = await world.waitUntilPaired();
  await Promise.all(world.modules.map(({ module }) => world.waitUntilConverged(module, null)));
  await world.kill(primary);
  const outcomes = await Promise.all(
    world.modules.map(async ({ module, isProbeDriven }) => {
      const view = await world.waitUntilConverged(module, primary);
      expect(view.witness?.primary).toBe(other(primary));
      // Complete the delayed calls of the dead primary's epoch.
      const hasLanded = await world.clouds.landNow(module);
      await new Promise((resolve) => setTimeout(resolve, 500));
      const wasReverted = !world.clouds.reached(module).includes(other(primary));
      await world.waitUntilConverged(module, primary);
      return { module, isProbeDriven, hasLanded, wasReverted };
    }),
  );
  // A secondary must never answer, although it runs the service and balancers can fail open.
  for (const { module } of outcomes) {
    expect([module, ...world.packets.nodesOf(module)]).toEqual([module, primary, other(primary)]);
  }
  // Check that the test really delayed a call for each driver that makes one.
  for (const { module, isProbeDriven, hasLanded } of outcomes) {
    expect(`${module} ${hasLanded}`).toBe(`${module} ${!isProbeDriven}`);
  }
  return outcomes.flatMap(({ module, wasReverted }) => (wasReverted ? [module] : []));
}

async function manyKills(world: DriversWorld): Promise<void> {
  const seed = Date.now() % 1_000_000;
  console.log(`faults of seed ${seed}`);
  const measures = new FailoverMetrics(world);
  for (let kill = 1; kill <= KILLS; kill += 1) {
    const primary = await world.waitUntilPaired();
    await Promise.all(world.modules.map(({ module }) => world.waitUntilConverged(module, null)));
    await measures.begin();
    planRandomFaults(world.clouds, new Prng(seed).fork(`kill ${kill}`));
    await world.kill(primary);
    await Promise.all(
      world.modules.map(async ({ module }) => {
        const view = await world.waitUntilConverged(module, primary);
        await measures.end(module, view);
        world.clouds.heal(module);
      }),
    );
    console.log(`${kill} of ${KILLS} kills\n${measures.table()}`);
    await world.boot(primary);
  }
  await world.waitUntilPaired();
  await Promise.all(world.modules.map(({ module }) => world.waitUntilConverged(module, null)));
}
