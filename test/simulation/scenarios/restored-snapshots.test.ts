import { describe, expect, test, vi } from "vitest";
import { Client } from "../sim/client.ts";
import { cutLinks, cutWitness } from "../sim/faults/fault.ts";
import type { SimNode } from "../sim/sim-node.ts";
import { pairInSync } from "../sim/testing/pair.ts";
import type { World } from "../sim/world.ts";

const RESTORED = "restored from an older snapshot";
const UNDETECTABLE = "an undetectable restore";

async function until(world: World, condition: () => boolean): Promise<void> {
  expect(await world.runWhile(() => !condition(), 60_000), world.summary()).toBe(true);
}

/** Writes and flushes, then waits until a snapshot from before can be detected. */
async function write(world: World): Promise<void> {
  new Client(world.shop).burst(3000, 10);
  await world.runFor(15_000);
}

/** The returned function powers the node off, restores its disks and boots it. */
function snapshot(node: SimNode): () => void {
  const restore = node.snapshotDisk();
  return () => {
    node.powerCut();
    restore();
    node.boot();
  };
}

async function expectRefused(node: SimNode): Promise<void> {
  const { world } = node;
  expect(await world.runWhile(() => !node.shop.acceptsCalls, 20_000), world.summary()).toBe(false);
  expect(node.shop.hosted?.module.why).toContain(RESTORED);
}

/** A checker verifies that no write was lost, unless the restore counted as undetectable. */
async function expectRecovery(world: World, primary: SimNode): Promise<void> {
  await until(world, () => world.isInSync());
  expect(world.leader()?.id).toBe(primary.id);
  expect(world.a.shop.disk.tree.digest()).toBe(world.b.shop.disk.tree.digest());
  expect(world.covered).not.toContain(UNDETECTABLE);
}

async function expectPreservedUntilResync(node: SimNode): Promise<void> {
  const { world } = node;
  await world.runFor(30_000);
  expect(node.shop.hosted?.module.why).toContain("diverged");
  node.sendCommand("full-resync");
  await until(world, () => world.isInSync());
}

async function stopSecondary(world: World): Promise<void> {
  world.b.sendCommand("stop");
  await until(world, () => world.a.shop.quorum?.standingVotes[0]?.from === "b");
  await world.runFor(2000);
}

const force = (node: SimNode): void =>
  node.sendCommand("force-primary", { reason: "the peer is lost" });

describe("a node restored within its epoch", () => {
  test.each(["a", "b"] as const)(
    "%s waits for its peer, and can take over once resynced",
    async (id) => {
      const world = await pairInSync();
      const node = world.node(id);
      await write(world);
      const restore = snapshot(node);
      await write(world);
      node.peer.powerCut();
      restore();
      await expectRefused(node);
      node.peer.boot();
      await expectRecovery(world, node.peer);
      node.peer.powerCut();
      await until(world, () => node.shop.acceptsCalls);
    },
  );

  test("a primary that ran alone waits for a slow witness, then for force-primary", async () => {
    const world = await pairInSync();
    world.b.powerCut();
    await write(world);
    const restore = snapshot(world.a);
    await write(world);
    world.a.powerCut();
    world.b.boot();
    await world.runFor(2000);
    world.controlPlane.faults.delayMs = 1200;
    restore();
    await expectRefused(world.a);
    world.controlPlane.heal();
    force(world.a);
    await expectRecovery(world, world.a);
  });

  test("without the witness, the pair elects the other node", async () => {
    const world = await pairInSync();
    const restore = snapshot(world.a);
    const heal = cutWitness(world);
    await write(world);
    world.b.powerCut();
    restore();
    world.b.boot();
    await until(world, () => world.isServed);
    heal();
    await expectRecovery(world, world.b);
  });

  test("a snapshot from before the secondary joined does not make the secondary outdated", async () => {
    const world = await pairInSync();
    await stopSecondary(world);
    const restore = snapshot(world.a);
    world.b.sendCommand("start");
    await until(world, () => world.isInSync());
    await write(world);
    restore();
    await expectRecovery(world, world.b);
  });

  test("a secondary restored from an up-to-date snapshot can take over", async () => {
    const world = await pairInSync();
    await write(world);
    const restore = snapshot(world.b);
    await world.runFor(25_000);
    world.a.powerCut();
    restore();
    await until(world, () => world.b.shop.acceptsCalls);
  });
});

test("a watermark that cannot be saved interrupts nothing, and is saved later", async () => {
  const world = await pairInSync();
  await world.runFor(1000);
  const restore = snapshot(world.a);
  world.activeFaults += 1;
  const failing = vi.spyOn(world.a.shop.disk, "writeWatermarks").mockImplementation(() => {
    throw new Error("ENOSPC");
  });
  await write(world);
  expect(world.isInSync()).toBe(true);
  failing.mockRestore();
  world.activeFaults -= 1;
  await world.runFor(2000);
  world.b.powerCut();
  restore();
  await expectRefused(world.a);
});

describe("a secondary loses its standing vote while the witness lists it as in sync", () => {
  async function withUnrecordedVote(cutOff: readonly string[]): Promise<[World, () => void]> {
    const world = await pairInSync();
    await write(world);
    const restore = snapshot(world.b);
    cutLinks(
      world,
      cutOff.map((id) => [id, "W"]),
    );
    await stopSecondary(world);
    cutLinks(world, [["a", "b"]]);
    await write(world);
    expect(world.shop.record?.inSync).toEqual(["a", "b"]);
    return [world, restore];
  }

  test("after a restore, it is not promoted if a node has reached the witness since the vote", async () => {
    const [world, restore] = await withUnrecordedVote(["a"]);
    restore();
    await expectRefused(world.b);
    world.net.heal();
    await expectRecovery(world, world.a);
  });

  test("with an empty disk, it is never promoted", async () => {
    const [world] = await withUnrecordedVote(["a", "b"]);
    world.b.powerCut();
    world.b.replaceDisk();
    world.net.between("b", "W", { isCut: false });
    world.b.boot();
    await world.runFor(2000);
    world.b.sendCommand("start");
    await write(world);
    world.net.heal();
    await expectRecovery(world, world.a);
  });

  test("known limit: it is promoted if only the unreachable primary knows of the vote", async () => {
    const [world, restore] = await withUnrecordedVote(["a", "b"]);
    restore();
    world.net.between("b", "W", { isCut: false });
    await write(world);
    expect(world.covered).toContain(UNDETECTABLE);
    world.net.heal();
    await expectPreservedUntilResync(world.a);
    expect(world.leader()?.id).toBe("b");
  });

  test("the witness omits the departed secondary when it adopts an older pair decision", async () => {
    const sets: string[] = [];
    const world = await pairInSync({}, [
      { name: "sets", onRecord: (_, now) => void sets.push(`${now.epoch} ${now.inSync}`) },
    ]);
    const heal = cutWitness(world);
    for (const node of world.both()) node.powerCut();
    for (const node of world.both()) node.boot();
    await until(world, () => world.a.shop.acceptsCalls);
    await stopSecondary(world);
    world.b.powerCut();
    sets.length = 0;
    heal();
    await world.runFor(5000);
    expect(sets).toContain(`${world.committed.epoch} a`);
    expect(sets).not.toContain(`${world.committed.epoch} a,b`);
  });
});

describe("known limit: only the dead peer knows of a switchover without the witness", () => {
  /** Seed 6200183. storage/engine/restored.test.ts checks the set-aside files and the alarm. */
  async function serveSnapshot(world: World, restore: () => void): Promise<void> {
    const heal = cutWitness(world);
    world.b.sendCommand("start");
    await world.runFor(25_000);
    world.a.sendCommand("switchover");
    await until(world, () => world.b.shop.acceptsCalls);
    await write(world);
    world.b.powerCut();
    restore();
    heal();
    await until(world, () => world.a.shop.acceptsCalls);
    expect(world.covered).toContain(UNDETECTABLE);
    await write(world);
    world.b.boot();
  }

  test("the restored node serves, and stays primary when the peer returns", async () => {
    const world = await pairInSync();
    await write(world);
    await serveSnapshot(world, snapshot(world.a));
    const { kills } = world.a.shop.application;
    await until(world, () => world.isInSync());
    expect(world.leader()?.id).toBe("a");
    expect(world.a.shop.application.kills).toBe(kills);
  });

  test("a snapshot that has served is preserved even if it reboots before the peer returns", async () => {
    const world = await pairInSync();
    await stopSecondary(world);
    await write(world);
    await serveSnapshot(world, snapshot(world.a));
    world.a.powerCut();
    world.a.boot();
    await expectPreservedUntilResync(world.a);
  });

  test("a snapshot of a lone primary resumes its epoch, and yields when the peer returns", async () => {
    const world = await pairInSync();
    await stopSecondary(world);
    await write(world);
    await serveSnapshot(world, snapshot(world.a));
    await expectPreservedUntilResync(world.a);
    expect(world.leader()?.id).toBe("b");
  });
});

describe("an epoch that a voter has lost", () => {
  test.each([true, false])(
    "a force at an empty witness skips the lost epoch (the primary has reported: %s)",
    async (hasReported) => {
      const world = await pairInSync();
      world.a.powerCut();
      await until(world, () => world.b.shop.acceptsCalls);
      cutLinks(world, [["a", "W"]]);
      world.controlPlane.restoreStore(true);
      if (hasReported) await until(world, () => world.shop.record?.reports.length === 1);
      world.b.powerCut();
      world.a.boot();
      await world.runFor(1000);
      force(world.a);
      await until(world, () => world.a.shop.quorum?.asked === 2);
      world.net.heal();
      await until(world, () => world.a.shop.acceptsCalls);
      expect(world.a.shop.servedEpoch).toBe(hasReported ? 3 : 1001);
      world.b.boot();
      await expectRecovery(world, world.a);
    },
  );

  test("known limit: the pair reuses an epoch that only the witness recorded, and is stopped later", async () => {
    const world = await pairInSync();
    const restore = snapshot(world.b);
    world.a.powerCut();
    await until(world, () => world.b.shop.acceptsCalls);
    world.b.sendCommand("stop");
    await world.runFor(5000);
    force(world.b);
    await until(world, () => world.b.shop.acceptsCalls);
    const heal = cutWitness(world);
    restore();
    world.a.boot();
    await until(world, () => world.a.shop.acceptsCalls);
    expect(world.covered).toContain(UNDETECTABLE);
    expect(world.a.shop.servedEpoch).toBe(world.shop.record?.epoch);
    await write(world);
    heal();
    await world.runFor(10_000);
    expect(world.isServed).toBe(false);
    force(world.a);
    await until(world, () => world.isInSync());
  });
});
