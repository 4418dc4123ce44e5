import { describe, expect, test } from "vitest";
import { Scenario } from "../sim/testing/scenario.ts";

describe("partitions", () => {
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
