import { expect, test, vi } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { pairInSync } from "../sim/testing/pair.ts";

/** The primary `a` has been off for a minute. */
async function afterShutdown(): ReturnType<typeof pairInSync> {
  const world = await pairInSync();
  // Maintenance ends at a time of day.
  world.a.machine.stepWallClock(world.b.machine.unixMs() - world.a.machine.unixMs());
  await world.runFor(10_000);
  const { agent, shop } = world.a;
  if (agent === null || shop.hosted === null) throw new Error("no agent runs");
  vi.spyOn(shop.hosted.comparisons, "doubt", "get").mockReturnValue("different");
  void agent.leave();
  expect(await world.runWhile(() => agent.lifetime.isAlive, 60_000)).toBe(true);
  world.a.powerCut();
  await world.runFor(60_000);
  expect(world.committed?.primary).toBe("a");
  return world;
}

test("a primary keeps its role through a reboot, and failover then works again", async () => {
  const world = await afterShutdown();
  world.a.boot();
  world.a.machine.stepWallClock(world.b.machine.unixMs() - world.a.machine.unixMs());
  expect(await world.runWhile(() => !world.isInSync(), 60_000)).toBe(true);
  expect(world.committed?.primary).toBe("a");
  world.a.powerCut();
  expect(await world.runWhile(() => world.leader()?.id !== "b", 30_000)).toBe(true);
});

test("the secondary takes over from a primary that stays down", EXTRA, async () => {
  const world = await afterShutdown();
  expect(await world.runWhile(() => world.leader()?.id !== "b", 15 * 60_000)).toBe(true);
});
