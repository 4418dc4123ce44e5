/** Reads, compares and writes a file's content in windows. No hole is read, and no equal page is written. */
import { hash } from "node:crypto";
import type { ByteRange } from "#model/replication/byte-ranges.ts";
import { AesGcm, GCM_NONCE_BYTES, GCM_TAG_BYTES } from "../../../platform/linux/aes-gcm.ts";
import {
  ALLOCATE,
  diskExtentsOf,
  hasOnlySpeculativeBlocks,
} from "../../../platform/linux/allocation.ts";
import { ERRNO } from "../../../platform/linux/errno.ts";
import { fallocate } from "../../../platform/linux/file.ts";
import { addressOf } from "../../../platform/linux/library.ts";
import {
  extentsOf,
  hasData,
  PAGE_BYTES,
  punchHole,
  readAt,
  writeAt,
} from "../../../storage/tree/content.ts";
import { checkCall, NO_PATH } from "../../../storage/tree/tree.ts";

export const WINDOW_BYTES = 4 * 2 ** 20;
/** The unit that is sent. A smaller one would spend more time on its digest's calls than on its bytes. */
const BLOCK_BYTES = 16 * 1024;
export const DIGESTS_BYTES = (WINDOW_BYTES / BLOCK_BYTES) * GCM_TAG_BYTES;
const ZEROS = Buffer.alloc(BLOCK_BYTES);
const NONCE = new Uint8Array(GCM_NONCE_BYTES);
const memory = Buffer.alloc(WINDOW_BYTES + PAGE_BYTES);
/** malloc's memory begins 16 bytes into a page, to which an AMD processor copies five times as slowly. */
const buffer = memory.subarray(PAGE_BYTES - (Number(addressOf(memory)) % PAGE_BYTES));

export type Run = { readonly offsetBytes: number; readonly bytes: Uint8Array };

export type Window = {
  readonly index: number;
  /** The rest of the window reads as zeros. */
  readonly data: readonly ByteRange[];
  /** Allocated, but never written. */
  readonly reserved: readonly ByteRange[];
  readonly runs: readonly Run[];
  /** Null unless the window was compared. */
  readonly digests: Uint8Array | null;
};

const rangeOf = (index: number): ByteRange => ({
  startBytes: index * WINDOW_BYTES,
  endBytes: (index + 1) * WINDOW_BYTES,
});

function* dataIn(fd: number, { startBytes, endBytes }: ByteRange): Generator<ByteRange> {
  for (const one of extentsOf(fd, startBytes, endBytes, NO_PATH, WINDOW_BYTES))
    if (!one.isHole)
      yield { startBytes: one.offsetBytes, endBytes: one.offsetBytes + one.lengthBytes };
}

function* reservedIn(fd: number, range?: ByteRange): Generator<ByteRange> {
  if (hasOnlySpeculativeBlocks(fd)) return;
  for (const one of diskExtentsOf(fd, range?.startBytes, range?.endBytes))
    if (one.isUnwritten) yield { startBytes: one.startBytes, endBytes: one.endBytes };
}

/** The indexes of the windows that take space, in order. */
export function windowsOf(fd: number, sizeBytes: number): number[] {
  const found = new Set<number>();
  for (const ranges of [dataIn(fd, { startBytes: 0, endBytes: sizeBytes }), reservedIn(fd)])
    for (const { startBytes, endBytes } of ranges)
      for (let at = Math.floor(startBytes / WINDOW_BYTES); at * WINDOW_BYTES < endBytes; at += 1)
        found.add(at);
  return [...found].sort((a, b) => a - b);
}

/** Fills `buffer` up to the end of the last block that has data. */
function load(fd: number, index: number, sizeBytes: number): ByteRange[] {
  const { startBytes: base, endBytes } = rangeOf(index);
  const data = [...dataIn(fd, { startBytes: base, endBytes: Math.min(endBytes, sizeBytes) })];
  let filled = 0;
  for (const range of data) {
    const [start, end] = [range.startBytes - base, range.endBytes - base];
    buffer.fill(0, filled, start);
    filled = start + readAt(fd, buffer.subarray(start, end), range.startBytes, NO_PATH);
  }
  const used = (data.at(-1)?.endBytes ?? base) - base;
  buffer.fill(0, filled, Math.ceil(used / BLOCK_BYTES) * BLOCK_BYTES);
  return data;
}

/** GMAC with a key that no application knows, which is several times as fast as SHA-256. */
export class WindowReader {
  readonly #cipher: AesGcm;

  constructor(key: Uint8Array) {
    this.#cipher = new AesGcm(key, "seal");
  }

  /** The digest of a block of zeros is zero, so that it equals that of a hole. */
  #digestLoaded(index: number, data: readonly ByteRange[]): Buffer {
    const digests = Buffer.alloc(DIGESTS_BYTES);
    const used = (data.at(-1)?.endBytes ?? 0) - index * WINDOW_BYTES;
    for (let at = 0; at < used; at += BLOCK_BYTES) {
      const associated = buffer.subarray(at, at + BLOCK_BYTES);
      if (ZEROS.equals(associated)) continue;
      const tag = digests.subarray((at / BLOCK_BYTES) * GCM_TAG_BYTES);
      const empty = { from: ZEROS, into: ZEROS, bytes: 0 };
      this.#cipher.seal({ nonce: NONCE, associated, associatedBytes: BLOCK_BYTES, tag, ...empty });
    }
    return digests;
  }

  digests(fd: number, index: number, sizeBytes: number): Buffer {
    return this.#digestLoaded(index, load(fd, index, sizeBytes));
  }

  /** Equal for files with equal content, wherever they have holes. */
  fingerprint(fd: number, sizeBytes: number): string {
    return windowsOf(fd, sizeBytes).reduce((sum, index) => {
      const digests = this.digests(fd, index, sizeBytes);
      if (digests.equals(ZEROS.subarray(0, DIGESTS_BYTES))) return sum;
      return hash("sha256", Buffer.concat([Buffer.from(`${sum} ${index} `), digests]));
    }, `${sizeBytes}`);
  }

  /** With `known`, the runs omit the blocks that have those digests. */
  read(fd: number, index: number, sizeBytes: number, known: Uint8Array | null): Window {
    const base = index * WINDOW_BYTES;
    const data = load(fd, index, sizeBytes);
    const digests = known && this.#digestLoaded(index, data);
    const differs = (atBytes: number): boolean => {
      const start = Math.floor((atBytes - base) / BLOCK_BYTES) * GCM_TAG_BYTES;
      const end = start + GCM_TAG_BYTES;
      return known === null || digests?.compare(known, start, end, start, end) !== 0;
    };
    const isEqual = known !== null && digests?.equals(known) === true;
    const runs = (isEqual ? [] : data)
      .flatMap((range) => [...runsWhere(range, BLOCK_BYTES, differs)])
      .map(({ startBytes, endBytes }) => ({
        offsetBytes: startBytes,
        bytes: Buffer.from(buffer.subarray(startBytes - base, endBytes - base)),
      }));
    return { index, data, reserved: [...reservedIn(fd, rangeOf(index))], runs, digests };
  }
}

/** The longest ranges that consist of selected pieces. A piece ends at each multiple of `unitBytes`. */
function* runsWhere(
  { startBytes, endBytes }: ByteRange,
  unitBytes: number,
  isSelected: (startBytes: number, endBytes: number) => boolean,
): Generator<ByteRange> {
  let start: number | null = null;
  for (let at = startBytes, next = at; at < endBytes; at = next) {
    next = Math.min(endBytes, (Math.floor(at / unitBytes) + 1) * unitBytes);
    if (isSelected(at, next)) start ??= at;
    else if (start !== null) {
      yield { startBytes: start, endBytes: at };
      start = null;
    }
  }
  if (start !== null) yield { startBytes: start, endBytes };
}

/** Frees all of `range` but the `kept` parts, which are in order. */
function punchAround(fd: number, range: ByteRange, kept: readonly ByteRange[], size: number): void {
  let at = range.startBytes;
  for (const { startBytes, endBytes } of [...kept, { startBytes: range.endBytes, endBytes: 0 }]) {
    if (startBytes > at && hasData(fd, at, startBytes - at))
      punchHole(fd, at, startBytes - at, size, NO_PATH);
    at = endBytes;
  }
}

/** Frees all but these windows. */
export function keepWindows(fd: number, indexes: readonly number[], sizeBytes: number): void {
  punchAround(fd, { startBytes: 0, endBytes: sizeBytes }, indexes.map(rangeOf), sizeBytes);
}

/** Returns the number of bytes that it has written. An empty file needs no comparison. */
export function writeRun(fd: number, { offsetBytes, bytes }: Run, isEmpty: boolean): number {
  const range = { startBytes: offsetBytes, endBytes: offsetBytes + bytes.length };
  const present = buffer.subarray(0, bytes.length);
  if (!isEmpty) present.fill(0, readAt(fd, present, offsetBytes, NO_PATH));
  const differs = (startBytes: number, endBytes: number): boolean => {
    const [start, end] = [startBytes - offsetBytes, endBytes - offsetBytes];
    return present.compare(bytes, start, end, start, end) !== 0;
  };
  let written = 0;
  for (const { startBytes, endBytes } of isEmpty
    ? [range]
    : runsWhere(range, PAGE_BYTES, differs)) {
    const part = bytes.subarray(startBytes - offsetBytes, endBytes - offsetBytes);
    writeAt(fd, part, startBytes, NO_PATH);
    written += part.length;
  }
  return written;
}

/** Returns the number of bytes that it has written. */
export function writeWindow(fd: number, window: Window, size: number, isEmpty: boolean): number {
  const { index, data, reserved, runs } = window;
  if (!isEmpty) punchAround(fd, rangeOf(index), data, size);
  // Zeros that are not written must keep their space too.
  for (const { startBytes, endBytes } of isEmpty ? reserved : [...data, ...reserved]) {
    const result = fallocate(fd, ALLOCATE.keepSize, startBytes, endBytes - startBytes);
    if (result !== -ERRNO.EOPNOTSUPP) checkCall(result, "fallocate");
  }
  return runs.reduce((sum, run) => sum + writeRun(fd, run, isEmpty), 0);
}
