import { expect, test } from "vitest";
import { pairInSync } from "../sim/testing/pair.ts";

type World = Awaited<ReturnType<typeof pairInSync>>;

const READ_ONLY = { stateError: "EROFS", hasStateFallback: true } as const;

const reaches = (world: World, condition: () => boolean): Promise<boolean> =>
  world.runWhile(() => !condition(), 90_000);

async function expectRecovery(world: World): Promise<void> {
  for (const node of world.both()) node.faults.stateError = null;
  for (const node of world.both()) node.boot();
  const agents = world.both().map(({ agent }) => agent);
  const isInSync = (): boolean =>
    world.shop.record?.inSync.length === 2 && world.leader()?.shop.acceptsCalls === true;
  expect(await reaches(world, isInSync)).toBe(true);
  const isRestarted = world.both().some(({ agent }, at) => (agents[at] ?? agent) !== agent);
  expect(isRestarted).toBe(false);
}

test("a secondary that cannot save its request sends none, and takes over once it can", async () => {
  const world = await pairInSync();
  world.b.faults.stateError = "ENOSPC";
  world.a.powerCut();
  // A checker throws if a node publishes anything that its disk lacks.
  await world.runFor(30_000);
  expect(world.leader()).toBe(null);
  expect(world.shop.record).toMatchObject({ epoch: 1, primary: "a" });
  world.b.faults.stateError = null;
  expect(await reaches(world, () => world.b.shop.acceptsCalls)).toBe(true);
  await expectRecovery(world);
});

test("a primary that cannot save a stop is replaced, and stays stopped after the repair", async () => {
  const world = await pairInSync();
  world.a.faults.stateError = "EIO";
  world.a.sendCommand("stop");
  expect(await world.runWhile(() => world.a.shop.acceptsCalls, 10_000)).toBe(true);
  expect(await reaches(world, () => world.leader()?.id === "b")).toBe(true);
  world.a.faults.stateError = null;
  expect(await reaches(world, () => world.a.shop.quorum?.isStoppedCleanly === true)).toBe(true);
  expect(world.a.shop.quorum).toMatchObject({ isStartWanted: false, primary: "b" });
});

test("a primary that cannot save the loss of its secondary serves again once it can", async () => {
  const world = await pairInSync();
  world.b.powerCut();
  await world.runFor(1_000);
  world.a.faults.stateError = "ENOSPC";
  await world.runFor(40_000);
  expect(world.a.shop.acceptsCalls).toBe(false);
  world.a.faults.stateError = null;
  expect(await reaches(world, () => world.a.shop.acceptsCalls)).toBe(true);
  await expectRecovery(world);
});

test.each([
  { lost: "a", survivor: "b" },
  { lost: "b", survivor: "a" },
] as const)(
  "with read-only state disks, $survivor serves without $lost, also after its own power cut",
  async ({ lost, survivor }) => {
    const world = await pairInSync();
    for (const node of world.both()) Object.assign(node.faults, READ_ONLY);
    expect(await world.runWhile(() => world.a.shop.acceptsCalls, 25_000)).toBe(false);
    world[lost].powerCut();
    expect(await reaches(world, () => world[survivor].shop.acceptsCalls)).toBe(true);
    expect(await world.runWhile(() => world[survivor].shop.acceptsCalls, 40_000)).toBe(false);
    world[survivor].powerCut();
    world[survivor].boot();
    expect(await reaches(world, () => world[survivor].shop.acceptsCalls)).toBe(true);
    await expectRecovery(world);
  },
);

test("a force that could not be saved is not reported as failed, because it applies later", async () => {
  const world = await pairInSync();
  world.b.sendCommand("stop");
  await world.runFor(10_000);
  world.a.powerCut();
  world.controlPlane.faults.isDown = true;
  world.b.sendCommand("start");
  await world.runFor(30_000);
  world.b.faults.stateError = "EROFS";
  world.b.sendCommand("force-primary", { withoutWitness: true });
  await world.runFor(10_000);
  world.b.faults.stateError = null;
  expect(await reaches(world, () => world.b.shop.acceptsCalls)).toBe(true);
  world.controlPlane.faults.isDown = false;
  // A checker throws once the witness records a force that was reported as failed.
  await world.runFor(10_000);
});

test("a node that cannot save its state refuses a switchover, instead of waiting for a new epoch", async () => {
  const world = await pairInSync();
  world.a.faults.stateError = "EIO";
  world.a.sendCommand("maintenance-on");
  await world.runFor(100);
  const refusal = world.a.shop.hosted?.module.control.command({ kind: "switchover" });
  expect(refusal).toMatch(/^cannot save the quorum state/u);
});
