import { describe, expect, test } from "vitest";
import { Scenario } from "../sim/testing/scenario.ts";

describe("switchover and stop", () => {
  test("a switchover waits for no lease and keeps every write", async () => {
    const w = await Scenario.inSync();
    w.a.command({ kind: "switchover" });
    const ms = await w.runUntil("b serves", () => w.b.isServing());
    expect(ms).toBeLessThan(1500);
    await w.runUntil("roles swapped", () => w.a.target === "SECOND" && w.b.target === "PRIM");
    await w.runUntilInSync();
    expect(w.record).toMatchObject({ epoch: 2, primary: "b" });
  });

  test("without the witness, a switchover is refused if the cloud moves the address", async () => {
    const w = await Scenario.inSync({ addressMovedBy: "cloud" });
    w.cutWitness();
    w.a.command({ kind: "switchover" });
    await w.runFor(10_000);
    expect(w.a.log).toContain("switchover refused");
    expect(w.a.target).toBe("PRIM");
    expect(w.a.isServing()).toBe(true);
  });

  test("the old primary takes the role back if the successor dies after the release", async () => {
    const w = await Scenario.inSync();
    w.a.command({ kind: "switchover" });
    await w.runUntil("released", () => w.a.durable?.released != null);
    w.b.losePower();
    await w.runUntil("a serves a new epoch", () => w.a.isServing(), 15_000);
    expect(w.a.durable?.epoch).toBeGreaterThan(1);
  });

  test("a switchover is refused while only the successor cannot reach the control plane", async () => {
    const w = await Scenario.inSync();
    w.cutWitness("b");
    await w.runFor(30_000);
    w.a.command({ kind: "switchover" });
    await w.runFor(5000);
    expect(w.a.isServing()).toBe(true);
    expect(w.a.log).toContain("switchover refused: no secondary is in sync and ready (b)");
  });

  test("the old primary takes the role back if the successor has just lost the control plane", async () => {
    const w = await Scenario.inSync();
    await w.runFor(1000);
    w.cutWitness("b");
    w.a.command({ kind: "switchover" });
    await w.runUntil("released", () => w.a.durable?.released != null);
    const ms = await w.runUntil("a serves", () => w.a.isServing(), 30_000);
    expect(ms).toBeLessThanOrEqual(w.timers.releaseWaitMs + 1000);
    w.heal();
    await w.runUntilInSync();
  });

  test("a pair returns to sync after both nodes are stopped, rebooted and started", async () => {
    const w = await Scenario.inSync();
    for (const n of w.nodes) n.command({ kind: "stop" });
    await w.runUntil("stopped", () => w.nodes.every((n) => n.isStopped), 20_000);
    for (const n of w.nodes) n.losePower();
    for (const n of w.nodes) await n.boot();
    for (const n of w.nodes) n.command({ kind: "start", dataFrom: null });
    await w.runUntilInSync(30_000);
  });
});
