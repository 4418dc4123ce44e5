import { assert, describe, expect, test } from "vitest";
import { NO_FAULTS } from "../sim/sim-disk.ts";
import type { SimModule } from "../sim/sim-module.ts";
import { Scenario } from "../sim/testing/scenario.ts";

/** Two mirrors share the machines, links and witness: a is primary of `shop`, b of `bank`. */
async function twoModules(): Promise<{ readonly w: Scenario; readonly bank: SimModule }> {
  const w = await Scenario.inSync({ hasSecondModule: true });
  return { w, bank: w.world.module("bank") };
}

describe("two modules on the same nodes", () => {
  test("a switchover, stop and start of one module do not affect the other", async () => {
    const { w, bank } = await twoModules();
    const version = bank.record?.version;
    w.a.command({ kind: "switchover" });
    await w.runUntil("moved", () => w.record?.epoch === 2 && w.isInSync());
    // This holds even if a state with the newer epoch is delivered to the wrong module.
    assert(w.b.published !== null);
    bank.replica("a").hosted?.module.onPeerState(w.b.published);
    expect(bank.replica("a").quorum?.epoch).toBe(1);
    w.a.command({ kind: "stop" });
    await w.runUntil("stopped", () => w.a.isStopped);
    w.a.command({ kind: "start", dataFrom: null });
    await w.runUntilInSync();
    expect(bank.record).toMatchObject({ version, primary: "b" });
  });

  test("a hung disk of one module degrades only that module", async () => {
    const { w, bank } = await twoModules();
    Object.assign(w.b.replica.disk, { faults: { ...NO_FAULTS, slowMs: Number.POSITIVE_INFINITY } });
    await w.runUntil("alone", () => w.a.acksAlone, w.timers.replTimeoutMs + 3000);
    await w.runFor(5000);
    expect([bank.isInSync, bank.leader()?.id]).toEqual([true, "b"]);
  });

  test("maintenance of one module defers only that module's failover", async () => {
    const { w, bank } = await twoModules();
    w.a.replica.sendCommand("maintenance-on");
    bank.replica("b").sendCommand("switchover");
    await w.runUntil("a serves both", () => bank.replica("a").acceptsCalls && w.isInSync());
    w.a.losePower();
    await w.runUntil("bank moved", () => bank.replica("b").acceptsCalls);
    await w.runFor(20_000);
    expect([w.leader(), w.record?.epoch]).toEqual([null, 1]);
  });
});
