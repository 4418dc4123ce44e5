import { expect, test } from "vitest";
import { PART, shortOrLong } from "#model/testing/length.ts";
import { runBatch } from "./batch.ts";
import { SWARM } from "./faults/all.ts";
import { planOf } from "./swarm.ts";
import { SHORT_BATCH } from "./testing/short-batch.ts";

/** The seeds are fixed, so that the result depends on the code alone. */
const FIRST_SEED = 1000;
const SEEDS_PER_ROUND = 220;
const ROUNDS = Number(process.env["MIRRORFARM_ROUNDS"] || shortOrLong(1, 5));

/** The seeds of the first round that inject a kind of fault that no earlier seed does. */
function representatives(): readonly number[] {
  const missing = new Set(SWARM.map(({ name }) => name));
  const seeds: number[] = [];
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS_PER_ROUND; seed += 1) {
    const before = missing.size;
    for (const { name } of planOf(seed, SHORT_BATCH.hours).faults) missing.delete(name);
    if (missing.size < before) seeds.push(seed);
  }
  expect([...missing]).toEqual([]);
  return seeds;
}

/** Returns the cases of coverage.ts that did not occur. */
async function expectNoViolation(
  first: number,
  seeds: number,
  onlyKinds: readonly string[] | null = null,
): Promise<readonly string[]> {
  const lines: string[] = [];
  const result = await runBatch({
    ...SHORT_BATCH,
    first,
    seeds,
    onlyKinds,
    log: (text) => lines.push(text),
  });
  expect(result.violations, lines.join("\n")).toEqual([]);
  expect(result.seeds).toBe(seeds);
  return result.missing;
}

test.each([
  [6_100_382, "switchovers in a row cause no storm of heartbeats"],
  [6_101_222, "a promoted secondary retransmits no acknowledgement to a paused primary"],
  [6_102_858, "a restored node does not vote against a request that its snapshot lacks"],
  [43_300_644, "a watermark that a recovering witness has ignored is sent again"],
  [43_300_783, "a node without a configuration retries soon after a lost request"],
  [43_600_735, "a stop that is ordered during a pause does not delay the watermark"],
  [43_702_225, "a secondary that the witness lists does not wait for a stopped primary to list it"],
  [
    43_402_392,
    "a primary does not release its epoch while a request to drop the successor is open",
  ],
  [6_200_183, "a restored node serves if no reachable voter can know of the restore"],
])("seed %i: %s", async (seed) => {
  await expectNoViolation(seed, 1);
});

test("seed 56004164: a paused node reads no port from a session that has been replaced", async () => {
  const batch = { ...SHORT_BATCH, first: 56_004_164, seeds: 1, onlyKinds: null };
  expect(await runBatch({ ...batch, hasTieBreaker: true })).toMatchObject({
    seeds: 1,
    violations: [],
  });
});

test.each([
  [7_100_106, "a primary asks a restored witness for an epoch above its peer's last request"],
  [7_100_117, "the nodes do not keep raising the epoch while the witness recovers"],
  [7_100_130, "the last primary continues above an epoch that a lost store granted"],
  [7_200_199, "the last primary continues if the rebuilt record lacks a joining secondary"],
])("seed %i: %s", async (seed) => {
  const kinds =
    "regionImpaired powerCut isolate oneWay witnessSlow storeRestored killAgent crashPoint freezeLong";
  await expectNoViolation(seed, 1, kinds.split(" "));
});

test.each([
  [941_700_102, "a forced node that elects its peer's history preserves its own copy"],
  [941_700_158, "a forced node keeps its history after an election that did not complete"],
])("seed %i: %s", async (seed) => {
  const kinds = "hostLost forceInIsolation witnessSlow lostReplies cutPair";
  await expectNoViolation(seed, 1, kinds.split(" "));
});

test.each(representatives())("seed %i breaks no invariant", async (seed) => {
  await expectNoViolation(seed, 1);
});

test("consecutive seeds break no invariant, and cover every required case", {
  ...PART,
  timeout: 2_700_000 * ROUNDS,
}, async () => {
  expect(await expectNoViolation(FIRST_SEED, SEEDS_PER_ROUND * ROUNDS)).toEqual([]);
});
