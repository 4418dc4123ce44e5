/**
 * PR_SET_IO_FLUSHER (prctl(2), Linux 5.6) marks a thread that a file system's writeback waits for.
 * Its allocations then start no I/O, and it is throttled only by the dirty pages of the disk that it
 * writes to. Without the flag, it could wait for the pages that only it can clean.
 */
import { systemCall } from "./library.ts";

type Prctl = (option: number, value: number, a: 0, b: 0, c: 0) => number;

const prctlCall: Prctl = systemCall<Parameters<Prctl>>(
  "int prctl(int, ulong, ulong, ulong, ulong)",
);
const PR_SET_IO_FLUSHER = 57;

/** For a thread that starts no program. False on an older kernel, or without CAP_SYS_RESOURCE. */
export const becomeIoFlusher = (prctl = prctlCall): boolean =>
  prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0) === 0;

/**
 * Gives the flag to the process that `start` creates, if that is allowed. A thread can only mark
 * itself, so inheritance is the only way to reach the threads that Node starts before any script.
 */
export function startAsIoFlusher<T>(start: () => T, prctl = prctlCall): T {
  const isSet = becomeIoFlusher(prctl);
  try {
    return start();
  } finally {
    if (isSet) prctl(PR_SET_IO_FLUSHER, 0, 0, 0, 0);
  }
}

/** Gives the calling thread the flag, but not the process that `start` creates. */
export function startFromIoFlusher<T>(start: () => T, prctl = prctlCall): T {
  prctl(PR_SET_IO_FLUSHER, 0, 0, 0, 0);
  try {
    return start();
  } finally {
    becomeIoFlusher(prctl);
  }
}
