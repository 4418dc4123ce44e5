import { describe, expect, test, vi } from "vitest";
import { Scenario } from "../sim/testing/scenario.ts";
import { force } from "./force-command.ts";

/** An operator promotes a node that may lack writes. */

describe("force-primary", () => {
  test("is refused if the operator saw another epoch", async () => {
    const w = await Scenario.inSync();
    w.b.command(force(7));
    await w.runFor(1000);
    expect(w.b.log).toContain("check the status");
    expect(w.record?.epoch).toBe(1);
  });

  test("is refused while the other node is primary", async () => {
    const w = await Scenario.inSync();
    w.b.command(force(1));
    await w.runFor(5000);
    expect(w.record).toMatchObject({ epoch: 1, primary: "a" });
  });
});

describe("a force in favour of an outdated copy", () => {
  /** b is outdated, and a, which has the newer data, is down. */
  async function outdated(): Promise<Scenario> {
    const w = await Scenario.alone();
    await w.runFor(2000);
    w.a.killAgent();
    await w.b.boot();
    await w.runFor(10_000);
    return w;
  }

  test("is not advised while the node with the newer copy is only stopped", async () => {
    const w = await Scenario.alone();
    w.a.command({ kind: "stop" });
    await w.runFor(10_000);
    await w.b.boot();
    await w.runFor(10_000);
    expect(w.b.reason).toMatch(/waiting for a; start the module there$/);
  });

  test("starts a new history above every known epoch, and sets the other copy's files aside", async () => {
    const w = await outdated();
    await w.runUntil("b suggests force", () => w.b.reason.includes("force-primary"), 5000);
    const known = Math.max(w.record?.epoch ?? 0, ...w.nodes.map((n) => n.durable?.asked ?? 0));
    w.b.command(force(1));
    await w.runUntil("b serves", () => w.b.isServing(), 20_000);
    expect(w.record).toMatchObject({ primary: "b", historyId: "forced-1" });
    expect(w.record?.epoch).toBeGreaterThan(known);
    await w.a.boot();
    const admitResync = vi.spyOn(w.a.module.data, "admitResync");
    await w.runUntilInSync();
    const isForeign = true;
    expect(admitResync).toHaveBeenLastCalledWith(isForeign);
    expect(w.a.durable).toMatchObject({ historyId: "forced-1", copyHistoryId: "forced-1" });
  });

  test("is refused by the witness while the other node holds its lease", async () => {
    const w = await Scenario.inSync();
    w.cutPair();
    await w.runUntil("a is alone on a witness lease", () => w.a.acksAlone, 5000);
    await w.runUntil("b waits", () => w.b.published?.role === "waiting", 5000);
    w.b.command(force(1));
    await w.runFor(20_000);
    expect(w.record).toMatchObject({ epoch: 1, primary: "a" });
    expect(w.b.log).toContain("a still holds a lease");
  });
});

describe("a force without the witness", () => {
  test("needs an explicit confirmation, and is recorded by the witness later", async () => {
    const w = await Scenario.inSync();
    w.a.killAgent();
    w.cutWitness();
    await w.runFor(10_000);
    w.b.command(force(1));
    await w.runFor(20_000);
    expect(w.b.isServing()).toBe(false);
    const other = await Scenario.inSync();
    other.a.killAgent();
    other.cutWitness();
    await other.runFor(10_000);
    other.b.command(force(1, true));
    await other.runUntil("b serves", () => other.b.isServing(), 20_000);
    expect(other.b.durable).toMatchObject({
      forced: { by: "ann" },
      standingVotes: [{ from: "person" }],
    });
    other.heal();
    await other.runUntil("recorded", () => other.record?.historyId === "forced-1", 30_000);
    await other.runUntil(
      "the pending force is cleared",
      () => other.b.durable?.forced === null,
      100,
    );
  });

  test("yields, and keeps its copy, if its agent was down while the peer was forced", async () => {
    const w = await Scenario.inSync();
    w.isolate("b");
    await w.runUntil("alone", () => w.a.acksAlone, 5000);
    w.a.command({ kind: "stop" });
    await w.runUntil("stopped", () => w.a.target === "STOP", 20_000);
    await w.runFor(5000);
    w.b.command(force(1, true));
    await w.runUntil("b serves", () => w.b.isServing(), 20_000);
    w.b.killAgent();
    // Meanwhile a is forced through the witness, which gives the same epoch another history.
    w.a.command({ ...force(w.a.durable?.epoch ?? 0), historyId: "other" });
    await w.runUntil("a serves", () => w.a.isServing(), 30_000);
    w.heal();
    await w.b.boot();
    await w.runFor(30_000);
    expect(w.b.durable?.copyHistoryId).toBe("forced-1");
    w.b.replica.sendCommand("full-resync");
    await w.runUntilInSync(90_000);
    expect(w.record).toMatchObject({ primary: "a", historyId: "other" });
    expect(w.b.durable?.copyHistoryId).toBe("other");
  });
});
