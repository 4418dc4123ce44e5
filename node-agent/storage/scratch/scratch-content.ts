/** The content of a file in a scratch copy: its original, and the pages that have been written since. */
import { readSync, writeSync } from "node:fs";

export const PAGE_BYTES = 4096;
const ZEROS = Buffer.alloc(PAGE_BYTES);

/** The written pages of all files, in one file of limited size. */
export class PageStore {
  readonly bytesMax: number;
  hasRunOut = false;
  readonly #fd: number;
  readonly #free: number[] = [];
  #endBytes = 0;

  constructor(fd: number, bytesMax: number) {
    this.#fd = fd;
    this.bytesMax = bytesMax;
  }

  get peakBytes(): number {
    return this.#endBytes;
  }

  get usedBytes(): number {
    return this.#endBytes - this.#free.length * PAGE_BYTES;
  }

  /** Returns the position of a new page with this content, or null if there is no room. */
  add(page: Uint8Array): number | null {
    const position = this.#free.pop() ?? this.#endBytes;
    if (position + PAGE_BYTES > this.bytesMax || !this.write(position, page)) {
      this.hasRunOut = true;
      return null;
    }
    this.#endBytes = Math.max(this.#endBytes, position + PAGE_BYTES);
    return position;
  }

  write(position: number, data: Uint8Array): boolean {
    try {
      return writeSync(this.#fd, data, 0, data.length, position) === data.length;
    } catch {
      this.hasRunOut = true;
      return false;
    }
  }

  read(position: number, into: Uint8Array): void {
    readSync(this.#fd, into, 0, into.length, position);
  }

  free(position: number): void {
    this.#free.push(position);
  }
}

/** Fills as much of `into` as the original has, and returns that length. */
export type ReadOriginal = (offsetBytes: number, into: Uint8Array) => number;

type Piece = { readonly index: number; readonly skipBytes: number; readonly bytes: Uint8Array };

/** Splits a buffer at the page boundaries of its file. */
function* piecesOf(offsetBytes: number, buffer: Uint8Array): Generator<Piece> {
  for (let at = 0; at < buffer.length;) {
    const skipBytes = (offsetBytes + at) % PAGE_BYTES;
    const bytes = buffer.subarray(at, at + PAGE_BYTES - skipBytes);
    yield { index: Math.floor((offsetBytes + at) / PAGE_BYTES), skipBytes, bytes };
    at += bytes.length;
  }
}

export class ScratchContent {
  sizeBytes: number;
  readonly #store: PageStore;
  readonly #readOriginal: ReadOriginal;
  /** Positions in the store, by page index. */
  readonly #pages = new Map<number, number>();
  /** The part of the original that no truncation has removed. */
  #originalBytes: number;

  constructor(store: PageStore, sizeBytes = 0, readOriginal: ReadOriginal = () => 0) {
    this.#store = store;
    this.#readOriginal = readOriginal;
    this.sizeBytes = sizeBytes;
    this.#originalBytes = sizeBytes;
  }

  /** Bytes beyond the end are zeros. */
  read(offsetBytes: number, into: Uint8Array): void {
    const original = into.subarray(0, Math.max(0, this.#originalBytes - offsetBytes));
    into.fill(0, original.length === 0 ? 0 : this.#readOriginal(offsetBytes, original));
    if (this.#pages.size === 0) return;
    for (const { index, skipBytes, bytes } of piecesOf(offsetBytes, into)) {
      const position = this.#pages.get(index);
      if (position !== undefined) this.#store.read(position + skipBytes, bytes);
    }
  }

  /** False if the store is full. */
  write(offsetBytes: number, data: Uint8Array): boolean {
    for (const piece of piecesOf(offsetBytes, data)) if (!this.#writePiece(piece)) return false;
    this.sizeBytes = Math.max(this.sizeBytes, offsetBytes + data.length);
    return true;
  }

  resize(sizeBytes: number): void {
    if (sizeBytes < this.sizeBytes) {
      for (const [index, position] of this.#pages) {
        const keptBytes = sizeBytes - index * PAGE_BYTES;
        if (keptBytes <= 0) {
          this.#store.free(position);
          this.#pages.delete(index);
        } else if (keptBytes < PAGE_BYTES) {
          this.#store.write(position + keptBytes, ZEROS.subarray(keptBytes));
        }
      }
    }
    this.#originalBytes = Math.min(this.#originalBytes, sizeBytes);
    this.sizeBytes = sizeBytes;
  }

  #writePiece({ index, skipBytes, bytes }: Piece): boolean {
    const known = this.#pages.get(index);
    if (known !== undefined) return this.#store.write(known + skipBytes, bytes);
    let page = bytes;
    if (bytes.length < PAGE_BYTES) {
      page = new Uint8Array(PAGE_BYTES);
      this.read(index * PAGE_BYTES, page);
      page.set(bytes, skipBytes);
    }
    // Databases fill new files with zeros.
    if (index * PAGE_BYTES >= this.#originalBytes && ZEROS.equals(page)) return true;
    const position = this.#store.add(page);
    if (position !== null) this.#pages.set(index, position);
    return position !== null;
  }
}
