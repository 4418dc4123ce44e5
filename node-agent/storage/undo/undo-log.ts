/**
 * The undo log of one replicated directory: the old state of everything that has changed since the
 * log began. Anything without a record is unchanged. The journal's keys:
 *
 * - `inode/ID`: the old attributes; null for an inode that was created later.
 * - `name/ID/NAME`: the inode that the entry led to, or null. `*ID` lists a directory's former entries.
 * - `chunk/ID/N`: which pages of the file's Nth MiB are saved, and where in the sparse block file.
 * - `commit`: the blocks of all earlier chunks are flushed.
 * - `pin/ID`: a snapshot's descriptor of a deleted file, or of a renamed one that no handle can
 *   open.
 * - `removed/ID`: a directory that was deleted on purpose.
 * - `sealed`: a watch has seen every change up to this time, and has ended.
 * - `replacement/ID`: the directory that a rollback created for a deleted one.
 */
import { fstatSync } from "node:fs";
import * as file from "../../platform/linux/file.ts";
import { effectiveUid } from "../../platform/linux/identity.ts";
import { hasData, punchHole, readAt, writeAt } from "../tree/content.ts";
import { checkCall, NO_PATH } from "../tree/tree.ts";
import type { SharedUndoLog } from "../undo-port.ts";
import { type Attributes, type InodeId, opensHandles } from "./inodes.ts";
import { Journal, LIST_PREFIX } from "./journal.ts";

export const CHUNK_BYTES = 1024 * 1024;
const PAGE_BYTES = 4096;

/** `pages`: a bitmap in hexadecimal. */
type Chunk = { readonly slot: number; readonly pages: string };
type Range = { readonly start: number; readonly end: number };
/** A range of a file, and the offset of its old content in the block file. */
export type SavedRange = Range & { readonly savedAt: number };
export type SavedName = {
  readonly directory: InodeId;
  readonly name: string;
  readonly child: InodeId | null;
};

const buffer = Buffer.allocUnsafeSlow(CHUNK_BYTES);

export class UndoLog {
  readonly files: SharedUndoLog;
  readonly opensHandles: boolean;
  readonly #journal: Journal;
  /** The thread that wrote before this one may have left anything unflushed. */
  #unflushed: "nothing" | "records" | "blocks" = "blocks";
  /** How often this thread has saved pages that were not saved before. */
  savedChunks = 0;

  constructor(files: SharedUndoLog) {
    this.files = files;
    this.opensHandles = opensHandles(files.rootFd) && effectiveUid() === 0;
    this.#journal = new Journal(files.journal);
  }

  /** Drops the chunks whose blocks may be lost. No change has relied on them. */
  load(): void {
    let isCommitted = true;
    this.#journal.load((key) => {
      isCommitted = key === "commit" || (isCommitted && !key.startsWith("chunk/"));
      return isCommitted;
    });
  }

  /** For a reader in another process: call it after reading the live file, and before the log. */
  follow(): void {
    this.#journal.follow();
  }

  seal(unixMs: number): void {
    this.#journal.append("sealed", unixMs);
  }

  get sealedMs(): number | undefined {
    return this.#journal.newest("sealed");
  }

  commit(): void {
    if (this.#unflushed === "blocks") {
      checkCall(file.fdatasync(this.files.blocksFd), "fdatasync");
      this.#journal.append("commit", null);
    }
    if (this.#unflushed !== "nothing") this.#journal.flush();
    this.#unflushed = "nothing";
  }

  attributes(id: InodeId): Attributes | null | undefined {
    return this.#journal.newest(`inode/${id}`);
  }

  saveAttributes(id: InodeId, attributes: Attributes): void {
    this.#append(`inode/${id}`, attributes);
  }

  /** Needs no flush: without the record, the inode is only saved needlessly. */
  markNew(id: InodeId): void {
    this.#journal.append(`inode/${id}`, null);
  }

  child(directory: InodeId, name: string): InodeId | null | undefined {
    return this.#journal.newest(`name/${directory}/${name}`);
  }

  formerNames(directory: InodeId): Iterable<string> {
    return this.#journal.values(LIST_PREFIX + directory);
  }

  saveName({ directory, name, child }: SavedName): void {
    this.#append(`name/${directory}/${name}`, child);
    if (child !== null) this.#append(LIST_PREFIX + directory, name);
  }

  pin(id: InodeId): number | undefined {
    return this.#journal.newest(`pin/${id}`);
  }

  savePin(id: InodeId, fd: number): void {
    this.#append(`pin/${id}`, fd);
  }

  wasRemoved(directory: InodeId): boolean {
    return this.#journal.newest(`removed/${directory}`) !== undefined;
  }

  markRemoved(directory: InodeId): void {
    if (!this.wasRemoved(directory)) this.#append(`removed/${directory}`, null);
  }

  /** `id` itself, unless it was replaced. */
  current(id: InodeId): InodeId {
    return this.#journal.newest(`replacement/${id}`) ?? id;
  }

  saveReplacement(id: InodeId, replacement: InodeId): void {
    this.#append(`replacement/${id}`, replacement);
  }

  /** Saves the pages of a range within one chunk, unless they are saved already. Returns the bytes copied. */
  savePages(id: InodeId, fd: number, range: Range): number {
    const number = Math.floor(range.start / CHUNK_BYTES);
    const key = `chunk/${id}/${number}`;
    const chunk = this.#journal.newest<Chunk>(key);
    const saved = BigInt(`0x${chunk?.pages ?? 0}`);
    const missing = pagesOf(range, number) & ~saved;
    if (missing === 0n) return 0;
    const slot = chunk?.slot ?? this.#newSlot();
    let copiedBytes = 0;
    for (const run of rangesOf(missing, number, slot)) copiedBytes += this.#copy(fd, run);
    this.#unflushed = "blocks";
    this.#append(key, { slot, pages: (saved | missing).toString(16) });
    this.savedChunks += 1;
    return copiedBytes;
  }

  /** Frees the saved pages of a file that durably has its old content again. */
  dropPages(id: InodeId, sizeBytes: number): void {
    const slots: number[] = [];
    for (let number = 0; number * CHUNK_BYTES < sizeBytes; number += 1) {
      const key = `chunk/${id}/${number}`;
      const slot = this.#journal.newest<Chunk>(key)?.slot;
      if (slot === undefined) continue;
      slots.push(slot);
      this.#append(key, { slot, pages: "0" });
    }
    this.#unflushed = "blocks";
    this.commit();
    for (const slot of slots) {
      punchHole(
        this.files.blocksFd,
        slot * CHUNK_BYTES,
        CHUNK_BYTES,
        Number.POSITIVE_INFINITY,
        NO_PATH,
      );
    }
  }

  /** The saved parts of `[start, end)` in ascending order, none longer than a chunk. */
  *savedRanges(id: InodeId, start: number, end: number): Generator<SavedRange> {
    for (let number = Math.floor(start / CHUNK_BYTES); number * CHUNK_BYTES < end; number += 1) {
      const chunk = this.#journal.newest<Chunk>(`chunk/${id}/${number}`);
      if (chunk === undefined) continue;
      for (const run of rangesOf(BigInt(`0x${chunk.pages}`), number, chunk.slot)) {
        const from = Math.max(run.start, start);
        const to = Math.min(run.end, end);
        if (from < to) yield { start: from, end: to, savedAt: run.savedAt + from - run.start };
      }
    }
  }

  readSaved(savedAt: number, into: Uint8Array): void {
    if (readAt(this.files.blocksFd, into, savedAt, NO_PATH) < into.length) {
      throw new Error("saved blocks are missing");
    }
  }

  *allNames(): Generator<SavedName> {
    for (const { key, json } of this.#journal.records()) {
      const [kind, directory = "", name = ""] = key.split("/");
      if (kind === "name") yield { directory, name, child: JSON.parse(json) };
    }
  }

  *allInodes(): Generator<[InodeId, Attributes | null]> {
    for (const { key, json } of this.#journal.records()) {
      const [kind, id = ""] = key.split("/");
      if (kind === "inode") yield [id, JSON.parse(json)];
    }
  }

  #append(key: string, value: unknown): void {
    if (this.#unflushed === "nothing") this.#unflushed = "records";
    this.#journal.append(key, value);
  }

  #newSlot(): number {
    const slot = Math.ceil(fstatSync(this.files.blocksFd).size / CHUNK_BYTES);
    checkCall(file.ftruncate(this.files.blocksFd, (slot + 1) * CHUNK_BYTES), "ftruncate");
    return slot;
  }

  #copy(fd: number, { start, end, savedAt }: SavedRange): number {
    const { blocksFd } = this.files;
    const length = end - start;
    if (!hasData(fd, start, length)) return 0;
    // This makes a reflink where it can. A reflink waits for writeback, so small ranges are copied.
    if (length === CHUNK_BYTES) {
      const copied = file.copyFileRange(
        fd,
        offsetPointer(start),
        blocksFd,
        offsetPointer(savedAt),
        length,
        0,
      );
      if (copied === length) return length;
    }
    const filled = readAt(fd, buffer.subarray(0, length), start, NO_PATH);
    writeAt(blocksFd, buffer.subarray(0, filled), savedAt, NO_PATH);
    return filled;
  }
}

const offsetPointer = (offset: number): Uint8Array =>
  new Uint8Array(BigInt64Array.of(BigInt(offset)).buffer);

function pagesOf({ start, end }: Range, chunk: number): bigint {
  const first = Math.floor((start - chunk * CHUNK_BYTES) / PAGE_BYTES);
  const limit = Math.ceil((end - chunk * CHUNK_BYTES) / PAGE_BYTES);
  return (1n << BigInt(limit)) - (1n << BigInt(first));
}

function rangesOf(pages: bigint, chunk: number, slot: number): SavedRange[] {
  const bits = pages.toString(2);
  return Array.from(bits.matchAll(/1+/g), ({ 0: run, index }) => {
    const offset = (bits.length - index - run.length) * PAGE_BYTES;
    const start = chunk * CHUNK_BYTES + offset;
    return { start, end: start + run.length * PAGE_BYTES, savedAt: slot * CHUNK_BYTES + offset };
  }).reverse();
}
