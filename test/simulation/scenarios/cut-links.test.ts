import { describe, expect, test } from "vitest";
import { Scenario } from "../sim/testing/scenario.ts";

describe("partitions", () => {
  test("with the link between the nodes cut, the primary continues alone and the secondary waits", async () => {
    const w = await Scenario.inSync();
    w.cutPair();
    await w.runUntil("alone", () => w.a.acksAlone, 5000);
    await w.runFor(30_000);
    expect(w.record).toMatchObject({ epoch: 1, primary: "a", inSync: ["a"] });
    expect(w.b.target).toBe("WAIT");
    expect(w.b.reason).toContain("force-primary");
    w.heal();
    await w.runUntilInSync();
  });

  test("an isolated primary is fenced, and the secondary takes over", async () => {
    const w = await Scenario.inSync();
    w.isolate("a");
    await w.runUntil("b serves", () => w.b.isServing(), 3500);
    expect(w.a.isFenced || !w.a.isServing()).toBe(true);
    await w.runFor(40_000);
    expect(w.a.target).toBe("WAIT");
    w.heal();
    await w.runUntilInSync();
    expect(w.record?.primary).toBe("b");
  });
});
