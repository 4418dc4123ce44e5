import { describe, expect, test } from "vitest";
import { Scenario } from "../sim/testing/scenario.ts";

/** A node forwards its platform's announcements to its peer in advance. */

const PAUSE = { isGoing: false, patienceMs: 15_000 };
const SHUTDOWN = { isGoing: true, patienceMs: 0 };

describe("a primary with an announced pause", () => {
  test("loses its role if it has not returned when the announced time ends", async () => {
    const w = await Scenario.inSync();
    w.a.module.notice(PAUSE);
    await w.runFor(1000);
    w.a.losePower();
    await w.runFor(14_000);
    expect(w.record?.epoch).toBe(1);
    await w.runUntil("b serves", () => w.b.isServing(), 5000);
  });

  test("is subject to normal failure detection once the announcement is withdrawn", async () => {
    const w = await Scenario.inSync();
    w.a.module.notice(PAUSE);
    await w.runFor(1000);
    w.a.module.notice(null);
    await w.runFor(1000);
    w.a.freeze();
    await w.runUntil("b serves", () => w.b.isServing(), 4000);
  });

  test("cannot delay a failover indefinitely, because the peer caps the announced time", async () => {
    const w = await Scenario.inSync();
    w.a.module.notice({ isGoing: false, patienceMs: 1e9 });
    await w.runFor(1000);
    w.a.losePower();
    await w.runUntil("b serves", () => w.b.isServing(), 65_000);
  });
});

describe("a node with an announced shutdown", () => {
  test("becomes primary by neither switchover nor preference until the event is over", async () => {
    const w = await Scenario.inSync({ defaultPrimary: "a" });
    w.a.module.notice(SHUTDOWN);
    await w.runFor(1000);
    w.a.command({ kind: "switchover" });
    await w.runUntil("b serves", () => w.record?.primary === "b" && w.isInSync());
    w.b.command({ kind: "switchover" });
    expect(w.b.log).toContain("a has a scheduled outage");
    w.a.losePower();
    await w.runFor(5000);
    await w.a.boot();
    await w.runUntil("a serves again", () => w.a.isServing(), 60_000);
  });

  test("still takes over if the primary dies", async () => {
    const w = await Scenario.inSync();
    w.b.module.notice(SHUTDOWN);
    await w.runFor(1000);
    w.a.losePower();
    await w.runUntil("b serves", () => w.b.isServing(), 5000);
  });
});
