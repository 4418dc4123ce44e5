import { expect, test } from "vitest";
import { TIE_BREAKER_AFTER_MS } from "#model/quorum/timers.ts";
import { Scenario } from "../sim/testing/scenario.ts";
import { force } from "./force-command.ts";

async function withLentVote(tieBreakerAfterMs = 4000) {
  const w = await Scenario.inSync({ tieBreakerAfterMs });
  w.cutWitness();
  const tookMs = await w.runUntil("lent", () => w.a.reason.includes("tie-breaker"), 90_000);
  expect(tookMs).toBeGreaterThanOrEqual(tieBreakerAfterMs);
  return w;
}

async function expectWrites(w: Scenario) {
  const count = w.acknowledgedCount;
  await w.runUntil("writes are acknowledged", () => w.acknowledgedCount > count + 5, 15_000);
}

test("a minute without the witness lets the primary survive each loss of its secondary", async () => {
  const w = await withLentVote(TIE_BREAKER_AFTER_MS);
  expect(w.b.durable?.outdated).toBe(false);
  for (let round = 0; round < 2; round += 1) {
    expect(w.a.acksAlone).toBe(false);
    w.b.losePower();
    await expectWrites(w);
    await w.b.boot();
    await w.runUntil("b joins", () => w.a.durable?.joining === "b");
  }
  expect(w.a.log).not.toContain("primary fenced");
  w.heal();
  await w.runUntilInSync();
});

test("no vote is lent while one node reaches the witness", async () => {
  const w = await Scenario.inSync({ tieBreakerAfterMs: 4000 });
  w.cutWitness("a");
  await w.runFor(40_000);
  w.a.losePower();
  await w.runUntil("b serves", () => w.b.isServing(), 10_000);
});

test("failover is automatic again once the witness is back", async () => {
  const w = await withLentVote();
  w.heal();
  await w.runUntil("returned", () => w.b.durable?.lentVote === undefined, 5000);
  w.a.losePower();
  await w.runUntil("b serves", () => w.b.isServing(), 10_000);
});

test("a lender that reaches the witness first does not take over, even after a reboot", async () => {
  const w = await withLentVote();
  w.cutPair();
  await expectWrites(w);
  w.b.losePower();
  await w.b.boot();
  w.reconnect("b>W", "W>b");
  await w.runFor(30_000);
  expect(w.record).toMatchObject({ epoch: 1, inSync: ["a", "b"] });
  expect(w.b.reason).toContain("force-primary");
  w.heal();
  await w.runUntilInSync();
  expect(w.a.kills).toBe(0);
});

test("a primary that dies with the vote needs an operator, even after the witness is back", async () => {
  const w = await withLentVote();
  w.a.losePower();
  w.heal();
  await w.runFor(30_000);
  expect(w.leader()).toBeNull();
  w.b.command(force(1));
  await w.runUntil("b serves", () => w.b.isServing(), 10_000);
  await w.a.boot();
  await w.runUntilInSync();
});

test("a crashed primary returns the vote after its boot, and yields to the clean copy", async () => {
  const w = await withLentVote();
  w.a.losePower();
  await w.a.boot();
  await w.runUntil("b serves", () => w.b.isServing(), 30_000);
});

test.each(["switchover", "stop"] as const)("a %s moves the role to the lender", async (kind) => {
  const w = await withLentVote();
  w.a.command({ kind });
  await w.runUntil("b serves", () => w.b.isServing(), 20_000);
  await w.runFor(2000);
  w.a.losePower();
  await expectWrites(w);
});
