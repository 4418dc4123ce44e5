import { describe, expect, test } from "vitest";
import { shortOrLong } from "#model/testing/length.ts";
import { DEFAULT_BOUNDS } from "./bounds.ts";
import { NO_FAULTS } from "./budgets.ts";
import { counterexampleOf } from "./counterexample.ts";
import { explore } from "./explore.ts";

/**
 * The short run explores two faults with a shared clock and `a` as primary, and one fault with free
 * clocks. `npm run test:long -- sim` adds the other start and one more fault.
 */
const MINUTES_MAX = shortOrLong(10, 240);

const search = (clocks: "together" | "free", depthMax = Number.POSITIVE_INFINITY) => {
  const { budget, epochsMax } = DEFAULT_BOUNDS[clocks];
  const faults = budget.faults + shortOrLong(0, 1);
  const bounds = { epochsMax, budget: { ...budget, faults }, statesMax: 60_000_000, depthMax };
  const hasSharedClock = clocks === "together";
  const primaries = (["a", "b"] as const).slice(0, hasSharedClock ? shortOrLong(1, 2) : 2);
  return explore({ hasSharedClock, resetsWhenIdle: false, ...bounds, primaries });
};

describe("exhaustive exploration of a pair and its witness", () => {
  test(
    "with a shared clock, no invariant is violated and every state can recover",
    async () => {
      const { violation, isComplete, states, roleEvents } = await search("together");
      expect(violation?.invariant).toBeUndefined();
      expect(isComplete).toBe(true);
      // A much lower count would mean that some moves are no longer explored.
      expect(states).toBeGreaterThan(100_000);
      expect(roleEvents.length).toBeGreaterThan(60);
    },
    MINUTES_MAX * 60_000,
  );

  test(
    "with free clocks, no acknowledged write is lost",
    async () => {
      const { violation, isComplete, states } = await search("free");
      expect(violation?.invariant).toBeUndefined();
      expect(isComplete).toBe(true);
      expect(states).toBeGreaterThan(30_000);
    },
    MINUTES_MAX * 60_000,
  );

  test("with one new fault after each recovery, the search completes without an epoch bound", async () => {
    const { budget, epochsMax } = DEFAULT_BOUNDS.together;
    const { violation, isComplete, states, movesOverEpochLimit } = await explore({
      hasSharedClock: true,
      resetsWhenIdle: true,
      epochsMax,
      budget: { ...budget, faults: 1 },
      statesMax: 100_000,
      depthMax: 1000,
    });
    expect({ invariant: violation?.invariant, isComplete }).toEqual({ isComplete: true });
    expect(states).toBeGreaterThan(1000);
    // The epoch bound cut off no move.
    expect(movesOverEpochLimit).toBe(0);
  });

  test(
    "with the tie-breaker, no invariant is violated during an outage of the witness",
    async () => {
      const { budget, epochsMax } = DEFAULT_BOUNDS.together;
      const { violation, isComplete, states } = await explore({
        hasTieBreaker: true,
        hasSharedClock: true,
        resetsWhenIdle: false,
        epochsMax,
        budget: { ...budget, faults: shortOrLong(1, 2) },
        statesMax: 60_000_000,
        depthMax: Number.POSITIVE_INFINITY,
      });
      expect({ invariant: violation?.invariant, isComplete }).toEqual({ isComplete: true });
      expect(states).toBeGreaterThan(30_000);
    },
    MINUTES_MAX * 60_000,
  );

  test(
    "after the loss of the primary with the witness, only an operator gives up a forced history",
    async () => {
      const { epochsMax } = DEFAULT_BOUNDS.together;
      const { violation, isComplete, states } = await explore({
        isHostLost: true,
        hasSharedClock: true,
        resetsWhenIdle: false,
        epochsMax,
        budget: { ...NO_FAULTS, faults: shortOrLong(1, 2), forces: 2, crashes: shortOrLong(0, 1) },
        statesMax: 60_000_000,
        depthMax: Number.POSITIVE_INFINITY,
      });
      expect({ invariant: violation?.invariant, isComplete }).toEqual({ isComplete: true });
      expect(states).toBeGreaterThan(5000);
    },
    MINUTES_MAX * 60_000,
  );

  test("a search cut short by its depth limit is reported as incomplete", async () => {
    const { isComplete, depth, violation } = await search("together", 3);
    expect({ isComplete, depth, violation }).toEqual({
      isComplete: false,
      depth: 3,
      violation: null,
    });
  });

  test("a violation is printed as numbered moves with the state after each", () => {
    const { budget } = DEFAULT_BOUNDS.together;
    const moves = ["a loses power", "time passes"];
    const lines = counterexampleOf(
      { invariant: "S0: an example", moves },
      { hasSharedClock: true, resetsWhenIdle: false, budget },
    );
    expect(lines[0]).toBe("A pair in sync:");
    expect(lines.filter((line) => /^\d/.test(line))).toEqual([
      "1. a loses power",
      "2. time passes",
    ]);
    expect(lines.join("\n")).toContain("a: dead; on its disk epoch 1 of a {a,b}");
    expect(lines.at(-1)).toBe("so: S0: an example");
  });
});
