/** Finds and stages the pages in which a file differs from its restored content. */

import { ftruncate } from "../../platform/linux/file.ts";
import { allocate } from "../stream/allocate.ts";
import { differingRuns } from "../tree/compare.ts";
import { hasData, PAGE_BYTES, writeAt, writeSparsely } from "../tree/content.ts";
import { checkCall, NO_PATH } from "../tree/tree.ts";
import { CHUNK_BYTES } from "../undo/undo-log.ts";
import { ByteSet } from "./byte-set.ts";
import type { FileReader } from "./delta-source.ts";
import type { Accept } from "./replayed-content.ts";
import type { Entry } from "./tree-list.ts";

const ZEROS = Buffer.alloc(CHUNK_BYTES);
const chunk = Buffer.alloc(CHUNK_BYTES);
const [wanted, present] = [Buffer.alloc(CHUNK_BYTES), Buffer.alloc(CHUNK_BYTES)];

/** `at`: the offset of the staged bytes, or -1 for zeros. A range is no longer than a chunk. */
export type PatchRange = readonly [offsetBytes: number, lengthBytes: number, at: number];

/** A file as it was when the watch began. */
export type WatchedFile = {
  readonly fd: number;
  readonly sizeBytes: number;
  isHole(offsetBytes: number, lengthBytes: number): boolean;
  /** Fills `into`. */
  read(offsetBytes: number, into: Uint8Array): void;
};

export const isZero = (bytes: Uint8Array): boolean => ZEROS.subarray(0, bytes.length).equals(bytes);

/** Prepares a new file for parts in any order, which would fragment it without an allocation. */
export function sizeFile({ meta: { sizeBytes }, isSparse }: Entry, fd: number): void {
  const isAllocated = !isSparse && sizeBytes > 0;
  checkCall(isAllocated ? allocate(fd, 0, 0, sizeBytes) : ftruncate(fd, sizeBytes), "allocate");
}

/** Writes to a new file, which has its final size. Without holes, a chunk of zeros is only reserved. */
export function writePart(
  fd: number,
  offsetBytes: number,
  bytes: Uint8Array,
  isSparse: boolean,
): void {
  if (isSparse) {
    if (!isZero(bytes)) writeSparsely(fd, bytes, offsetBytes, Number.POSITIVE_INFINITY);
  } else if (bytes.length === CHUNK_BYTES && isZero(bytes))
    checkCall(allocate(fd, 0, offsetBytes, bytes.length), "allocate");
  else writeAt(fd, bytes, offsetBytes, NO_PATH);
}

type Staging = {
  /** Creates a file of the restored size. Null if the pages are only counted. */
  open(): number | null;
  beforeWrite(bytes: number): void;
  /** Zeros need no staging, but the file or the undo log needs room for them. */
  onZeroed(bytes: number): void;
};

/**
 * Compares parts of any size, in any order. The differing pages go into a sparse file, at their own
 * offsets. A staged page starts as a copy of the live one, so an equal part needs no write.
 */
export class PagePatch {
  readonly #live: WatchedFile;
  readonly #sizeBytes: number;
  readonly #staging: Staging;
  readonly #pages = new ByteSet();
  readonly #holes = new ByteSet();
  #fd: number | null = null;

  constructor(live: WatchedFile, sizeBytes: number, staging: Staging) {
    this.#live = live;
    this.#sizeBytes = sizeBytes;
    this.#staging = staging;
  }

  /** The part must not cross a multiple of `CHUNK_BYTES`, or overlap an earlier one. */
  add(offsetBytes: number, part: Uint8Array, isSparse: boolean): void {
    const endBytes = offsetBytes + part.length;
    const isHole = isSparse && isZero(part);
    if (isHole && this.#live.isHole(offsetBytes, part.length)) return;
    const base = offsetBytes - (offsetBytes % PAGE_BYTES);
    const length = Math.min(this.#sizeBytes, Math.ceil(endBytes / PAGE_BYTES) * PAGE_BYTES) - base;
    const [want, have] = [wanted.subarray(0, length), present.subarray(0, length)];
    const wantedIn = (from: number, to: number): Buffer => want.subarray(from - base, to - base);
    this.#live.read(base, have);
    if (part.length < length) want.set(have);
    want.set(part, offsetBytes - base);
    for (const [start, end] of differingRuns(want, have, this.#live.sizeBytes - base)) {
      this.#fd ??= this.#staging.open();
      // Only whole pages of the part can become holes.
      const first = Math.max(base + start, Math.ceil(offsetBytes / PAGE_BYTES) * PAGE_BYTES);
      const last = Math.min(base + end, endBytes - (endBytes % PAGE_BYTES));
      if (isHole) this.#holes.add(first, last);
      let newBytes = 0;
      for (const [from, to] of this.#pages.add(base + start, base + end)) {
        newBytes += to - from;
        if (!isZero(wantedIn(from, to))) {
          this.#staging.beforeWrite(to - from);
          if (this.#fd !== null) writeAt(this.#fd, wantedIn(from, to), from, NO_PATH);
        } else if (!isHole || hasData(this.#live.fd, from, to - from))
          this.#staging.onZeroed(to - from);
      }
      if (newBytes === end - start || this.#fd === null) continue;
      // A page that was staged before holds other parts already.
      const [from, to] = [Math.max(base + start, offsetBytes), Math.min(base + end, endBytes)];
      writeAt(this.#fd, wantedIn(from, to), from, NO_PATH);
    }
  }

  /** A hole has -1 as its offset. Call this once. */
  ranges(): PatchRange[] {
    const holes = Array.from(
      this.#holes.parts(),
      ([start, end]): PatchRange => [start, end - start, -1],
    );
    const data = [...this.#pages.parts()].flatMap((part) => this.#holes.add(...part));
    return holes.concat(data.map(([start, end]) => [start, end - start, start]));
  }
}

/** Passes a file that the archive has not changed, without its holes. */
export function readContent(
  { meta: { sizeBytes }, isSparse }: Entry,
  reader: FileReader,
  accept: Accept,
): void {
  for (let offset = 0; offset < sizeBytes; offset += CHUNK_BYTES) {
    const bytes = chunk.subarray(0, Math.min(CHUNK_BYTES, sizeBytes - offset));
    if (isSparse && reader.isHole(offset, bytes.length)) continue;
    reader.read(offset, bytes);
    accept(offset, bytes, isSparse);
  }
}

/** Fills an empty file. `beforeWrite` gets the length of each chunk. */
export function copyContent(
  entry: Entry,
  reader: FileReader,
  fd: number,
  beforeWrite: (bytes: number) => void,
): void {
  checkCall(ftruncate(fd, entry.meta.sizeBytes), "ftruncate");
  readContent(entry, reader, (offset, bytes, isSparse) => {
    beforeWrite(bytes.length);
    writePart(fd, offset, bytes, isSparse);
  });
}
