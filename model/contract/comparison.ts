/**
 * What came of comparing both copies of a module while they are in sync: what a node reports, and
 * what the primary tells the secondary, so that either of them knows it after a failover.
 */
import * as z from "zod/mini";
import { Count, Id, Sentence, UnixMs } from "./common.ts";

/** Of many differences so many are named. */
export const NAMED_MAX = 8;

export const REPAIR_PATHS_MAX = 32;
/** Of the command `repair`. A directory stands for everything below it. */
export const RepairPaths = z
  .array(z.string().check(z.startsWith("/"), z.maxLength(1000)))
  .check(z.minLength(1), z.maxLength(REPAIR_PATHS_MAX));

/** One place that differed when nobody was writing to it. */
export const FoundDifference = z.object({
  /** The number of the replicated directory in the module's file, from 0. */
  tree: Count,
  /** Relative to it, for people. */
  path: Sentence,
  /** `missing`: the other node lacks it; `extra`: only the other node has it. */
  kind: z.enum(["missing", "extra", "attributes", "content"]),
  /** Of the content: the first block that differs; null where all of the file is meant. */
  offsetBytes: z.nullable(Count),
  lengthBytes: z.nullable(Count),
});
export type FoundDifference = z.infer<typeof FoundDifference>;

export const ComparisonResult = z.object({
  /** Files, directories and all else that has a name. */
  files: Count,
  bytes: Count,
  durationMs: Count,
  /** The first ones, in the order in which they were found. */
  first: z.array(FoundDifference).check(z.maxLength(NAMED_MAX)),
  /** All of them; at `DIFFERENCES_MAX` paths it stopped. */
  differences: Count,
  /** Places that were being written each time they were looked at: nothing is said of them. */
  unsettled: Count,
  /** Differences of which a node could not set its version aside. Absent unless both run 0.4.0. */
  unkept: z.optional(Count),
  /** A repair has compared only its own paths and the known differences. */
  isRepair: z.optional(z.boolean()),
  /** There may be more differences: a limit was reached, or a known one could not be located. */
  isPartial: z.optional(z.boolean()),
});
export type ComparisonResult = z.infer<typeof ComparisonResult>;

/** A copy with so many differences is another one: to look on would tell nothing new. */
export const DIFFERENCES_MAX = 1000;

/** The last comparison that ended, or was broken off. */
export const LastComparison = z.object({
  /** The operation that asked for it, or `schedule`. */
  id: Id,
  endedAtMs: UnixMs,
  /** `unknown`: it was broken off, so nobody can tell. */
  outcome: z.enum(["equal", "different", "unknown"]),
  text: Sentence,
  result: z.nullable(ComparisonResult),
  /** All of the secondary's copy has been compared and mended since. */
  isMended: z.boolean(),
});
export type LastComparison = z.infer<typeof LastComparison>;

export const RunningComparison = z.object({
  id: Id,
  doneFiles: Count,
  totalFiles: Count,
  doneBytes: Count,
  totalBytes: Count,
  bytesPerSecond: Count,
  /** Null while it cannot be told honestly. */
  secondsLeft: z.nullable(Count),
});
export type RunningComparison = z.infer<typeof RunningComparison>;

export const ComparisonFacts = z.object({
  running: z.nullable(RunningComparison),
  last: z.nullable(LastComparison),
  /** When the next one is due by itself, at the earliest; null: never. */
  dueAtMs: z.nullable(UnixMs),
  /** Absent before release 0.4.0, whose agents reject the command `repair`. */
  canRepair: z.optional(z.boolean()),
});
export type ComparisonFacts = z.infer<typeof ComparisonFacts>;
