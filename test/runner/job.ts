/** A job is the unit that the runner schedules, times and records. */
import type { Stage } from "./stages.ts";

/** `core`: a file's untagged tests. `main`: those and its `extra` tests. Otherwise the title of a `part`. */
export type Selection = string;
export type Job = { readonly stage: Stage; readonly file: string; readonly selection: Selection };

export type Failure = {
  /** The test, or the file for an error outside its tests. */
  readonly name: string;
  /** The first line of each error message. */
  readonly errors: readonly string[];
};

export type Result = {
  readonly stage: string;
  readonly file: string;
  readonly selection: Selection;
  /** The number of tests in the whole file. */
  readonly registered: number;
  /** The titles of the file's parts that have a test in this kind of run. */
  readonly parts: readonly string[];
  readonly passed: number;
  readonly failures: readonly Failure[];
  /** Selected tests that did not run. `(needs …)` in a name gives the missing prerequisite. */
  readonly skipped: readonly string[];
  readonly wallSeconds: number;
  /** Null without a writable cgroup. */
  readonly cpuSeconds: number | null;
  /** The wall time that the job adds to the core. */
  readonly extraSeconds: number;
};

export const isPart = (selection: Selection): boolean => !["core", "main"].includes(selection);
/** Such a part would disturb other jobs, or be disturbed by them. */
export const runsAlone = ({ selection }: Job): boolean => selection.includes("(runs alone)");
export const keyOf = ({ file, selection }: Pick<Job, "file" | "selection">): string =>
  isPart(selection) ? `${file} > ${selection}` : file;
/** A skipped test marked `(optional: …)` is no gap. */
export const isOptional = (name: string): boolean => /\(optional: [^()]+\)/.test(name);
export const hasPassed = ({ failures, skipped }: Result): boolean =>
  failures.length === 0 && skipped.every(isOptional);

export const emptyResult = ({ stage, file, selection }: Job): Result => ({
  stage: stage.name,
  file,
  selection,
  registered: 0,
  parts: [],
  passed: 0,
  failures: [],
  skipped: [],
  wallSeconds: 0,
  cpuSeconds: null,
  extraSeconds: 0,
});
