/** Entry point of a `BlockingPool` thread: runs the jobs of its shared-memory ring in order. */

import { workerData } from "node:worker_threads";
import { eachRange } from "#model/replication/byte-ranges.ts";
import {
  close,
  dropCachedPages,
  fdatasync,
  fsync,
  syncFileRange,
  syncfs,
  write,
} from "../../platform/linux/file.ts";
import { spliceFromFile } from "../../platform/linux/splice.ts";
import { discard } from "../space/discard.ts";
import { DROP_PAGES, JOB, READ, RING, type RingWorkerData, STOP, slotOf } from "./blocking-ring.ts";

const SYNC_FILE_RANGE_WRITE = 2;
const writeback = (fd: number): number => syncFileRange(fd, 0, 0, SYNC_FILE_RANGE_WRITE);

/** In the order of `BLOCKING_KINDS`. */
const CALLS = [fsync, fdatasync, syncfs, close, writeback, null, discard] as const;

const ONE = new Uint8Array(new BigUint64Array([1n]).buffer);
const TWO_32 = 2 ** 32;

function run(ring: RingWorkerData): void {
  const { words, descriptor } = ring;
  for (let ended = 0; ;) {
    Atomics.wait(words, RING.submitted, ended);
    if (Atomics.load(words, RING.submitted) === ended) continue;
    const slot = slotOf(ended);
    const kind = words[slot + JOB.kind] ?? STOP;
    if (kind === STOP) break;
    words[slot + JOB.result] = perform(ring, kind, slot);
    ended = (ended + 1) | 0;
    Atomics.store(words, RING.ended, ended);
    write(descriptor, ONE, ONE.length);
  }
  Atomics.store(words, RING.stopped, 1);
  Atomics.notify(words, RING.stopped);
}

function perform({ words, droppedRanges }: RingWorkerData, kind: number, slot: number): number {
  if (kind === READ) return readInto(words, slot);
  const fd = words[slot + JOB.fd] ?? -1;
  if (kind !== DROP_PAGES) return CALLS[kind]?.(fd) ?? 0;
  const bounds = droppedRanges.subarray(0, words[slot + JOB.length]);
  for (const { startBytes, endBytes } of eachRange(bounds))
    dropCachedPages(fd, startBytes, endBytes);
  return close(fd);
}

/**
 * Splices file pages into the pipe, after the reply header. A disk error must not produce a short
 * reply, which the kernel would treat as the end of the file.
 */
function readInto(words: Int32Array, slot: number): number {
  const length = words[slot + JOB.length] ?? 0;
  const offset =
    ((words[slot + JOB.offsetLow] ?? 0) >>> 0) + (words[slot + JOB.offsetHigh] ?? 0) * TWO_32;
  const fd = words[slot + JOB.fd] ?? -1;
  const pipe = words[slot + JOB.pipe] ?? -1;
  for (let done = 0; done < length;) {
    const spliced = spliceFromFile(fd, offset + done, pipe, length - done);
    if (spliced < 0) return spliced;
    if (spliced === 0) return done;
    done += spliced;
  }
  return length;
}

run(workerData);
