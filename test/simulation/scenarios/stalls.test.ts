import { describe, expect, test } from "vitest";
import { Scenario } from "../sim/testing/scenario.ts";

describe("clocks and stalls", () => {
  test("after a wall clock jump, a primary answers no call until another voter confirms it", async () => {
    const w = await Scenario.inSync();
    w.cutPair();
    w.a.machine.stepWallClock(3_600_000);
    await w.runUntil(
      "noticed",
      () => /wall clock of this node jumped by 3600000 ms/.test(w.a.log),
      200,
    );
    expect(w.a.isServing()).toBe(false);
    await w.runFor(100);
    expect(w.a.isServing()).toBe(false);
    w.heal();
    await w.runUntil("confirmed", () => w.a.isServing(), 1000);
    await w.runFor(10_000);
    expect(w.record).toMatchObject({ epoch: 1, primary: "a", inSync: ["a", "b"] });
  });
});

test("a primary with a standing vote needs no confirmation after a clock jump", async () => {
  const w = await Scenario.inSync();
  w.cutWitness();
  w.blockStream(true);
  await w.runUntil("alone", () => w.a.acksAlone, w.timers.replTimeoutMs + 3000);
  w.b.killAgent();
  await w.runFor(5000);
  w.a.machine.stepWallClock(60_000);
  await w.runFor(1000);
  expect(w.a.log).toContain("the wall clock of this node jumped");
  expect(w.a.isServing()).toBe(true);
});

test.each([3000, 18_000])(
  "a node configured for a witness lease of %i ms renews according to the granted length",
  async (witnessLeaseMs) => {
    const w = await Scenario.inSync();
    w.a.module.setTimers({ ...w.timers, witnessLeaseMs });
    w.b.killAgent();
    await w.runUntil("alone", () => w.a.acksAlone);
    const before = w.votes.length;
    await w.runFor(20_000);
    const renewals = w.votes.slice(before).filter(({ request }) => request.kind === "grant");
    expect(renewals.length).toBeOneOf([10, 11]);
    expect(w.a.isServing()).toBe(true);
  },
);
