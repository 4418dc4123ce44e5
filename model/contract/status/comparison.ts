/**
 * Results of comparing a mirror's two copies while they are in sync. Nodes report them, and the
 * primary also sends them to the secondary so that they survive a failover.
 */
import * as z from "zod/mini";
import { Count, ExactText, Id, Sentence, UnixMs } from "../common.ts";

/** How many differences a result lists individually. */
export const NAMED_MAX = 8;

export const REPAIR_PATHS_MAX = 32;
/** The paths of a `repair` command. A directory includes everything below it. */
export const RepairPaths = z
  .array(z.string().check(z.startsWith("/"), z.maxLength(1000)))
  .check(z.minLength(1), z.maxLength(REPAIR_PATHS_MAX));

/** A difference found while the location was not being written. */
export const FoundDifference = z.object({
  /** The number of the replicated directory in the module's file, from 0. */
  tree: Count,
  /** Relative to the replicated directory; for display. */
  path: ExactText,
  /** `missing`: the other node lacks it; `extra`: only the other node has it. */
  kind: z.enum(["missing", "extra", "attributes", "content"]),
  /** The first differing block; null if the difference concerns the entire file. */
  offsetBytes: z.nullable(Count),
  lengthBytes: z.nullable(Count),
});
export type FoundDifference = z.infer<typeof FoundDifference>;

export const ComparisonResult = z.object({
  /** Includes directories and all other directory entries. */
  files: Count,
  bytes: Count,
  durationMs: Count,
  /** In order of discovery. */
  first: z.array(FoundDifference).check(z.maxLength(NAMED_MAX)),
  /** The total. The comparison stops at `DIFFERENCES_MAX` paths. */
  differences: Count,
  /** Locations that could not be compared, because they were being written at every attempt. */
  unsettled: Count,
  /** Differences of which a node could not set its version aside. Since 0.4.0. */
  unkept: z.optional(Count),
  /** A repair has compared only its own paths and the known differences. */
  isRepair: z.optional(z.boolean()),
  /** There may be more differences: a limit was reached, or a known one could not be located. */
  isPartial: z.optional(z.boolean()),
});
export type ComparisonResult = z.infer<typeof ComparisonResult>;

/** Beyond this, the copies have clearly diverged and further comparison is pointless. */
export const DIFFERENCES_MAX = 1000;

/** The last completed or aborted comparison. */
export const LastComparison = z.object({
  /** The operation that asked for it, or `schedule`. */
  id: Id,
  endedAtMs: UnixMs,
  /** `unknown`: the comparison was aborted. */
  outcome: z.enum(["equal", "different", "unknown"]),
  text: Sentence,
  result: z.nullable(ComparisonResult),
  /** The secondary's entire copy has since been compared and repaired. */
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
  /** Null until a reliable estimate exists. */
  secondsLeft: z.nullable(Count),
});
export type RunningComparison = z.infer<typeof RunningComparison>;

export const ComparisonFacts = z.object({
  running: z.nullable(RunningComparison),
  last: z.nullable(LastComparison),
  /** The earliest start of the next scheduled comparison; null if none is scheduled. */
  dueAtMs: z.nullable(UnixMs),
  /** A copy may be damaged, and no verification has ruled that out. Since 0.5.0. */
  isUnverified: z.optional(z.boolean()),
});
export type ComparisonFacts = z.infer<typeof ComparisonFacts>;
