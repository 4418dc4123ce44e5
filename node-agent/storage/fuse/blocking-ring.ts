/** The shared memory between `BlockingPool` and its threads: one ring of jobs per thread. */
import type { BlockingKind } from "./ports.ts";

/** A job's kind is its index in this list. A data process of the previous release relies on the order. */
export const BLOCKING_KINDS: readonly (BlockingKind | "read" | "dropPages")[] = [
  "fsync",
  "fdatasync",
  "syncfs",
  "close",
  "writeback",
  "read",
  "discard",
  "dropPages",
];
export const READ = BLOCKING_KINDS.indexOf("read");
export const DROP_PAGES = BLOCKING_KINDS.indexOf("dropPages");
export const STOP = -1;

/** Slots per ring. A power of two, so that the counters may wrap. */
export const SLOTS = 128;
/** One slot is reserved for `STOP`. */
export const JOBS_MAX = SLOTS - 1;

/** Indexes into the shared array. */
export const RING = { submitted: 0, ended: 1, stopped: 2, jobs: 4 } as const;
/** Words of a job, counted from `slotOf`; the last four are for `READ`, and `length` for `DROP_PAGES`. */
export const JOB = { kind: 0, fd: 1, result: 2, pipe: 3, offsetLow: 4, offsetHigh: 5, length: 6 };
const JOB_WORDS = 8;

export const RING_WORDS = RING.jobs + SLOTS * JOB_WORDS;

export const slotOf = (count: number): number => RING.jobs + (count & (SLOTS - 1)) * JOB_WORDS;

/** Limit on concurrent reads, each of which needs a pipe. Further reads are queued. */
export const READS_MAX = 8;

export const DROPPED_RANGES_MAX = 256;

export type RingWorkerData = {
  readonly words: Int32Array;
  /** The eventfd to add 1 to when a job has ended. */
  readonly descriptor: number;
  /** The start and end offsets of the pool's one `DROP_PAGES` job. */
  readonly droppedRanges: Float64Array;
};
