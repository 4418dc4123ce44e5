/** Distinguishes processes that are still saving data from those that only log or poll. */
import type { ProcessIo } from "../../platform/proc/process-io.ts";
import type { Leftover } from "./application-processes.ts";

/** The time in which a process must show I/O again. */
const WINDOW_MS = 5_000;
/** A log rarely grows by this much in one window. */
const BULK_BYTES = 256 * 1024;
const PAGE_BYTES = 4_096;
/** A database writes pages, and a log writes lines. */
const AVERAGE_WRITE_BYTES_MIN = 1_024;

function hasSavedData(before: ProcessIo, now: ProcessIo): boolean {
  // Even the shortest write dirties a whole page.
  const padding = PAGE_BYTES * (now.writes.calls - before.writes.calls);
  if (now.diskBytes - before.diskBytes - padding >= BULK_BYTES) return true;
  if (now.writes.bytes - before.writes.bytes >= BULK_BYTES) return true;
  const calls = now.ownWrites.calls - before.ownWrites.calls;
  const bytes = now.ownWrites.bytes - before.ownWrites.bytes;
  return bytes >= Math.max(PAGE_BYTES, calls * AVERAGE_WRITE_BYTES_MIN);
}

type Baseline = { readonly io: ProcessIo; readonly atMs: number };

export class FlushWatch {
  #baselines = new Map<string, Baseline>();
  #wasBlocked = false;
  #untilMs = 0;

  /** Takes a sample. True if one of the processes has done I/O within the window. */
  isFlushing(leftovers: readonly Leftover[], atMs: number): boolean {
    const previous = this.#baselines;
    this.#baselines = new Map();
    for (const { name, io } of leftovers) {
      if (io === undefined) continue;
      const baseline = previous.get(name) ?? { io, atMs };
      const hasSaved = hasSavedData(baseline.io, io);
      if (hasSaved) this.#untilMs = atMs + WINDOW_MS;
      const isSpent = hasSaved || atMs - baseline.atMs >= WINDOW_MS;
      this.#baselines.set(name, isSpent ? { io, atMs } : baseline);
    }
    // One sample may catch a process in the write of a log line.
    const isBlocked = leftovers.some(({ io }) => io?.isBlocked === true);
    if (isBlocked && this.#wasBlocked) this.#untilMs = atMs + WINDOW_MS;
    this.#wasBlocked = isBlocked;
    return isBlocked || atMs < this.#untilMs;
  }
}
