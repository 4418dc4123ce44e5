import { expect, test } from "vitest";
import { Scenario } from "../sim/testing/scenario.ts";

async function announceReload(node: "a" | "b"): Promise<Scenario> {
  const w = await Scenario.inSync();
  void w.world[node].shop.hosted?.announceReload();
  await w.runFor(1000);
  w.a.log = "";
  return w;
}

test("a primary keeps its lease and its secondary while the secondary reloads slowly", async () => {
  const w = await announceReload("b");
  w.cutPair();
  await w.runFor(3500);
  w.heal();
  await w.runFor(5000);
  expect(w.a.log).not.toMatch(/fenced|ALONE/);
  expect(w.isInSync()).toBe(true);
});

test("a primary's lease outlasts its own slow reload", async () => {
  const w = await announceReload("a");
  w.isolate("a");
  await w.runFor(4500);
  expect(w.world.a.shop.hosted?.hasLease).toBe(true);
});

test("a primary continues alone, unfenced, if the secondary dies during its reload", async () => {
  const w = await announceReload("b");
  w.b.losePower();
  await w.runUntil("alone", () => w.record?.inSync.length === 1);
  const count = w.acknowledgedCount;
  await w.runUntil("written to", () => w.acknowledgedCount > count);
  expect(w.a.log).not.toMatch(/fenced/);
});

test("a restarted secondary waits out the longer lease before it takes over", async () => {
  const w = await announceReload("a");
  w.isolate("a");
  w.b.killAgent();
  await w.b.boot();
  await w.runUntil("promoted", () => w.record?.primary === "b");
  expect(w.world.a.shop.hosted?.hasLease).toBe(false);
});

test("a primary's agent exits only when a slow secondary has granted the longer lease", async () => {
  const w = await Scenario.inSync();
  let mayExit = false;
  w.cutPair();
  void w.world.a.shop.hosted?.announceReload().then(() => {
    mayExit = true;
  });
  await w.runFor(700);
  w.heal();
  await w.runUntil("ready to exit", () => mayExit);
  w.isolate("a");
  await w.runFor(4000);
  expect(w.world.a.shop.hosted?.hasLease).toBe(true);
});

test("a secondary that reloads without descriptors stays in sync", async () => {
  const w = await Scenario.inSync();
  w.world.b.faults.stateError = "EMFILE";
  w.a.log = "";
  void w.world.b.shop.hosted?.announceReload();
  await w.runFor(1000);
  expect(w.a.log).not.toMatch(/fenced|ALONE/);
  expect(w.isInSync()).toBe(true);
});

test("a secondary without descriptors announces its reload if the longer lease is already saved", async () => {
  const w = await announceReload("b");
  w.b.killAgent();
  await w.b.boot();
  await w.runUntil("in sync", () => w.isInSync());
  await w.runFor(10_000);
  w.world.b.faults.stateError = "EMFILE";
  void w.world.b.shop.hosted?.announceReload();
  await w.runFor(1000);
  w.a.log = "";
  w.cutPair();
  await w.runFor(3500);
  expect(w.a.log).not.toMatch(/fenced|ALONE/);
});
