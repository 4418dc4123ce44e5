/** Fault scenarios C14 to C18: the data disk is full, fails, becomes read-only, hangs or is slow. */
import { expect } from "vitest";
import { shortOrLong } from "#model/testing/length.ts";
import { type NodeName, other } from "../../lab/cluster.ts";
import { type DataDiskFault, injectDiskFault } from "../../lab/faulty-disk/inject-fault.ts";
import type { Scenario } from "./scenario.ts";
import { LONG_WAIT_MS, SHORT_WAIT_MS, type World } from "./world.ts";

/** A node retries a failed disk after a minute, or when an operator starts the module. */
const DISK_RETRY_MS = 60_000 + LONG_WAIT_MS;

const inject = (world: World, node: NodeName, fault: DataDiskFault, delayMs = 0): Promise<void> =>
  injectDiskFault(world.machine(node), fault, delayMs);

/** A file system that has shut down needs a reboot. Otherwise starting the module is enough. */
async function repairDisk(world: World, node: NodeName, fault: DataDiskFault): Promise<void> {
  await inject(world, node, "ok");
  if (fault !== "ro" && fault !== "eio") return await world.command(node, "start");
  await world.machine(node).kill({ power: true });
  await world.bootNode(node);
}

/** The secondary leaves the in-sync set, and rejoins it after the repair. */
const secondaryFails = (id: string, fault: DataDiskFault, title: string): Scenario => ({
  id,
  title,
  async run(world, primary) {
    const atMs = Date.now();
    await inject(world, other(primary), fault);
    await world.waitUntilRecordedAlone(primary);
    world.recordMetric(id, `recorded alone after ${fault}`, Date.now() - atMs);
    await world.clients.waitForAcks(20, SHORT_WAIT_MS);
    expect((await world.cluster.view()).witness?.primary).toBe(primary);
    await repairDisk(world, other(primary), fault);
    expect(await world.waitUntilInSync(DISK_RETRY_MS)).toBe(primary);
  },
});

/** The secondary takes over, and no acknowledged entry is lost. */
const primaryFails = (id: string, fault: DataDiskFault, title: string): Scenario => ({
  id,
  title,
  async run(world, primary) {
    const successor = other(primary);
    const atMs = Date.now();
    await inject(world, primary, fault);
    await world.timeUntil(
      `${successor} to take over`,
      async () => (await world.cluster.view()).witness?.primary === successor,
      LONG_WAIT_MS,
    );
    world.recordMetric(id, `taken over after ${fault}`, Date.now() - atMs);
    await world.clients.waitForAcks(20, SHORT_WAIT_MS);
    expect(await world.clients.lost()).toEqual([]);
    await repairDisk(world, primary, fault);
    expect(await world.waitUntilInSync(DISK_RETRY_MS)).toBe(successor);
  },
});

const slow: Scenario = {
  id: "C18",
  title: "20 ms of extra latency on the secondary's disk slows writes and changes no role",
  async run(world, primary) {
    await inject(world, other(primary), "slow", 20);
    // Each entry takes several disk operations.
    const [lines, limitMs] = [shortOrLong(20, 500), shortOrLong(1, 5) * LONG_WAIT_MS];
    await world.expectNoFailover(primary, () => world.clients.waitForAcks(lines, limitMs));
    await inject(world, other(primary), "ok");
    expect((await world.cluster.view()).witness?.inSync).toHaveLength(2);
  },
};

/** The core uses one sync mode for each of these two groups. */
export const failedWriteScenarios: readonly Scenario[] = [
  secondaryFails(
    "C14",
    "full",
    "a secondary whose disk is full leaves the in-sync set and rejoins",
  ),
  secondaryFails("C16", "eio", "a secondary whose disk fails leaves the in-sync set and rejoins"),
  primaryFails("C15", "eio", "a primary whose disk fails hands over to the good copy"),
];
export const otherDiskScenarios: readonly Scenario[] = [
  secondaryFails("C18", "hang", "a secondary whose disk hangs leaves the in-sync set and rejoins"),
  slow,
  primaryFails("C18", "hang", "a primary whose disk hangs hands over to the good copy"),
  primaryFails("C17", "ro", "a primary whose disk became read-only hands over to the good copy"),
];
