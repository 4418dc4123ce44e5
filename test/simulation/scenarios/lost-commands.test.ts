import { expect, test, vi } from "vitest";
import { healAndVerify } from "../sim/healing.ts";
import { pairInSync } from "../sim/testing/pair.ts";
import type { World } from "../sim/world.ts";

/** b has a new disk, and polls a control plane that was rolled back to before the installation. */
async function withoutModule(): Promise<World> {
  const world = await pairInSync();
  world.controlPlane.configuration.rollBack();
  world.b.powerCut();
  world.b.replaceDisk();
  await world.runFor(1000);
  world.b.boot();
  await world.runFor(3000);
  expect(world.b.shop.hosted).toBeNull();
  return world;
}

test("an installation that is repeated after a lost reply of the store wakes the nodes", async () => {
  const world = await withoutModule();
  const { store, configuration } = world.controlPlane;
  const write = store.write.bind(store);
  vi.spyOn(store, "write").mockImplementation(async (key, ...rest) => {
    const isStored = await write(key, ...rest);
    if (key.partition.startsWith("clusters")) throw new Error("the connection broke");
    return isStored;
  });
  configuration.reinstall();
  expect(await world.runWhile(() => world.b.shop.hosted === null, 5000)).toBe(true);
});

test("a node that never receives its module violates L2", async () => {
  const world = await withoutModule();
  world.controlPlane.configuration.rolledBackModules.clear();
  await expect(world.runFor(60_000)).rejects.toMatchObject({ invariant: "L2" });
});

test("the final healing ends a maintenance although it restarts both agents", async () => {
  const world = await pairInSync();
  world.a.sendCommand("maintenance-on", { forMs: 3_600_000 });
  await world.runFor(1000);
  for (const node of world.both()) node.hadDiskFault = true;
  await healAndVerify(world, [], false);
  expect(world.replicas().map(({ isInMaintenance }) => isInMaintenance)).toEqual([false, false]);
});
