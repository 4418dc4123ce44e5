import { describe } from "vitest";
import { longUnless, PART, shortOrLong } from "#model/testing/length.ts";
import { busy, freezeScenarios, freezesOf } from "./freeze-scenarios.ts";
import { partitionScenarios } from "./partition-scenarios.ts";
import { runScenarios } from "./run-scenarios.ts";

describe("freezes and partitions", () => runScenarios([...freezeScenarios, ...partitionScenarios]));
describe("freezes of other lengths", longUnless(false, PART), () =>
  runScenarios([1_000, 10_000, 30_000, shortOrLong(60_000, 120_000)].flatMap(freezesOf)),
);
describe("saturated CPUs (runs alone)", PART, () => runScenarios([busy]));
