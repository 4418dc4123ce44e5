import { describe, expect, test } from "vitest";
import { Scenario } from "../sim/testing/scenario.ts";

/** Which node becomes primary after agents or machines restart. */

describe("after a reboot", () => {
  test.each([0, 40, 400, 3000])(
    "the last primary resumes if both nodes lost power and boot %i ms apart",
    async (gapMs) => {
      const w = await Scenario.inSync();
      await w.runFor(2000);
      w.a.losePower();
      w.b.losePower();
      await w.b.boot();
      await w.runFor(gapMs);
      await w.a.boot();
      await w.runUntilInSync(40_000);
      expect(w.record?.primary).toBe("a");
      expect(w.record?.epoch).toBeLessThanOrEqual(3);
    },
  );

  test("the pair elects the secondary if the primary is power-cycled without the witness", async () => {
    const w = await Scenario.inSync();
    w.cutWitness();
    await w.runFor(1000);
    w.a.losePower();
    await w.runFor(2000);
    await w.a.boot();
    await w.runUntil("b serves", () => w.b.isServing(), 30_000);
    await w.runUntil("a is back", () => w.a.durable?.outdated === false && w.a.target === "SECOND");
    w.heal();
    await w.runUntilInSync(30_000);
    expect(w.record?.primary).toBe("b");
  });

  test("a node whose OS crashed yields to a node that lost only its agent", async () => {
    const w = await Scenario.inSync();
    w.b.killAgent();
    w.a.losePower();
    await w.b.boot();
    await w.a.boot();
    await w.runUntilInSync(40_000);
    expect(w.record?.primary).toBe("b");
  });

  test("a secondary that resets within detectAfter marks its copy outdated or unclean", async () => {
    const w = await Scenario.inSync();
    w.b.losePower();
    await w.runFor(300);
    await w.b.boot();
    await w.runUntil(
      "b marked itself",
      () => w.b.durable?.outdated === true || w.b.durable?.isUnclean === true,
    );
    await w.runUntilInSync();
  });
});

test("the secondary takes over if the primary's quorum file is damaged", async () => {
  const w = await Scenario.inSync();
  await w.runFor(1000);
  w.a.killAgent();
  w.a.replica.disk.damageQuorum();
  await w.a.boot();
  w.a.command({ kind: "start", dataFrom: null });
  await w.runUntil("b serves", () => w.b.isServing(), 30_000);
  await w.runUntilInSync();
});

describe("after an OS crash", () => {
  test.each(["a", "b"] as const)(
    "if both nodes lost power and only %s returns, it is promoted as a last resort",
    async (id) => {
      const w = await Scenario.inSync();
      await w.runFor(2000);
      for (const node of w.nodes) node.losePower();
      const bootMs = w.nowMs;
      await w.node(id).boot();
      await w.runUntil("it serves", () => w.node(id).isServing(), 30_000);
      expect(w.nowMs - bootMs).toBeGreaterThanOrEqual(w.timers.bootWaitMs);
      const [last] = w.votes.filter(({ request }) => request.kind === "promote").slice(-1);
      expect(last?.request).toMatchObject({ isLastResort: true });
      expect(last?.answer.reason).toContain("recovers from its on-disk data");
    },
  );

  test("a primary that ran alone resumes its epoch, because no other node has its lost writes", async () => {
    const w = await Scenario.alone();
    await w.runFor(2000);
    w.a.losePower();
    await w.a.boot();
    await w.runUntil("a serves", () => w.a.isServing(), 20_000);
    expect(w.record?.epoch).toBe(1);
  });

  test("a reachable, complete peer takes over even if it cannot reach the witness", async () => {
    const w = await Scenario.inSync();
    await w.runFor(1000);
    w.cutWitness("b");
    w.a.losePower();
    await w.runFor(500);
    await w.a.boot();
    await w.runFor(60_000);
    const lastResortPromotions = w.votes.filter(
      ({ request, answer }) =>
        request.kind === "promote" && request.isLastResort && answer.kind === "granted",
    );
    expect(lastResortPromotions).toEqual([]);
    await w.runUntil("a node serves", () => w.leader() !== null, 60_000);
    expect(w.leader()).toBe("b");
  });

  test("with failover off, the crashed node does not overtake a reachable, complete peer", async () => {
    const w = await Scenario.inSync({ hasFailover: false });
    w.allowWaiting();
    await w.runFor(1000);
    w.a.losePower();
    await w.runFor(500);
    await w.a.boot();
    await w.runFor(60_000);
    expect(w.record?.primary === "a" && (w.record?.epoch ?? 0) > 1).toBe(false);
  });
});
