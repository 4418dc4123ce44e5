import { expect, test } from "vitest";
import type { Checker } from "../sim/checkers/checker.ts";
import { Client } from "../sim/client.ts";
import type { SimNode } from "../sim/sim-node.ts";
import { pairInSync } from "../sim/testing/pair.ts";
import type { World } from "../sim/world.ts";

/** The data disk fails on either node. Acknowledged writes must survive on the healthy copy. */

const write = (world: World): void => new Client(world.shop).burst(5000, 4);

/** `hadDiskFault` suspends the liveness limits, because the node retries its disk only later. */
function fail(node: SimNode, error: "EIO" | "EROFS" | "ENOSPC"): void {
  node.faults.dataError = error;
  node.hadDiskFault = true;
}

const isOutOfSync = (world: World, leader: "a" | "b") => () =>
  !(world.leader()?.id === leader && world.shop.record?.inSync.length === 2);

test("a primary whose disk fails hands over to the healthy copy, and retries its disk later", async () => {
  const world = await pairInSync();
  fail(world.a, "EIO");
  write(world);
  expect(await world.runWhile(() => world.leader()?.id !== "b", 15_000)).toBe(true);
  // The copy may lack writes that the disk rejected, so the node marks it outdated.
  expect(world.a.shop.quorum?.outdated).toBe(true);
  expect(world.shop.record).toMatchObject({ primary: "b" });
  world.a.faults.dataError = null;
  expect(await world.runWhile(isOutOfSync(world, "b"), 90_000)).toBe(true);
});

test("a primary whose disk is full keeps its role", async () => {
  const world = await pairInSync();
  fail(world.a, "ENOSPC");
  write(world);
  await world.runFor(20_000);
  expect(world.leader()?.id).toBe("a");
  expect(world.shop.record).toMatchObject({ epoch: 1, inSync: ["a", "b"] });
});

test("a secondary whose disk is full leaves the set, retries with a backoff, and rejoins", async () => {
  const retries: string[] = [];
  const counter: Checker = {
    name: "tries",
    onText: (text) => void (text.includes("retrying the disk") && retries.push(text)),
  };
  const world = await pairInSync({}, [counter]);
  fail(world.b, "ENOSPC");
  write(world);
  expect(await world.runWhile(() => world.shop.record?.inSync.length !== 1, 15_000)).toBe(true);
  await world.runFor(180_000);
  expect(retries.length).toBeGreaterThanOrEqual(2);
  expect(retries.length).toBeLessThanOrEqual(3);
  expect(world.leader()?.id).toBe("a");
  world.b.faults.dataError = null;
  expect(await world.runWhile(isOutOfSync(world, "a"), 90_000)).toBe(true);
});

test("a start retries a failed disk without waiting for the backoff", async () => {
  const world = await pairInSync();
  fail(world.b, "ENOSPC");
  write(world);
  expect(await world.runWhile(() => world.shop.record?.inSync.length !== 1, 15_000)).toBe(true);
  world.b.faults.dataError = null;
  expect(await world.runWhile(isOutOfSync(world, "a"), 20_000)).toBe(false);
  world.b.sendCommand("start");
  expect(await world.runWhile(isOutOfSync(world, "a"), 15_000)).toBe(true);
});

test("a primary whose disk fails keeps its role if it has no peer to hand over to", async () => {
  const world = await pairInSync();
  world.b.powerCut();
  expect(await world.runWhile(() => world.shop.record?.inSync.length !== 1, 15_000)).toBe(true);
  fail(world.a, "EIO");
  write(world);
  await world.runFor(10_000);
  expect(world.leader()?.id).toBe("a");
});
