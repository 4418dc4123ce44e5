import { assert, describe, expect, test, vi } from "vitest";
import { err } from "#model/shared/result.ts";
import { Scenario } from "../sim/testing/scenario.ts";

/** `defaultprim` selects the primary once both nodes are in sync. */

/** The primary's machine dies, the secondary takes over, and the old primary rejoins. */
async function failOverAndBack(w: Scenario): Promise<void> {
  w.a.losePower();
  await w.runUntil("b serves", () => w.leader() !== null);
  await w.a.boot();
  await w.runUntilInSync();
}

describe("with defaultprim alone", () => {
  test("the new primary keeps its role when the old one returns", async () => {
    const w = await Scenario.inSync({ defaultPrimary: "alone" });
    await failOverAndBack(w);
    await w.runFor(60_000);
    expect(w.record?.primary).toBe("b");
  });
});

describe("with a node as defaultprim", () => {
  test("that node regains the role gracefully after its resync", async () => {
    const w = await Scenario.inSync({ defaultPrimary: "a" });
    await failOverAndBack(w);
    await w.runUntil("a serves", () => w.a.isServing(), 60_000);
    expect(w.b.kills).toBe(0);
    expect(w.b.log).toContain("a is the preferred primary: switching over");
    await w.runUntilInSync();
  });

  test("that node does not regain the role while its last start has failed", async () => {
    const w = await Scenario.inSync({ defaultPrimary: "a" });
    w.a.replica.application.update({
      failure: { script: "start_prim", text: "exited 1", isCurrent: false },
    });
    await failOverAndBack(w);
    await w.runFor(60_000);
    expect(w.record?.primary).toBe("b");
    w.a.replica.application.update({ failure: null });
    w.a.module.peerApplication.refresh();
    await w.runUntil("a serves", () => w.a.isServing(), 60_000);
  });

  test("that node does not regain the role while its accounts have other ids", async () => {
    const w = await Scenario.inSync({ defaultPrimary: "a" });
    w.a.losePower();
    await w.runUntil("b serves", () => w.leader() !== null);
    await w.a.boot();
    w.a.module.problems.set({ code: "ownersDiffer", impact: "failover", text: "other ids" });
    await w.runUntilInSync();
    await w.runFor(60_000);
    expect(w.record?.primary).toBe("b");
    w.a.module.problems.clear("ownersDiffer");
    await w.runUntil("a serves", () => w.a.isServing(), 60_000);
  });

  test("that node does not regain the role while its copy is in doubt", async () => {
    const w = await Scenario.inSync({ defaultPrimary: "a" });
    w.a.losePower();
    await w.runUntil("b serves", () => w.leader() !== null);
    const { hosted } = w.b.replica;
    if (hosted === null) throw new Error("no agent runs");
    const doubt = vi.spyOn(hosted.comparisons, "doubt", "get").mockReturnValue("different");
    void hosted.report();
    await w.a.boot();
    await w.runUntilInSync();
    await w.runFor(60_000);
    expect(w.record?.primary).toBe("b");
    doubt.mockReturnValue(null);
    void hosted.report();
    await w.runUntil("a serves", () => w.a.isServing(), 60_000);
  });

  test("that node is the first primary of a fresh pair", async () => {
    const w = await Scenario.inSync({ defaultPrimary: "b" });
    expect(w.record).toMatchObject({ epoch: 1, primary: "b" });
  });

  test("after a switchover, that node regains the role once it has left and rejoined", async () => {
    const w = await Scenario.inSync({ defaultPrimary: "a" });
    w.a.command({ kind: "switchover" });
    await w.runUntil("in sync", () => w.record?.epoch === 2 && w.isInSync());
    w.a.losePower();
    await w.runUntil("alone", () => w.b.acksAlone);
    await w.runFor(5000);
    await w.a.boot();
    await w.runUntil("a serves", () => w.a.isServing(), 120_000);
  });

  test("a failed failback is attempted only once per rejoin", async () => {
    const w = await Scenario.inSync({ defaultPrimary: "a" });
    w.a.losePower();
    await w.runUntil("b serves", () => w.b.isServing());
    const [engine] = w.b.replica.engines;
    assert(engine !== undefined);
    vi.spyOn(engine, "flush").mockResolvedValue(err({ kind: "threadFailed", detail: "slow disk" }));
    await w.a.boot();
    await w.runFor(60_000);
    expect(w.leader()).toBe("b");
    expect(w.b.log.match(/S a is the preferred primary: switching over/g)).toHaveLength(1);
  });
});

describe("with defaultprim lastprim", () => {
  test("the previous primary regains the role after its resync", async () => {
    const w = await Scenario.inSync({ defaultPrimary: "lastprim" });
    await failOverAndBack(w);
    await w.runUntil("a serves", () => w.a.isServing(), 60_000);
    await w.runUntilInSync();
    // The role must not oscillate.
    await w.runFor(120_000);
    expect(w.record?.primary).toBe("a");
    // b did not lose the role through a failure, so it does not regain it after an outage.
    w.b.losePower();
    await w.runUntil("alone", () => w.a.acksAlone);
    await w.runFor(5000);
    await w.b.boot();
    await w.runUntilInSync();
    await w.runFor(60_000);
    expect(w.record?.primary).toBe("a");
  });
});

test.each(["a", "lastprim"] as const)(
  "with defaultprim %s, a switchover is not reversed",
  async (defaultPrimary) => {
    const w = await Scenario.inSync({ defaultPrimary });
    w.a.command({ kind: "switchover" });
    await w.runUntil("in sync", () => w.record?.epoch === 2 && w.isInSync());
    await w.runFor(120_000);
    expect(w.record).toMatchObject({ epoch: 2, primary: "b" });
  },
);
