/**
 * An append-only file of keyed JSON records, with a hash index of fixed size in shared memory. Each
 * record points to the previous one of its bucket, so memory does not grow with the file. One thread
 * appends at a time, and others may read meanwhile.
 *
 * File: the length that is known to be flushed, then the records. Record: the CRC-32 of its rest,
 * its length, the previous record's offset, `KEY\0JSON`. Numbers have 32 bits, little-endian.
 */
import { crc32 } from "node:zlib";
import * as file from "../../platform/linux/file.ts";
import { readAt, writeAt } from "../tree/content.ts";
import { checkCall, NO_PATH } from "../tree/tree.ts";
import type { SharedJournal } from "../undo-port.ts";

const FIRST_OFFSET = 4;
const HEADER_BYTES = 12;
const RECORD_BYTES_MAX = 4 * 1024 * 1024;
const JOURNAL_BYTES_MAX = 2 ** 32 - 1;
const BUCKETS = 2 ** 19;
/** Keys with many records have their own buckets, or they would slow down the writer's lookups. */
export const LIST_PREFIX = "*";
const LIST_BUCKETS = 2 ** 15;
const END = BUCKETS + LIST_BUCKETS;
const DAMAGED = "the undo log is damaged";

type JournalRecord = {
  readonly key: string;
  readonly json: string;
  readonly offset: number;
  readonly previous: number;
  readonly next: number;
};

const scratch = Buffer.alloc(512);

const bucketOf = (key: string): number =>
  key.startsWith(LIST_PREFIX) ? BUCKETS + (crc32(key) % LIST_BUCKETS) : crc32(key) % BUCKETS;

export function shareJournal(fd: number): SharedJournal {
  const index = new SharedArrayBuffer(4 * (END + 1));
  new Uint32Array(index)[END] = FIRST_OFFSET;
  return { fd, index };
}

export class Journal {
  readonly #fd: number;
  readonly #index: Uint32Array;

  constructor({ fd, index }: SharedJournal) {
    this.#fd = fd;
    this.#index = new Uint32Array(index);
  }

  append(key: string, value: unknown): void {
    const record = Buffer.from(`${"\0".repeat(HEADER_BYTES)}${key}\0${JSON.stringify(value)}`);
    const offset = Atomics.load(this.#index, END);
    const next = offset + record.length;
    if (next > JOURNAL_BYTES_MAX) throw new Error("the undo log has reached 4 GiB");
    const bucket = bucketOf(key);
    record.writeUInt32LE(record.length, 4);
    record.writeUInt32LE(Atomics.load(this.#index, bucket), 8);
    record.writeUInt32LE(crc32(record.subarray(4)), 0);
    writeAt(this.#fd, record, offset, NO_PATH);
    Atomics.store(this.#index, bucket, offset);
    if (Atomics.exchange(this.#index, END, next) !== offset) {
      throw new Error("two threads wrote to the undo log");
    }
  }

  newest<T>(key: string): T | undefined {
    for (const value of this.values<T>(key)) return value;
    return undefined;
  }

  /** Newest first. */
  *values<T>(key: string): Generator<T> {
    for (let offset = Atomics.load(this.#index, bucketOf(key)); offset !== 0;) {
      const record = this.#read(offset);
      if (record === null) throw new Error(DAMAGED);
      if (record.key === key) yield JSON.parse(record.json);
      offset = record.previous;
    }
  }

  /** Oldest first. */
  *records(): Generator<JournalRecord> {
    for (let offset = FIRST_OFFSET; offset < Atomics.load(this.#index, END);) {
      const record = this.#read(offset);
      if (record === null) throw new Error(DAMAGED);
      yield record;
      offset = record.next;
    }
  }

  /** Indexes the records that another process has appended. */
  follow(): void {
    for (
      let record = this.#read(this.#index[END] ?? 0);
      record !== null;
      record = this.#read(record.next)
    ) {
      this.#index[bucketOf(record.key)] = record.offset;
      this.#index[END] = record.next;
    }
  }

  flush(): void {
    checkCall(file.fdatasync(this.#fd), "fdatasync");
    scratch.writeUInt32LE(Atomics.load(this.#index, END));
    writeAt(this.#fd, scratch.subarray(0, FIRST_OFFSET), 0, NO_PATH);
  }

  /**
   * Indexes an existing file, and cuts it after the last intact record that `mayEndAt` accepts.
   * Throws if flushed records are missing.
   */
  load(mayEndAt: (key: string) => boolean): void {
    let end = 0;
    for (let record = this.#read(FIRST_OFFSET); record !== null; record = this.#read(record.next)) {
      if (mayEndAt(record.key)) end = record.next;
    }
    readAt(this.#fd, scratch, 0, NO_PATH);
    if (end === 0 || end < scratch.readUInt32LE()) throw new Error(DAMAGED);
    checkCall(file.ftruncate(this.#fd, end), "ftruncate");
    this.#index[END] = end;
    for (const { key, offset } of this.records()) this.#index[bucketOf(key)] = offset;
    this.flush();
  }

  #read(offset: number): JournalRecord | null {
    let filled = checkCall(file.pread(this.#fd, scratch, scratch.length, offset), "read");
    const length = scratch.readUInt32LE(4);
    if (filled < HEADER_BYTES || length <= HEADER_BYTES || length > RECORD_BYTES_MAX) return null;
    const bytes = length <= filled ? scratch : Buffer.alloc(length);
    if (bytes !== scratch) filled = readAt(this.#fd, bytes, offset, NO_PATH);
    if (filled < length || crc32(bytes.subarray(4, length)) !== bytes.readUInt32LE()) return null;
    const keyEnd = bytes.indexOf(0, HEADER_BYTES);
    return {
      key: bytes.toString("utf8", HEADER_BYTES, keyEnd),
      json: bytes.toString("utf8", keyEnd + 1, length),
      offset,
      previous: bytes.readUInt32LE(8),
      next: offset + length,
    };
  }
}
