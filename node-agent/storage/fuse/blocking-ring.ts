/** The shared memory between `BlockingPool` and its threads: one ring of jobs per thread. */
import type { BlockingKind } from "./ports.ts";

/** A job's kind is its place in this list, which older data processes share. `READ` has more arguments. */
export const BLOCKING_KINDS: readonly (BlockingKind | "read")[] = [
  "fsync",
  "fdatasync",
  "syncfs",
  "close",
  "writeback",
  "read",
  "discard",
];
export const READ = BLOCKING_KINDS.indexOf("read");
/** A kind that no call has: the thread ends. */
export const STOP = -1;

/** Places for jobs in one ring; a power of two, so that counters may wrap. */
export const SLOTS = 128;
/** Jobs that one thread may have waiting: one place is kept for `STOP`. */
export const JOBS_MAX = SLOTS - 1;

/** Places in the array of words. */
export const RING = { submitted: 0, ended: 1, stopped: 2, jobs: 4 } as const;
/** Words of a job, counted from `slotOf`; the last four are for `READ` only. */
export const JOB = { kind: 0, fd: 1, result: 2, pipe: 3, offsetLow: 4, offsetHigh: 5, length: 6 };
const JOB_WORDS = 8;

export const RING_WORDS = RING.jobs + SLOTS * JOB_WORDS;

/** Where the job with this count is. */
export const slotOf = (count: number): number => RING.jobs + (count & (SLOTS - 1)) * JOB_WORDS;

/** Reads under way at once: each has a pipe. Further ones wait for one of them to end. */
export const READS_MAX = 8;

/** What a thread is started with. */
export type RingOffer = {
  readonly words: Int32Array;
  /** The eventfd to add 1 to when a job has ended. */
  readonly descriptor: number;
};
