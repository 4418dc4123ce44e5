import { expect, test } from "vitest";
import { shortOrLong } from "#model/testing/length.ts";
import { Client } from "./client.ts";
import { cutWitness } from "./faults/fault.ts";
import { pairInSync } from "./testing/pair.ts";

const SEEDS = Array.from({ length: shortOrLong(2, 5) }, (_, index) => 4_500_000 + index);

test.each(SEEDS)(
  "without the witness, each primary hands over at its reboot (seed %i)",
  async (seed) => {
    const world = await pairInSync({ seed });
    const client = new Client(world.shop);
    world.net.between("a", "b", { delayMs: (seed % 4) * 15 });
    cutWitness(world);
    await world.runFor((seed % 5) * 7_000);
    for (const node of world.both()) {
      client.burst(1_000, 20);
      await world.runFor(500);
      node.sendCommand("stop");
      expect(await world.runWhile(() => node.shop.hosted?.isFullyStopped !== true, 60_000)).toBe(
        true,
      );
      node.powerCut();
      await world.runFor(10_000);
      expect(node.peer.shop.acceptsCalls, world.summary()).toBe(true);
      node.boot();
      await world.runFor(5_000);
      node.sendCommand("start");
      expect(await world.runWhile(() => node.shop.quorum?.outdated !== false, 60_000)).toBe(true);
    }
  },
);
