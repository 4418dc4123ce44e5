import { describe, expect, onTestFinished, test, vi } from "vitest";
import { extraUnless } from "#model/testing/length.ts";
import { SimHeartbeats } from "../sim/sim-heartbeats.ts";
import { Scenario, type ScenarioOptions } from "../sim/testing/scenario.ts";
import type { ScenarioNode } from "../sim/testing/scenario-node.ts";

/** Operators stop, reboot and switch over nodes while the control plane is down. */

async function withoutWitness(outageMs: number, options: ScenarioOptions = {}): Promise<Scenario> {
  const w = await Scenario.inSync(options);
  w.cutWitness();
  await w.runFor(outageMs);
  return w;
}

/** Powers the machine off as soon as its module has stopped. */
async function shutDown(w: Scenario, node: ScenarioNode): Promise<void> {
  node.command({ kind: "stop" });
  await w.runUntil(`${node.id} stopped`, () => node.isStopped, 30_000);
  node.losePower();
}

async function expectServesAlone(w: Scenario, node: ScenarioNode): Promise<void> {
  await w.runFor(40_000);
  expect(node.isServing()).toBe(true);
  expect(node.acksAlone).toBe(true);
  expect(node.log).not.toContain("primary fenced");
}

async function reboot(w: Scenario, node: ScenarioNode, survivor: ScenarioNode): Promise<void> {
  await shutDown(w, node);
  await expectServesAlone(w, survivor);
  await node.boot();
  node.command({ kind: "start", dataFrom: null });
  await w.runUntil("caught up", () => node.durable?.outdated === false, 60_000);
  await w.runFor(5000);
}

describe.each([
  ["fast", 0],
  ["default", 22_000],
  ["tolerant", 40_000],
] as const)("with %s timers", (profile, outageMs) => {
  for (const ms of [0, 22_000, 40_000])
    test(
      `each primary in turn reboots, ${ms} ms into the outage`,
      extraUnless(ms === outageMs),
      async () => {
        const w = await withoutWitness(ms, { profile });
        await reboot(w, w.a, w.b);
        await reboot(w, w.b, w.a);
        w.heal();
        await w.runUntilInSync();
        expect(w.record?.primary).toBe("a");
      },
    );

  test("the secondary reboots, then the primary", async () => {
    const w = await withoutWitness(0, { profile });
    await reboot(w, w.b, w.a);
    await reboot(w, w.a, w.b);
  });

  test("a switchover can be reversed", async () => {
    const w = await withoutWitness(0, { profile });
    w.a.command({ kind: "switchover" });
    await w.runUntil("b serves", () => w.b.isServing(), 20_000);
    await w.runFor(20_000);
    w.b.command({ kind: "switchover" });
    await w.runUntil("a serves", () => w.a.isServing(), 20_000);
    expect(w.b.isServing()).toBe(false);
  });
});

test("a stop hands over when only the secondary has lost the witness", async () => {
  const w = await Scenario.inSync();
  w.cutWitness("b");
  await w.runFor(30_000);
  await shutDown(w, w.a);
  await expectServesAlone(w, w.b);
});

test("a stop hands over behind a load balancer that follows the probe", async () => {
  const w = await withoutWitness(0, { addressMovedBy: "probe" });
  await reboot(w, w.a, w.b);
});

test.each([
  ["only the control plane can move the address", { addressMovedBy: "cloud" }],
  ["failover is off", { hasFailover: false }],
] as const)("the primary keeps its role across a reboot if %s", async (_, config) => {
  const w = await withoutWitness(0, config);
  await shutDown(w, w.a);
  await w.runFor(20_000);
  expect(w.b.isServing()).toBe(false);
  await w.a.boot();
  w.a.command({ kind: "start", dataFrom: null });
  await w.runUntil("a node serves", () => w.leader() !== null, 60_000);
  expect(w.leader()).toBe("a");
});

test("a stop ends although the successor dies during the election", async () => {
  const w = await withoutWitness(30_000);
  w.a.command({ kind: "stop" });
  await w.runUntil("a voted", () => w.a.durable?.pairVote != null);
  w.b.losePower();
  await w.runUntil("a stopped", () => w.a.isStopped, 30_000);
  await w.b.boot();
  w.a.command({ kind: "start", dataFrom: null });
  await w.runUntil("a node serves", () => w.leader() !== null, 60_000);
  expect(w.leader()).toBe("a");
});

test.each([5, 50])(
  "a successor that takes %i ms to stop granting leases does not supersede its proposal",
  async (ms) => {
    const w = await withoutWitness(30_000);
    const { setLeaseTerms } = SimHeartbeats.prototype;
    const spy = vi.spyOn(SimHeartbeats.prototype, "setLeaseTerms");
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(async function (this: SimHeartbeats, moduleId, terms) {
      const answer = await setLeaseTerms.call(this, moduleId, terms);
      await new Promise<void>((resolve) => w.world.clock.after("work", ms, resolve));
      return answer;
    });
    await reboot(w, w.a, w.b);
    await reboot(w, w.b, w.a);
  },
);

test("a stop hands over to a peer that has just caught up, before the outage is noticed", async () => {
  const w = await Scenario.inSync();
  await shutDown(w, w.b);
  await w.runFor(10_000);
  w.cutWitness();
  await w.b.boot();
  w.b.command({ kind: "start", dataFrom: null });
  await w.runUntil("a hears that b is in sync", () => w.a.received?.outdated === false);
  await shutDown(w, w.a);
  await expectServesAlone(w, w.b);
});
