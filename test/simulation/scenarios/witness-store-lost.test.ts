import { describe, expect, test } from "vitest";
import { Scenario } from "../sim/testing/scenario.ts";
import { force } from "./force-command.ts";

/** The witness's store is wiped, or restored from an older backup. */

describe("the witness loses its store", () => {
  test("after a wipe, the nodes' reports rebuild the record while service continues", async () => {
    const w = await Scenario.inSync();
    w.world.controlPlane.restoreStore(true);
    await w.runFor(60_000);
    expect(w.a.target).toBe("PRIM");
    expect(w.record).toMatchObject({ epoch: 1, primary: "a", inSync: ["a", "b"] });
    w.a.killAgent();
    await w.runUntil("b serves", () => w.b.isServing(), 15_000);
  });

  test("after a wipe with the primary down, no node is promoted until both have reported", async () => {
    const w = await Scenario.inSync();
    await w.runFor(1000);
    w.a.killAgent();
    w.world.controlPlane.restoreStore(true);
    await w.runFor(60_000);
    expect(w.leader()).toBe(null);
    await w.a.boot();
    await w.runUntilInSync();
  });

  test("after a restore from a backup, the nodes' higher epoch wins", async () => {
    const w = await Scenario.inSync();
    w.world.controlPlane.store.takeBackup();
    w.a.command({ kind: "switchover" });
    await w.runUntil("in sync", () => w.record?.epoch === 2 && w.isInSync());
    w.world.controlPlane.restoreStore(false);
    await w.runFor(60_000);
    expect(w.b.isServing()).toBe(true);
    expect(w.record).toMatchObject({ epoch: 2, primary: "b", inSync: ["a", "b"] });
  });
});

test("a grant from the old store is ignored once a new store is known", async () => {
  const w = await Scenario.inSync();
  await w.runFor(21_000);
  w.a.killAgent();
  w.impair(["W>b"], { delayMs: 1200 });
  await w.runUntil("asked", () => w.b.durable?.asked === 2);
  w.world.controlPlane.restoreStore(true);
  await w.runFor(60_000);
  // a has not reported, so the witness cannot know how it voted.
  expect(w.leader()).toBe(null);
  w.heal();
  await w.a.boot();
  await w.runUntilInSync();
});

test("a force ends the witness's wait for a missing report", async () => {
  const w = await Scenario.inSync();
  w.a.killAgent();
  w.world.controlPlane.restoreStore(true);
  await w.runFor(30_000);
  expect(w.record).toMatchObject({ isRecovering: true });
  w.b.command(force(w.b.durable?.epoch ?? 0));
  await w.runUntil("b serves", () => w.b.isServing(), 20_000);
  expect(w.record).toMatchObject({ isRecovering: false, historyId: "forced-1" });
});

test("a node that waits for its peer's report says so, and logs the refusal once", async () => {
  const w = await Scenario.inSync();
  w.b.killAgent();
  w.world.controlPlane.restoreStore(true);
  await w.runFor(30_000);
  expect(w.a.reason).toBe(
    "fenced: no quorum for epoch 1; the restored witness needs a report from b: start that node, or use force-primary; before a force, check the service from a client",
  );
  const refusals = w.world.trace
    .last(400)
    .filter((line) => line.ev === "note" && line.text.includes("I the witness is waiting"));
  expect(refusals).toHaveLength(1);
  w.a.killAgent();
  await w.a.boot();
  await w.runFor(30_000);
  expect(w.a.reason).toContain("the restored witness needs a report from b");
});
