import { assert, describe, expect, test } from "vitest";
import { Scenario } from "../sim/testing/scenario.ts";
import { force } from "./force-command.ts";

/** Which node takes over after the loss of the primary, when, and with which data. */

describe("loss of the primary", () => {
  test("the secondary takes over shortly after the lease expires, with every write", async () => {
    const w = await Scenario.inSync();
    await w.runFor(3000);
    w.a.losePower();
    const ms = await w.runUntil("b serves", () => w.b.isServing());
    expect(ms).toBeLessThanOrEqual(2600);
    expect(w.record).toMatchObject({ epoch: 2, primary: "b", inSync: ["b"] });
    await w.a.boot();
    await w.runUntilInSync();
    expect([w.a.target, w.b.target]).toEqual(["SECOND", "PRIM"]);
  });

  test("with failover off, the secondary waits and the old primary resumes", async () => {
    const w = await Scenario.inSync({ hasFailover: false });
    w.allowWaiting();
    w.a.killAgent();
    await w.runFor(30_000);
    expect(w.leader()).toBe(null);
    expect(w.b.reason).toContain("failover is off");
    await w.a.boot();
    await w.runUntilInSync();
    expect(w.record?.primary).toBe("a");
  });
});

/** The votes from index `since` on, without reads. */
const votesSince = (w: Scenario, since: number) =>
  w.votes.slice(since).filter(({ request }) => request.kind !== "read");

describe("a partition between two running nodes", () => {
  test.each([0, 60, 120, 180])(
    "the primary reaches the witness first if the cut comes %i ms after a heartbeat",
    async (atMs) => {
      const w = await Scenario.inSync();
      await w.runFor(5000 + atMs);
      const since = w.votes.length;
      w.cutPair();
      await w.runUntil("alone", () => w.a.acksAlone, 5000);
      expect(votesSince(w, since)[0]?.request).toMatchObject({ kind: "grant", nodeId: "a" });
      await w.runFor(20_000);
      expect(w.record).toMatchObject({ epoch: 1, primary: "a" });
    },
  );

  test("the secondary requests promotion only after the lease it granted plus handicapMs", async () => {
    const w = await Scenario.inSync();
    let lastHeartbeatMs = Number.NaN;
    w.world.b.agent?.heartbeats.onPeerState(() => {
      lastHeartbeatMs = w.nowMs;
    });
    await w.runFor(5000);
    const since = w.votes.length;
    w.a.killAgent();
    await w.runUntil("requested", () => votesSince(w, since).length > 0);
    const { peerLeaseMs, handicapMs } = w.timers;
    expect(w.nowMs - lastHeartbeatMs).toBeGreaterThanOrEqual(peerLeaseMs + handicapMs);
    expect(votesSince(w, since)[0]?.request).toMatchObject({ kind: "promote", nodeId: "b" });
  });
});

describe("the secondary's promotion request", () => {
  test("is saved before it is sent, and no lease is granted while it is open", async () => {
    const w = await Scenario.inSync();
    w.cutPair();
    w.cutWitness();
    await w.runUntil("requested", () => w.b.durable?.asked === 2, 5000);
    w.reconnect("a>b", "b>a");
    await w.runFor(400);
    expect(w.b.durable).toMatchObject({ epoch: 1, asked: 2 });
    expect(w.b.leaseEpoch).toBe(null);
    expect(w.a.isServing()).toBe(false);
  });

  test("waits after an agent restart for the longest lease that the node has ever granted", async () => {
    const w = await Scenario.inSync();
    await w.runFor(3000);
    const since = w.votes.length;
    w.a.killAgent();
    w.b.killAgent();
    // The cluster used the `tolerant` profile until now, so a lease of that length may be valid.
    const { durable } = w.b;
    assert(durable !== null);
    w.b.replica.disk.writeQuorum({ ...durable, longestPromiseMs: 15_000 });
    w.allowWaiting();
    await w.b.boot();
    const bootMs = w.nowMs;
    await w.runUntil("requested", () =>
      votesSince(w, since).some(({ request }) => request.kind === "promote"),
    );
    expect(w.nowMs - bootMs).toBeGreaterThanOrEqual(15_000);
  });

  test("is repeated with the same id if its reply is lost, and is granted once", async () => {
    const w = await Scenario.inSync();
    await w.runFor(25_000);
    const since = w.votes.length;
    w.a.killAgent();
    w.loseReplies(1);
    await w.runUntil("granted", () => w.record?.epoch === 2);
    const version = w.record?.version;
    await w.runUntil("retried", () => votesSince(w, since).length >= 3);
    const ids = new Set(votesSince(w, since).map(({ request }) => request.id));
    expect([ids.size, w.record?.version]).toEqual([1, version]);
    w.loseReplies(0);
    await w.runUntil("b serves", () => w.b.isServing(), 5000);
    expect(w.record?.epoch).toBe(2);
  });
});

describe("with failover off", () => {
  test("a switchover still moves the role", async () => {
    const w = await Scenario.inSync({ hasFailover: false });
    w.a.command({ kind: "switchover" });
    await w.runUntil("b serves", () => w.b.isServing(), 3000);
    await w.runUntilInSync();
  });

  test("stopping the primary stops the service without a handover", async () => {
    const w = await Scenario.inSync({ hasFailover: false });
    w.allowWaiting();
    w.a.command({ kind: "stop" });
    await w.runUntil("stopped", () => w.a.durable?.isStoppedCleanly === true, 10_000);
    await w.runFor(30_000);
    expect(w.leader()).toBe(null);
    w.a.command({ kind: "start", dataFrom: null });
    await w.runUntilInSync();
    expect(w.record).toMatchObject({ epoch: 1, primary: "a" });
  });

  test("an operator can force the in-sync secondary", async () => {
    const w = await Scenario.inSync({ hasFailover: false });
    w.allowWaiting();
    w.a.losePower();
    await w.runFor(20_000);
    expect(w.b.reason).toContain("use force-primary to promote this node");
    w.b.command(force(1));
    await w.runUntil("b serves", () => w.b.isServing(), 20_000);
  });
});
