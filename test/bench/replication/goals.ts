/** What the product must reach and aims for at a round-trip time of 1 ms, and the verdicts. */
import { median } from "../statistics.ts";
import type { ResultRow } from "./result.ts";
import { MODES, type TargetName } from "./targets.ts";

export type Level = "must" | "goal";

export type Goal = {
  readonly row: string;
  /** `best`: whichever sync mode measures fastest. */
  readonly mode: (typeof MODES)[number] | "best";
  /** The levels are least ratios to this target. Null: they are upper bounds on the value. */
  readonly of: TargetName | null;
} & Readonly<Record<Level, number>>;

export type Verdict = "met" | "missed" | "not measured";
export type Judged = {
  readonly goal: string;
  readonly measured: number | null;
  readonly verdict: Verdict;
};

export const GOALS: readonly Goal[] = [
  { row: "pgbench", mode: "best", of: "standby", must: 0.95, goal: 1.2 },
  { row: "fsync-1", mode: "best", of: "floor", must: 0.8, goal: 0.9 },
  { row: "sqlite-wal", mode: "disk", of: "glusterfs", must: 5, goal: 8 },
  // Without the cache each write is a FUSE request, which bounds `disk` near the must.
  { row: "buffered-1", mode: "writeback", of: "glusterfs", must: 10, goal: 40 },
  { row: "small", mode: "disk", of: "glusterfs", must: 12, goal: 30 },
  { row: "untar", mode: "disk", of: "glusterfs", must: 12, goal: 30 },
  { row: "sequential-fresh", mode: "best", of: "glusterfs", must: 1.2, goal: 2 },
  { row: "resync-full", mode: "write", of: "native", must: 0.7, goal: 0.9 },
  { row: "rss-idle", mode: "write", of: null, must: 180, goal: 120 },
];

export function judge(goal: Goal, level: Level, row: ResultRow): Judged {
  const { mode, of, [level]: bound } = goal;
  const values = (mode === "best" ? MODES : [mode])
    .map((name) => (of === null ? row.targets[name]?.median : row.ratios[`${name}/${of}`]) ?? null)
    .filter((value) => value !== null);
  const text = of === null ? `${mode} <= ${bound}` : `${mode} >= ${bound} of ${of}`;
  if (values.length === 0) return { goal: text, measured: null, verdict: "not measured" };
  const measured = of === null ? Math.min(...values) : Math.max(...values);
  const isMet = of === null ? measured <= bound : measured >= bound;
  return { goal: text, measured, verdict: isMet ? "met" : "missed" };
}

/** The median of the rounds that have a value; null when none has. */
export function medianOf(rounds: readonly (number | null)[]): number | null {
  const values = rounds.filter((value) => value !== null);
  return values.length === 0 ? null : median(values);
}
