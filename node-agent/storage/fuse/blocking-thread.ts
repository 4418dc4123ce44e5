/** One thread of the `BlockingPool`: takes jobs from its ring and waits for the disk in them. */

import { workerData } from "node:worker_threads";
import {
  close,
  fdatasync,
  fsync,
  syncFileRange,
  syncfs,
  write,
} from "../../platform/linux/file.ts";
import { spliceFromFile } from "../../platform/linux/splice.ts";
import { discard } from "../space/discard.ts";
import { JOB, READ, RING, type RingOffer, STOP, slotOf } from "./blocking-ring.ts";

const SYNC_FILE_RANGE_WRITE = 2;
const writeback = (fd: number): number => syncFileRange(fd, 0, 0, SYNC_FILE_RANGE_WRITE);

/** In the order of `BLOCKING_KINDS`. */
const CALLS = [fsync, fdatasync, syncfs, close, writeback, null, discard] as const;

const ONE = new Uint8Array(new BigUint64Array([1n]).buffer);
const TWO_32 = 2 ** 32;

function run(offer: RingOffer): void {
  const { words, descriptor } = offer;
  for (let ended = 0; ; ) {
    Atomics.wait(words, RING.submitted, ended);
    if (Atomics.load(words, RING.submitted) === ended) continue;
    const slot = slotOf(ended);
    const kind = words[slot + JOB.kind] ?? STOP;
    if (kind === STOP) break;
    words[slot + JOB.result] =
      kind === READ ? readInto(words, slot) : (CALLS[kind]?.(words[slot + JOB.fd] ?? -1) ?? 0);
    ended = (ended + 1) | 0;
    Atomics.store(words, RING.ended, ended);
    write(descriptor, ONE, ONE.length);
  }
  Atomics.store(words, RING.stopped, 1);
  Atomics.notify(words, RING.stopped);
}

/**
 * Puts the pages of a file behind the header of its reply. A disk that fails in the middle must not
 * end in a short reply, which the kernel takes for the end of the file.
 */
function readInto(words: Int32Array, slot: number): number {
  const length = words[slot + JOB.length] ?? 0;
  const offset =
    ((words[slot + JOB.offsetLow] ?? 0) >>> 0) + (words[slot + JOB.offsetHigh] ?? 0) * TWO_32;
  const fd = words[slot + JOB.fd] ?? -1;
  const pipe = words[slot + JOB.pipe] ?? -1;
  for (let done = 0; done < length; ) {
    const found = spliceFromFile(fd, offset + done, pipe, length - done);
    if (found < 0) return found;
    if (found === 0) return done;
    done += found;
  }
  return length;
}

run(workerData);
