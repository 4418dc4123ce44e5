import { expect, test, vi } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { localRefusal } from "../../../node-agent/agent/local-command.ts";
import { pairInSync } from "../sim/testing/pair.ts";

const HOUR_MS = 3_600_000;

/** The primary `a` has been off for a minute. */
async function afterShutdown(peerAheadMs = HOUR_MS): ReturnType<typeof pairInSync> {
  const world = await pairInSync();
  world.a.machine.stepWallClock(world.b.machine.unixMs() - world.a.machine.unixMs() - peerAheadMs);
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

test.each([0, HOUR_MS, -HOUR_MS])(
  "a primary keeps its role through a reboot that steps its clock by %i ms, and failover then works again",
  async (stepMs) => {
    const world = await afterShutdown(stepMs);
    world.a.boot();
    world.a.machine.stepWallClock(world.b.machine.unixMs() - world.a.machine.unixMs());
    // The network comes up late.
    for (const other of ["b", "W"] as const) world.net.between("a", other, { isCut: true });
    await world.runFor(20_000);
    expect(world.a.shop.hosted?.module.isInMaintenance).toBe(true);
    world.net.heal();
    expect(await world.runWhile(() => !world.isInSync(), 60_000)).toBe(true);
    expect(world.committed?.primary).toBe("a");
    world.a.powerCut();
    expect(await world.runWhile(() => world.leader()?.id !== "b", 30_000)).toBe(true);
  },
);

test("the secondary takes over from a primary that stays down", EXTRA, async () => {
  const world = await afterShutdown();
  expect(await world.runWhile(() => world.leader()?.id !== "b", 15 * 60_000)).toBe(true);
});

test("a local stop of the primary is refused until the secondary has stopped", async () => {
  const world = await pairInSync();
  const [primary, secondary] = [world.a.shop.hosted, world.b.shop.hosted];
  if (primary === null || secondary === null) throw new Error("no agent runs");
  expect(localRefusal(primary, { kind: "stop" })).toBeNull();
  for (const { comparisons } of [primary, secondary])
    vi.spyOn(comparisons, "doubt", "get").mockReturnValue("different");
  expect(localRefusal(primary, { kind: "stop" })?.text).toContain("would switch over to b");
  expect(localRefusal(secondary, { kind: "stop" })).toBeNull();
  secondary.module.control.command({ kind: "stop" });
  await world.runFor(5_000);
  expect(localRefusal(primary, { kind: "stop" })).toBeNull();
});
