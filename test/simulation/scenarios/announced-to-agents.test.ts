import { expect, test, vi } from "vitest";
import type { AnnouncedEvent } from "#model/announcements/announced-event.ts";
import { REBOOT } from "#model/testing/samples.ts";
import { AnnouncementWatch } from "../../../node-agent/cluster/cloud-events/announcement-watch.ts";
import type { SimNode } from "../sim/sim-node.ts";
import { pairInSync } from "../sim/testing/pair.ts";

/** The agents' announcement watch runs against a fake platform whose events occur as announced. */

/** Returns the platform's announced events, and the ids of those that the agent has approved. */
function watch({ agent, shop, machine }: SimNode) {
  const platform = { events: [] as AnnouncedEvent[], approved: [] as string[] };
  const { hosted } = shop;
  if (agent === null || hosted === null) throw new Error("no agent runs");
  const watcher = new AnnouncementWatch({
    source: {
      cloud: "azure",
      machineId: machine.id,
      pauseMs: 1000,
      poll: async () => [...platform.events],
      acknowledge: async ({ id }) => void platform.approved.push(id),
    },
    modules: () => new Map([["shop", hosted]]),
    nowUnixMs: machine.unixMs,
    emit: () => undefined,
    signal: new AbortController().signal,
    pause: async (durationMs) => {
      const { promise, resolve } = Promise.withResolvers<void>();
      machine.after(agent.lifetime, "main", "work", durationMs, resolve);
      await promise;
    },
  });
  void watcher.follow();
  return platform;
}

test("an announced live migration causes no failover", async () => {
  const world = await pairInSync();
  const platform = watch(world.a);
  platform.events.push({ ...REBOOT, impact: "pause", name: "Freeze", lastsMs: 5000 });
  expect(await world.runWhile(() => platform.approved.length === 0, 10_000)).toBe(true);
  world.a.machine.stop("paused");
  await world.runFor(5_000);
  world.a.machine.resume();
  expect(await world.runWhile(() => !world.isInSync(), 30_000)).toBe(true);
  expect(world.committed).toMatchObject({ epoch: 1, primary: "a" });
});

test("an announced reboot is approved only after the peer has become primary", async () => {
  const world = await pairInSync();
  const platform = watch(world.a);
  platform.events.push(REBOOT);
  expect(await world.runWhile(() => platform.approved.length === 0, 30_000)).toBe(true);
  expect(world.committed.primary).toBe("b");
  world.a.powerCut();
  expect(await world.runWhile(() => world.leader()?.id !== "b", 10_000)).toBe(true);
  world.a.boot();
  expect(await world.runWhile(() => !world.isInSync(), 60_000)).toBe(true);
});

test("an announced reboot waits while the peer's copy is in doubt", async () => {
  const world = await pairInSync();
  const { hosted } = world.a.shop;
  if (hosted === null) throw new Error("no agent runs");
  const doubt = vi.spyOn(hosted.comparisons, "doubt", "get").mockReturnValue("unverified");
  const platform = watch(world.a);
  platform.events.push(REBOOT);
  await world.runFor(20_000);
  expect([world.committed?.primary, platform.approved]).toEqual(["a", []]);
  doubt.mockReturnValue(null);
  expect(await world.runWhile(() => world.committed?.primary !== "b", 30_000)).toBe(true);
});
