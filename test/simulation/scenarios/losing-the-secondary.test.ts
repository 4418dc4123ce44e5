import { describe, expect, test } from "vitest";
import { Scenario } from "../sim/testing/scenario.ts";

/** When the primary may acknowledge writes without its secondary. */

async function aloneByStandingVote(): Promise<Scenario> {
  const w = await Scenario.inSync();
  w.cutWitness();
  w.blockStream(true);
  await w.runUntil("alone", () => w.a.acksAlone, w.timers.replTimeoutMs + 3000);
  return w;
}

describe("loss of the secondary", () => {
  test("the primary continues alone within 5 s, once the witness has recorded that", async () => {
    const w = await Scenario.inSync();
    const before = w.acknowledgedCount;
    w.b.losePower();
    await w.runUntil("alone", () => w.a.acksAlone, 5000);
    expect(w.record).toMatchObject({ epoch: 1, primary: "a", inSync: ["a"] });
    await w.runUntil("writes continue", () => w.acknowledgedCount > before + 20);
    await w.b.boot();
    await w.runUntilInSync();
  });

  test("if heartbeats pass and the data path hangs, a standing vote replaces the witness", async () => {
    const w = await aloneByStandingVote();
    expect(w.a.durable?.standingVotes).toEqual([{ from: "b", epoch: 1 }]);
    expect(w.b.durable?.outdated).toBe(true);
    w.blockStream(false);
    await w.runUntil("b is joining", () => w.b.durable?.outdated === false);
    expect(w.a.durable).toMatchObject({ joining: "b", standingVotes: [] });
  });

  test("after a graceful stop of the secondary, the primary needs no other voter", async () => {
    const w = await Scenario.inSync();
    w.b.command({ kind: "stop" });
    await w.runUntil(
      "stopped",
      () => w.b.target === "STOP" && w.b.durable?.isStoppedCleanly === true,
    );
    w.b.killAgent();
    w.cutWitness();
    await w.runFor(60_000);
    expect(w.a.isServing()).toBe(true);
    expect(w.a.acksAlone).toBe(true);
    w.a.killAgent();
    await w.runFor(1000);
    await w.a.boot();
    await w.runUntil("a serves after a restart", () => w.a.isServing(), 12_000);
  });

  test("a cut shorter than detectAfter does not change the record", async () => {
    const w = await Scenario.inSync();
    const version = w.record?.version;
    w.cutPair();
    await w.runFor(900);
    w.heal();
    await w.runFor(5000);
    expect(w.record).toMatchObject({ version, inSync: ["a", "b"] });
  });
});

describe("a standing vote", () => {
  test("records its time, so that a later force can report the possible loss", async () => {
    const w = await Scenario.inSync();
    w.blockStream(true);
    await w.runUntil("given", () => w.b.durable?.outdated === true, w.timers.replTimeoutMs + 3000);
    const sinceMs = w.b.durable?.outdatedSinceMs ?? 0;
    expect(Math.abs(w.b.machine.unixMs() - sinceMs)).toBeLessThan(50);
    // Nothing was acknowledged without this copy before that moment.
    expect(w.a.acksAlone).toBe(false);
    await w.runFor(20_000);
    expect(w.b.durable?.outdatedSinceMs).toBe(sinceMs);
    w.blockStream(false);
    await w.runUntilInSync();
    expect(w.b.durable?.outdatedSinceMs).toBe(null);
  });

  test("has no recorded time if the node was down when it left the set", async () => {
    const w = await Scenario.alone();
    await w.runFor(10_000);
    w.a.killAgent();
    await w.b.boot();
    await w.runUntil("b is marked outdated", () => w.b.durable?.outdated === true);
    expect(w.b.durable?.outdatedSinceMs).toBe(null);
  });

  test("is reported to the witness as soon as the witness is reachable", async () => {
    const w = await aloneByStandingVote();
    expect(w.record?.inSync).toEqual(["a", "b"]);
    w.heal();
    await w.runUntil("recorded", () => w.record?.inSync.length === 1, 30_000);
  });

  test("prevents the promotion of the secondary that gave it", async () => {
    const w = await aloneByStandingVote();
    w.a.losePower();
    w.heal();
    w.blockStream(false);
    await w.runFor(60_000);
    expect(w.leader()).toBe(null);
    expect(w.b.reason).toContain("may lack acknowledged writes");
  });

  test("delays the secondary's stop by at most 5 s", async () => {
    const w = await Scenario.inSync();
    w.cut("b>a");
    w.b.command({ kind: "stop" });
    const ms = await w.runUntil("stopped", () => w.b.target === "STOP", 10_000);
    expect(ms).toBeLessThanOrEqual(w.timers.stopWaitMs + 200);
  });
});

test("a write acknowledged just before the secondary loses its disk survives a later failover", async () => {
  const w = await Scenario.inSync();
  const { oracle } = w.world.shop;
  const [previous] = oracle.newest(1);
  await w.runUntil("b has applied a new write", () =>
    oracle
      .newest(1)
      .some(
        (op) =>
          op !== previous &&
          op.description.startsWith("write") &&
          oracle.holds(w.b.replica.disk.tree, op),
      ),
  );
  // a has received the acknowledgement, but reads it only after b has lost its disk.
  w.a.machine.hang("data");
  await w.runFor(5);
  const before = w.acknowledgedCount;
  w.b.losePower();
  w.world.b.replaceDisk();
  w.a.machine.unhang("data");
  await w.runUntil("acknowledged", () => w.acknowledgedCount > before, 500);
  expect(w.record?.inSync).toEqual(["a", "b"]);
  w.heal();
  await w.b.boot();
  w.b.command({ kind: "start", dataFrom: null });
  await w.runUntilInSync();
  w.a.losePower();
  await w.runUntil("b serves", () => w.b.isServing());
});
