/**
 * The file format of the change log: a sequence of numbered, checksummed batches. The first batch
 * names the node's role, the OS's boot id, and the durable sync points (stream positions at which
 * both copies were equal and flushed) since which the log lists the changes.
 *
 * A batch's header has four 32-bit words: the magic number, the batch's number from 0, the length
 * of the body, and a CRC-32 of the number, the length and the body.
 *
 * After each flush the next batch starts a new 4 KiB block, so a torn write never damages a flushed
 * block. An incomplete last batch ends the log, because its changes were not made yet. An
 * incomplete batch with a valid one after it means corruption, and the log is not trusted.
 *
 * The activity log extends version 1 with tree numbers that no module has (`TREE`, `METADATA`), and
 * with a bit of the mode.
 */

import { crc32 } from "node:zlib";
import { FLUSH_SCOPES, type Flushes } from "#model/replication/activity-log.ts";
import { countOf, eachRange } from "#model/replication/byte-ranges.ts";
import { RECORD_LIMITS } from "#model/replication/change-record.ts";
import {
  type ByteRange,
  type DirtyEntry,
  DirtySet,
  type DirtySnapshot,
  type InodeRef,
  NOTHING,
  splitEntry,
} from "#model/replication/dirty-set.ts";
import type { InodeKey } from "#model/replication/inode-set.ts";
import { WireReader, WireWriter } from "../transport/wire.ts";

export const LOG_BLOCK_BYTES = 4096;
export const LOG_VERSION = 1;
const MAGIC = 0x474c_434d;
const HEAD_BYTES = 16;
const BATCH_BYTES_MAX = 64 * 1024 * 1024;
const TEXT_BYTES_MAX = 256;
const PATH_BYTES_MAX = 64 * 1024;
/** Encodes an infinite end offset. No file is this long. */
const END_BYTES = Number.MAX_SAFE_INTEGER;
/** Record types. `sought` identifies a changed file by its inode, because its path is unknown. */
const RECORD = { begin: 1, entry: 2, sought: 3, everything: 4, point: 5, mode: 6 } as const;
const FLAG = { listing: 1, subtree: 2 } as const;
const MODE = { writeThrough: 1, withActivity: 2 } as const;
/** Added to a tree's number. */
const TREE = { changes: 0, flushed: 0x40, activity: 0x80 } as const;
const TREE_MASK = 0x3f;
/** Metadata is stored as a `sought` record, with this tag as its tree and the value as its inode. */
const METADATA = {
  sinceMs: 0xf0,
  recovered: 0xf1,
  partialPoints: 0xf2,
  flushScope: 0xf3,
  unlistedInodes: 0xf4,
  allActive: 0xf5,
} as const;
const ENTRY_RANGES_MAX = 0xffff;
const ROLES = ["secondary", "primary"] as const;

/** A secondary's log has no `changes`: the primary logs the writes that the secondary misses. */
export type LogRole = (typeof ROLES)[number];

/** The activity log, which is needed only if the primary crashed (recovery.ts). */
export type StoredActivity = {
  readonly paths: DirtySnapshot;
  readonly flushes: Flushes;
  /** Every change that a crash can remove from the log has a later ctime. */
  readonly sinceMs: number;
  /** Files with a ctime after `sinceMs` have been added to `paths`. */
  readonly isRecovered?: boolean;
};

export type LogStart = {
  readonly role: LogRole;
  /** Sync points, oldest first. `changes` lists every change since each of them. */
  readonly points: readonly string[];
  /** Every change was logged durably before it was made (write-intents.ts). */
  readonly isWriteThrough: boolean;
  readonly changes: DirtySnapshot;
  /** Absent before release 0.3.0. */
  readonly activity?: StoredActivity;
  /**
   * How many of the oldest `points` were restored after a crash, and may lack the peer's changes.
   */
  readonly partialPoints?: number;
};

export type LogAppend = {
  readonly changes?: DirtySnapshot;
  /** A new durable point, which the peer may record before this node does. */
  readonly point?: string;
  readonly isWriteThrough?: boolean;
  readonly activity?: Partial<StoredActivity>;
};

export type StoredLog = LogStart & { readonly bootId: string };
export type DecodedLog =
  | { readonly kind: "record"; readonly record: StoredLog; readonly endBytes: number }
  | { readonly kind: "doubtful"; readonly why: string };

/** Covers file systems that store whole seconds, and small steps of the clock. */
export const CTIME_SLACK_MS = 3000;

/** The first log after a resync. Which files were flushed is unknown, so all count as flushed. */
export const resyncedStart = (point: string, nowMs: number): LogStart => ({
  role: "secondary",
  points: [point],
  isWriteThrough: true,
  changes: NOTHING,
  activity: {
    paths: NOTHING,
    flushes: { scope: "all", files: [] },
    sinceMs: nowMs - CTIME_SLACK_MS,
  },
});

export function encodeStart(start: LogStart, bootId: string): Buffer {
  const to = new WireWriter();
  to.u8(RECORD.begin);
  to.u16(LOG_VERSION);
  to.u8(ROLES.indexOf(start.role));
  to.short(Buffer.from(bootId));
  to.u8(start.points.length);
  for (const point of start.points) to.short(Buffer.from(point));
  putAppend(to, start, start.activity === undefined ? 0 : MODE.withActivity);
  if (start.partialPoints) {
    putInodeRecord(to, METADATA.partialPoints, start.partialPoints);
    // The reader requires this record after that metadata, and skips it.
    to.u8(RECORD.everything);
  }
  return batchOf(0, to.written);
}

/** Reused, because each new file needs an append. */
const appended = new WireWriter(1024);

export function encodeAppend(append: LogAppend, number: number): Buffer {
  appended.clear();
  putAppend(appended, append, MODE.withActivity);
  return batchOf(number, appended.written);
}

function batchOf(number: number, body: Buffer): Buffer {
  const batch = Buffer.allocUnsafe(HEAD_BYTES + body.length);
  batch.writeUInt32LE(MAGIC, 0);
  batch.writeUInt32LE(number, 4);
  batch.writeUInt32LE(body.length, 8);
  body.copy(batch, HEAD_BYTES);
  batch.writeUInt32LE(checksum(batch, 0, body.length), 12);
  return batch;
}

const checksum = (bytes: Buffer, at: number, length: number): number =>
  crc32(
    bytes.subarray(at + HEAD_BYTES, at + HEAD_BYTES + length),
    crc32(bytes.subarray(at + 4, at + 12)),
  );

function putAppend(
  to: WireWriter,
  { changes, point, isWriteThrough, activity }: LogAppend,
  mode: number,
): void {
  if (point !== undefined) {
    to.u8(RECORD.point);
    to.short(Buffer.from(point));
  }
  if (isWriteThrough !== undefined) {
    to.u8(RECORD.mode);
    to.u8(mode | (isWriteThrough ? MODE.writeThrough : 0));
  }
  if (changes?.everything === true) to.u8(RECORD.everything);
  if (changes !== undefined) putPaths(to, changes, TREE.changes);
  if (activity !== undefined) putActivity(to, activity);
}

function putActivity(to: WireWriter, activity: Partial<StoredActivity>): void {
  const { paths = NOTHING, flushes, sinceMs, isRecovered } = activity;
  putPaths(to, paths, TREE.activity);
  if (paths.everything) putInodeRecord(to, METADATA.allActive, 0);
  if (sinceMs !== undefined) putInodeRecord(to, METADATA.sinceMs, Math.max(Math.floor(sinceMs), 0));
  if (isRecovered) putInodeRecord(to, METADATA.recovered, 0);
  if (flushes === undefined) return;
  putInodeRecord(to, METADATA.flushScope, FLUSH_SCOPES.indexOf(flushes.scope));
  for (const { tree, inode } of flushes.files) putInodeRecord(to, TREE.flushed + tree, inode);
}

function putPaths(to: WireWriter, paths: DirtySnapshot, treeOffset: number): void {
  for (const entry of paths.entries.flatMap((whole) => splitEntry(whole, ENTRY_RANGES_MAX))) {
    to.u8(RECORD.entry);
    putEntry(to, { ...entry, tree: treeOffset + entry.tree });
  }
  for (const { tree, inode } of paths.sought) putInodeRecord(to, treeOffset + tree, inode);
  if (paths.hasUnlistedInodes) putInodeRecord(to, METADATA.unlistedInodes, 0);
}

function putInodeRecord(to: WireWriter, tree: number, inode: InodeKey): void {
  to.u8(RECORD.sought);
  to.u8(tree);
  putInode(to, inode);
}

export function putEntry(
  to: Pick<WireWriter, "u8" | "u16" | "u64" | "long">,
  dirty: DirtyEntry,
): void {
  to.u8(dirty.tree);
  to.u8((dirty.listing ? FLAG.listing : 0) | (dirty.subtree ? FLAG.subtree : 0));
  to.long(dirty.path);
  to.u16(countOf(dirty.ranges));
  for (const { startBytes, endBytes } of eachRange(dirty.ranges)) {
    to.u64(startBytes);
    to.u64(Math.min(endBytes, END_BYTES));
  }
  to.u16(dirty.inodes.length);
  for (const inode of dirty.inodes) putInode(to, inode);
}

function putInode(to: Pick<WireWriter, "u64">, inode: InodeKey): void {
  // Two halves, because an inode number can exceed 2^53.
  const wide = BigInt(inode);
  to.u64(Number(wide >> 32n));
  to.u64(Number(wide & 0xffff_ffffn));
}

/** Null if the first batch is damaged. Every version must begin with these fields. */
export function versionOfLog(bytes: Buffer): number | null {
  const length = batchAt(bytes, 0, 0);
  if (length === null) return null;
  const from = new WireReader(bytes, HEAD_BYTES, HEAD_BYTES + length);
  return from.u8() === RECORD.begin ? from.u16() : null;
}

export function decodeLog(bytes: Buffer): DecodedLog {
  const log = new LogReader();
  let [at, number] = [0, 0];
  while (at < bytes.length) {
    const length = batchAt(bytes, at, number);
    if (length !== null) {
      if (!log.take(new WireReader(bytes, at + HEAD_BYTES, at + HEAD_BYTES + length), number)) {
        return { kind: "doubtful", why: "has an unknown entry" };
      }
      at += HEAD_BYTES + length;
      number += 1;
      continue;
    }
    const next = Math.floor(at / LOG_BLOCK_BYTES + 1) * LOG_BLOCK_BYTES;
    if (
      at % LOG_BLOCK_BYTES !== 0 &&
      next < bytes.length &&
      batchAt(bytes, next, number) !== null
    ) {
      at = next;
      continue;
    }
    if (hasLaterBatch(bytes, next, number)) {
      return { kind: "doubtful", why: "is corrupt" };
    }
    break;
  }
  return log.ended(at);
}

/** The length of batch `number` at offset `at`, or null if it is incomplete or damaged. */
function batchAt(bytes: Buffer, at: number, number: number): number | null {
  if (at + HEAD_BYTES > bytes.length || bytes.readUInt32LE(at) !== MAGIC) return null;
  const length = bytes.readUInt32LE(at + 8);
  if (length > BATCH_BYTES_MAX || at + HEAD_BYTES + length > bytes.length) return null;
  if (bytes.readUInt32LE(at + 4) !== number) return null;
  return bytes.readUInt32LE(at + 12) === checksum(bytes, at, length) ? length : null;
}

function hasLaterBatch(bytes: Buffer, at: number, number: number): boolean {
  for (let block = at; block + HEAD_BYTES <= bytes.length; block += LOG_BLOCK_BYTES) {
    const later = bytes.readUInt32LE(block) === MAGIC ? bytes.readUInt32LE(block + 4) : 0;
    if (later > number && batchAt(bytes, block, later) !== null) return true;
  }
  return false;
}

class LogReader {
  readonly #changes = new DirtySet(RECORD_LIMITS);
  #start: { role: LogRole; bootId: string } | null = null;
  readonly #points: string[] = [];
  #mode = 0;
  readonly #active = new DirtySet(RECORD_LIMITS);
  readonly #flushed: InodeRef[] = [];
  #flushScope = 0;
  #sinceMs = Number.POSITIVE_INFINITY;
  #isRecovered = false;
  #partialPoints = 0;

  /** False if the batch has an invalid record. */
  take(from: WireReader, number: number): boolean {
    while (!from.isAtEnd && from.isValid) {
      const kind = from.u8();
      if ((kind === RECORD.begin) !== (number === 0 && this.#start === null)) return false;
      if (!this.#record(from, kind)) return false;
    }
    return from.isValid;
  }

  ended(endBytes: number): DecodedLog {
    const start = this.#start;
    if (start === null) return { kind: "doubtful", why: "has no header" };
    const changes = this.#changes.snapshot();
    const isWriteThrough = (this.#mode & MODE.writeThrough) !== 0;
    const record = { ...start, points: this.#points, isWriteThrough, changes };
    if (!this.#hasActivity()) return { kind: "record", record, endBytes };
    const activity: StoredActivity = {
      paths: this.#active.snapshot(),
      flushes: { scope: FLUSH_SCOPES[this.#flushScope] ?? "all", files: this.#flushed },
      sinceMs: this.#sinceMs,
      isRecovered: this.#isRecovered,
    };
    const partialPoints = this.#partialPoints;
    return { kind: "record", record: { ...record, activity, partialPoints }, endBytes };
  }

  /** A log that release 0.2.0 has rewritten lacks the bit, and its activity records are stale. */
  #hasActivity(): boolean {
    return (this.#mode & MODE.withActivity) !== 0;
  }

  #setOf(tree: number): DirtySet {
    return tree < TREE.activity ? this.#changes : this.#active;
  }

  #readInodeRecord(from: WireReader): boolean {
    const tree = from.u8();
    const inode = takeInode(from);
    if (tree >= METADATA.sinceMs) return this.#note(from, tree, Number(inode));
    if ((tree & TREE.flushed) !== 0) this.#flushed.push({ tree: tree & TREE_MASK, inode });
    else this.#setOf(tree).changedInode(tree & TREE_MASK, inode);
    return true;
  }

  #note(from: WireReader, note: number, value: number): boolean {
    switch (note) {
      case METADATA.sinceMs:
        this.#sinceMs = Math.min(this.#sinceMs, value);
        return true;
      case METADATA.recovered:
        this.#isRecovered = true;
        return true;
      case METADATA.partialPoints:
        this.#partialPoints = value;
        return from.u8() === RECORD.everything;
      case METADATA.flushScope:
        this.#flushScope = Math.max(this.#flushScope, value);
        return true;
      case METADATA.unlistedInodes:
        this.#changes.add({ ...NOTHING, hasUnlistedInodes: true });
        return true;
      case METADATA.allActive:
        this.#active.changedEverything();
        return true;
      default:
        return false;
    }
  }

  #record(from: WireReader, kind: number): boolean {
    switch (kind) {
      case RECORD.begin:
        return this.#begin(from);
      case RECORD.entry: {
        const entry = takeEntry(from);
        if (entry === null) return false;
        const entries = [{ ...entry, tree: entry.tree & TREE_MASK }];
        this.#setOf(entry.tree).add({ ...NOTHING, entries });
        return true;
      }
      case RECORD.sought:
        return this.#readInodeRecord(from);
      case RECORD.everything:
        this.#changes.changedEverything();
        return true;
      case RECORD.point:
        this.#points.push(takeText(from));
        return true;
      case RECORD.mode:
        this.#mode = from.u8();
        return true;
      default:
        return false;
    }
  }

  #begin(from: WireReader): boolean {
    if (from.u16() !== LOG_VERSION) return false;
    const role = ROLES[from.u8()];
    const bootId = takeText(from);
    for (let left = from.u8(); left > 0; left -= 1) this.#points.push(takeText(from));
    if (role === undefined || this.#points.length === 0) return false;
    this.#start = { role, bootId };
    return true;
  }
}

const takeText = (from: WireReader): string => from.short(0, TEXT_BYTES_MAX).toString("utf8");

export function takeEntry(from: WireReader): DirtyEntry | null {
  const [tree, flags] = [from.u8(), from.u8()];
  const path = Uint8Array.from(from.long(0, PATH_BYTES_MAX));
  const ranges: ByteRange[] = [];
  for (let left = from.u16(); left > 0 && from.isValid; left -= 1) {
    const [startBytes, endBytes] = [from.u64(), from.u64()];
    if (startBytes > endBytes) return null;
    ranges.push({
      startBytes,
      endBytes: endBytes === END_BYTES ? Number.POSITIVE_INFINITY : endBytes,
    });
  }
  const inodes: InodeKey[] = [];
  for (let left = from.u16(); left > 0 && from.isValid; left -= 1) inodes.push(takeInode(from));
  if (!from.isValid || flags > 3) return null;
  return {
    tree,
    path,
    listing: (flags & FLAG.listing) !== 0,
    subtree: (flags & FLAG.subtree) !== 0,
    ranges,
    inodes,
  };
}

function takeInode(from: WireReader): InodeKey {
  const [high, low] = [from.u64(), from.u64()];
  const wide = (BigInt(high) << 32n) | BigInt(low);
  return wide <= BigInt(Number.MAX_SAFE_INTEGER) ? Number(wide) : wide;
}
