import { describe, expect, test } from "vitest";
import { Scenario } from "../sim/testing/scenario.ts";

/** Which copy may become the first primary of a module. */

function withFileOnB(): Scenario {
  const w = new Scenario();
  const inode = { stamp: w.world.shop.oracle.nextId(), cells: new Map<number, number>() };
  w.b.replica.disk.tree.setNames([["existing", inode]]);
  return w;
}

describe("first start", () => {
  test("a fresh, empty pair starts by itself and becomes PRIM and SECOND", async () => {
    const w = await Scenario.inSync();
    await w.runUntil("PRIM and SECOND", () => w.a.target === "PRIM" && w.b.target === "SECOND");
    expect(w.record).toMatchObject({ epoch: 1, primary: "a", inSync: ["a", "b"], grant: null });
  });

  test("if one copy has data, both nodes wait until an operator names the good copy", async () => {
    const w = withFileOnB();
    await w.start();
    await w.runFor(30_000);
    expect([w.a.target, w.b.target]).toEqual(["WAIT", "WAIT"]);
    expect(w.a.reason).toContain("`module start shop --data-from a` or `--data-from b`");
    for (const n of w.nodes) n.command({ kind: "start", dataFrom: "b" });
    await w.runUntilInSync();
    expect(w.record?.primary).toBe("b");
  });

  test("a node that never met its peer starts nothing", async () => {
    const w = new Scenario();
    w.cutPair();
    await w.start();
    await w.runFor(60_000);
    expect(w.record).toBe(null);
    expect(w.leader()).toBe(null);
  });
});

test("without the control plane, both nodes of a first start wait and report why", async () => {
  const w = new Scenario();
  w.cutWitness();
  await w.start();
  await w.runFor(60_000);
  expect([w.leader(), w.a.target, w.b.target]).toEqual([null, "WAIT", "WAIT"]);
  expect(w.a.reason).toContain("waiting for the control plane");
  w.heal();
  await w.runUntilInSync();
});

test("no node becomes primary if only the empty copy is started and the other has data", async () => {
  const w = withFileOnB();
  await w.a.boot();
  await w.b.boot();
  w.a.command({ kind: "start", dataFrom: null });
  await w.runFor(60_000);
  expect([w.leader(), w.record]).toEqual([null, null]);
});
