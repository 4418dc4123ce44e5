/** Fault scenarios C26 and C27: both machines lose power, and boot in different orders. */
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { shortOrLong } from "#model/testing/length.ts";
import { type NodeName, other } from "../../lab/cluster.ts";
import { stableProcesses } from "./observe-node.ts";
import { asExtra, type Scenario } from "./scenario.ts";
import { LONG_WAIT_MS, SHORT_WAIT_MS, type World } from "./world.ts";

/** Longer than a booting node waits for a preferred one (bootWait). */
const BOOT_WAIT_MS = 10_000;

async function powerCut(world: World, nodes: readonly NodeName[]): Promise<void> {
  await Promise.all(nodes.map((node) => world.machine(node).kill({ power: true })));
}

const serves = async (world: World, node: NodeName): Promise<boolean> =>
  ["ALONE", "PRIM"].includes((await world.localModule(node).catch(() => undefined))?.state ?? "");

const staleBootsFirst: Scenario = {
  id: "C26",
  title: "a stale node that boots first waits indefinitely for its peer",
  async run(world, primary) {
    const stale = other(primary);
    const mark = await world.mark();
    await powerCut(world, [stale]);
    await world.waitUntilRecordedAlone(primary);
    await world.clients.waitForAcks(20, SHORT_WAIT_MS);
    await powerCut(world, [primary]);
    await world.bootNode(stale);
    const untilMs = Date.now() + BOOT_WAIT_MS + shortOrLong(2_000, 50_000);
    const isUp = async () => (await world.localModule(stale))?.state === "WAIT";
    await world.timeUntil(`${stale} to report WAIT`, isUp);
    while (Date.now() < untilMs) {
      expect((await world.localModule(stale))?.state).toBe("WAIT");
      expect(stableProcesses(world.lab, stale)).toEqual([]);
      await sleep(500);
    }
    expect((await world.localModule(stale))?.why).toContain(primary);
    const bootedAtMs = Date.now();
    await world.bootNode(primary);
    await world.timeUntil(`${primary} to serve`, () => serves(world, primary), LONG_WAIT_MS);
    world.recordMetric("C26", "serves after", Date.now() - bootedAtMs);
    expect(await world.waitUntilInSync()).toBe(primary);
    // The primary's log of the changes that it made while alone survives the power cut.
    await world.expectDeltaResync(mark);
  },
};

/**
 * The primary continues alone and is then isolated. An operator discards its newest entries by
 * forcing the other node, which then accepts entries of its own, so the histories diverge.
 */
const divergent: Scenario = {
  id: "C27",
  title: "divergent histories are not merged, and the discarded writes are kept aside",
  async run(world, primary) {
    const forced = other(primary);
    await world.lab.network.cut(primary, forced);
    const aloneFromMs = await world.waitUntilRecordedAlone(primary);
    await world.clients.waitForAcks(5, SHORT_WAIT_MS);
    await world.lab.network.cut(primary, "control");
    // force-primary is refused while the old primary's lease may be valid.
    await world.timeUntil("the lease to expire", async () => {
      const grant = (await world.cluster.view()).witness?.grant;
      return grant === null || grant === undefined || Date.now() > grant.expiresAtMs + 1_000;
    });
    // A lone primary needs no voter, so the operator must stop it first.
    await world.clients.waitForAcks(5, SHORT_WAIT_MS);
    await world.machine(primary).kill();
    const discarded = new Set(
      world.clients
        .acksBetween(aloneFromMs)
        .filter(({ node }) => node === primary)
        .map(({ id }) => id),
    );
    expect(discarded.size).toBeGreaterThanOrEqual(10);
    await world.cluster.command({
      kind: "force-primary",
      node: forced,
      confirm: "ledger",
      seenEpoch: await world.epoch(),
      reason: "the lab wants two histories",
    });
    world.isDiscarded = ({ id }) => discarded.has(id);
    await world.clients.waitForAcks(5, SHORT_WAIT_MS);
    await world.lab.network.heal();
    await world.bootNode(primary);
    expect(await world.waitUntilInSync()).toBe(forced);
    const lost = await world.clients.lost();
    expect(lost.length).toBeGreaterThanOrEqual(5);
    const setAside = await world
      .machine(primary)
      .mustExec(["sh", "-c", "cat $(find -L /srv/mirrorfarm/modules/ledger/aside -name ledger)"]);
    const lines = new Set(setAside.split("\n"));
    expect(lost.filter(({ id }) => !lines.has(id))).toEqual([]);
  },
};

export const bootScenarios: readonly Scenario[] = [staleBootsFirst, asExtra(divergent)];
