/** Random programs must behave alike on a bare directory and on a replicating pair with faults. */
import { describe, expect, test } from "vitest";
import { bound, cases, shortOrLong } from "#model/testing/length.ts";
import { whyNotRun } from "../served-directory.ts";
import { generate } from "./program.ts";
import { runSeeds } from "./seeds.ts";
import { shrink } from "./shrink.ts";

const skipReason = whyNotRun();
/** The short form runs one seed of each mode; a long run scales this count. */
const SEEDS = 5;
const SEED_MS_MAX = 60_000;
/** A long run draws random seeds from here upwards. */
const FIRST_OF_LONG = 1_000_000;

describe.skipIf(skipReason !== null)(`a replicating pair ${skipReason ?? ""}`, () => {
  test.each([
    ["write", 1, SEEDS],
    ["disk", 1 + SEEDS, SEEDS],
    ["writeback", 1 + 2 * SEEDS, 2],
  ] as const)(
    "in %s mode matches a bare directory despite cut links, killed peers and killed agents",
    async (syncMode, fixed, count) => {
      const first = shortOrLong(fixed, FIRST_OF_LONG + Math.floor(Math.random() * FIRST_OF_LONG));
      const seeds = Array.from({ length: shortOrLong(1, cases(count)) }, (_, at) => first + at);
      const failure = await runSeeds(seeds, () => undefined, syncMode);
      const replayCommand = `node test/system/posix/differential/main.ts ${failure?.seed} 1 ${syncMode}`;
      expect(
        failure,
        `${replayCommand}\n${failure?.problems.join("\n")}\n${failure?.shrunk}`,
      ).toBeNull();
    },
    bound(SEEDS * SEED_MS_MAX),
  );
});

describe("a random program", () => {
  test("depends on its seed alone", () => {
    expect(generate(7)).toEqual(generate(7));
    expect(generate(7)).not.toEqual(generate(8));
  });

  test("is shrunk to the items that cause the failure", async () => {
    const program = generate(7);
    const [first, second] = [program.items[40], program.items[200]];
    const fails = ({ items }: typeof program) =>
      Promise.resolve(
        [first, second].every((item) => items.some((candidate) => candidate === item)),
      );
    const { items } = await shrink(program, fails, () => true);
    expect(items).toEqual([first, second]);
  });
});
