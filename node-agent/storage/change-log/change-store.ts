/**
 * Stores the change record in a file of the module's state directory (change-log-format.ts). The
 * file is replaced at each durable point, and appended to in between. Helper threads do the
 * flushes, so `FileChangeStore` itself only writes to the page cache.
 *
 * A durable sync point is a stream position up to which both copies were equal and flushed. It is
 * also stored in an extended attribute of each replicated directory. A log is trusted only if it
 * lists that point, which detects a replaced or restored disk.
 */

import {
  closeSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import type { SyncPointId } from "#model/replication/change-record.ts";
import { syncDirectory, writeFileDurably } from "../../platform/atomic-file.ts";
import { kernelUnixMs } from "../../platform/linux/clock.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import { fsync } from "../../platform/linux/file.ts";
import { bootId } from "../../platform/proc/host-state.ts";
import type { BlockingCalls } from "../fuse/ports.ts";
import { Headroom } from "../headroom.ts";
import { syncPointOfRoots, writeRootXattr } from "../root-xattrs.ts";
import {
  decodeLog,
  encodeAppend,
  encodeStart,
  LOG_BLOCK_BYTES,
  type LogAppend,
  type LogStart,
  resyncedStart,
  type StoredLog,
} from "./change-log-format.ts";
import { everyRoot } from "./every-root.ts";

const FILE = "changes";
const NEW_FILE = "changes.new";
/**
 * Zeros are written ahead of the log, so that flushing a batch writes one block. A growing file
 * would also need a commit of the file system's journal.
 */
const AHEAD_BYTES = 128 * 1024;
const ZEROS = Buffer.alloc(AHEAD_BYTES);
const NO_POINT = "none";

export type FoundRecord =
  | {
      readonly kind: "record";
      readonly record: StoredLog;
      /** The newest of its points that the directories' xattrs hold. */
      readonly point: SyncPointId;
      /** The OS has not restarted since it was written, so unflushed appends cannot have been lost. */
      readonly isSameBoot: boolean;
    }
  | { readonly kind: "none"; readonly why: string };

/** Where a data thread keeps its change record. Results are 0 or -errno. */
export interface ChangeStore {
  read(): FoundRecord;
  readonly sizeBytes: number;
  /** Writes to the page cache. Does nothing if there is no log. */
  append(append: LogAppend): number;
  /** Everything appended before is durable when `done` gets 0. */
  flush(done: (result: number) => void): void;
  /** One call at a time. The old log stays valid until the new one is durable; appends go to both. */
  replace(start: LogStart, done: (result: number) => void): void;
  /** Marks the directories with a point; durable when `done` gets 0. */
  mark(point: SyncPointId, done: (result: number) => void): void;
  remove(): number;
  /** Stops writing, and abandons a `replace` that is under way. */
  close(): void;
  /** The clock that sets ctimes. */
  unixMs(): number;
}

export const changeLogPath = (stateDirectory: string): string => join(stateDirectory, FILE);

/** Records that the copy equals its source at `point`. Blocks on the disk. */
export function notePointNow(
  stateDirectory: string,
  rootFds: readonly number[],
  point: SyncPointId,
): void {
  mkdirSync(stateDirectory, { recursive: true, mode: 0o700 });
  // Add the point to the old log first, so that it matches both the old and the new xattr after a
  // crash.
  const old = readRecordNow(stateDirectory, rootFds);
  if (old.kind === "record") {
    writeOrRemove(stateDirectory, { ...old.record, points: [...old.record.points, point] });
  }
  for (const rootFd of rootFds) {
    // If the xattr cannot be set, the record is not trusted and the next resync is a full one.
    if (writeRootXattr(rootFd, point) === 0) fsync(rootFd);
  }
  writeOrRemove(stateDirectory, { ...resyncedStart(point, kernelUnixMs()), bootId: bootId() });
}

/** A full state disk must not fail a resync. Without a record, the next one compares everything. */
function writeOrRemove(stateDirectory: string, record: StoredLog): void {
  try {
    writeRecordNow(stateDirectory, record);
  } catch {
    removeRecordNow(stateDirectory);
  }
}

/** Blocks on the disk. */
export function writeRecordNow(stateDirectory: string, record: StoredLog): void {
  writeFileDurably(join(stateDirectory, FILE), encodeStart(record, record.bootId));
}

/** Blocks on the disk. */
export function removeRecordNow(stateDirectory: string): void {
  const path = join(stateDirectory, FILE);
  // Unlike existsSync, this throws if the disk cannot be read.
  if (statSync(path, { throwIfNoEntry: false }) === undefined) return;
  rmSync(path);
  syncDirectory(stateDirectory);
}

export const recordWrittenMs = (stateDirectory: string): number | undefined =>
  statSync(join(stateDirectory, FILE), { throwIfNoEntry: false })?.mtimeMs;

export function readRecordNow(stateDirectory: string, rootFds: readonly number[]): FoundRecord {
  let bytes: Buffer;
  try {
    bytes = readFileSync(join(stateDirectory, FILE));
  } catch (error) {
    const isMissing = error instanceof Error && "code" in error && error.code === "ENOENT";
    return {
      kind: "none",
      why: isMissing ? "no change log exists" : "the change log is unreadable",
    };
  }
  const decoded = decodeLog(bytes);
  if (decoded.kind === "doubtful") return { kind: "none", why: `the change log ${decoded.why}` };
  const { record } = decoded;
  const point = syncPointOfRoots(rootFds, record.points);
  if (point === null) return { kind: "none", why: "the change log belongs to other directories" };
  return { kind: "record", record, point, isSameBoot: record.bootId === bootId() };
}

type Log = {
  readonly fd: number;
  sizeBytes: number;
  /** The end of the zeros that were written ahead. */
  filledBytes: number;
  number: number;
  /** Helper threads that use its descriptor. */
  users: number;
  isClosed: boolean;
};

export class FileChangeStore implements ChangeStore {
  readonly #stateDirectory: string;
  readonly #rootFds: readonly number[];
  readonly #blocking: BlockingCalls;
  readonly #headroom: Headroom;
  #log: Log | null = null;
  /** The new log, until it has replaced the old one. */
  #next: Log | null = null;
  #clock = { readAtMs: 0, unixMs: 0 };

  constructor(
    stateDirectory: string,
    rootFds: readonly number[],
    blocking: BlockingCalls,
    headroom = new Headroom([]),
  ) {
    this.#headroom = headroom;
    this.#stateDirectory = stateDirectory;
    this.#rootFds = rootFds;
    this.#blocking = blocking;
  }

  get sizeBytes(): number {
    return this.#log?.sizeBytes ?? 0;
  }

  /** Called for every operation, so the kernel is asked once a millisecond at most. */
  unixMs(): number {
    const readAtMs = Date.now();
    if (readAtMs !== this.#clock.readAtMs) this.#clock = { readAtMs, unixMs: kernelUnixMs() };
    return this.#clock.unixMs;
  }

  read(): FoundRecord {
    return readRecordNow(this.#stateDirectory, this.#rootFds);
  }

  append(append: LogAppend): number {
    for (const log of [this.#log, this.#next]) {
      const written =
        log === null ? 0 : this.#headroom.lend(() => write(log, encodeAppend(append, log.number)));
      if (written < 0) return written;
    }
    return 0;
  }

  flush(done: (result: number) => void): void {
    const logs = [this.#log, this.#next].filter((log) => log !== null);
    let [pending, worstResult] = [logs.length, 0];
    if (pending === 0) done(0);
    for (const log of logs) {
      // Later appends must not rewrite a block that this flush makes durable.
      log.sizeBytes = Math.ceil(log.sizeBytes / LOG_BLOCK_BYTES) * LOG_BLOCK_BYTES;
      this.#sync("fdatasync", log, (result) => {
        pending -= 1;
        worstResult = Math.min(worstResult, result);
        if (pending === 0) done(worstResult);
      });
    }
  }

  replace(start: LogStart, done: (result: number) => void): void {
    // Left by a `replace` that failed.
    if (this.#next !== null) retire(this.#next);
    this.#next = null;
    const opened = this.#headroom.lend(() => this.#write(start));
    if (typeof opened === "number") {
      done(opened);
      return;
    }
    this.#next = opened;
    this.#sync("fdatasync", opened, (result) => {
      if (result < 0 || this.#next !== opened) done(result < 0 ? result : -ERRNO.EBADF);
      else this.#install(opened, done);
    });
  }

  /** Writes the new log under its temporary name. Returns it, or -errno. */
  #write(start: LogStart): Log | number {
    let fd = -1;
    try {
      mkdirSync(this.#stateDirectory, { recursive: true, mode: 0o700 });
      fd = openSync(this.#path(NEW_FILE), "w", 0o600);
      const log: Log = { fd, sizeBytes: 0, filledBytes: 0, number: 0, users: 0, isClosed: false };
      const written = write(log, encodeStart(start, bootId()));
      log.sizeBytes = Math.ceil(log.sizeBytes / LOG_BLOCK_BYTES) * LOG_BLOCK_BYTES;
      if (written === 0) writeSync(fd, ZEROS, 0, AHEAD_BYTES, fill(log));
      if (written === 0) return log;
      closeSync(fd);
      return written;
    } catch (error) {
      if (fd >= 0) closeSync(fd);
      return errnoOf(error);
    }
  }

  #install(next: Log, done: (result: number) => void): void {
    try {
      renameSync(this.#path(NEW_FILE), this.#path(FILE));
      const fd = openSync(this.#stateDirectory, "r");
      const directory: Log = {
        fd,
        sizeBytes: 0,
        filledBytes: 0,
        number: 0,
        users: 0,
        isClosed: false,
      };
      this.#sync("fsync", directory, (result) => {
        retire(directory);
        if (this.#next !== next) return done(-ERRNO.EBADF);
        if (this.#log !== null) retire(this.#log);
        this.#headroom.refill();
        this.#log = next;
        this.#next = null;
        done(result);
      });
    } catch (error) {
      done(errnoOf(error));
    }
  }

  mark(point: SyncPointId, done: (result: number) => void): void {
    const markOne = (rootFd: number, ended: (result: number) => void): void => {
      const set = this.#headroom.lend(() => writeRootXattr(rootFd, point));
      if (set < 0) ended(set);
      else if (!this.#blocking.submit("fsync", rootFd, ended)) ended(-ERRNO.EAGAIN);
    };
    everyRoot(this.#rootFds, markOne, done);
  }

  remove(): number {
    try {
      this.close();
      removeRecordNow(this.#stateDirectory);
      return 0;
    } catch (error) {
      // A log that cannot be removed is invalidated by marking a directory with an unlisted point.
      const isInvalidated = this.#rootFds.some(
        (fd) => writeRootXattr(fd, NO_POINT) === 0 && fsync(fd) === 0,
      );
      return isInvalidated ? 0 : errnoOf(error);
    }
  }

  close(): void {
    for (const log of [this.#log, this.#next]) if (log !== null) retire(log);
    this.#log = null;
    this.#next = null;
  }

  #sync(kind: "fsync" | "fdatasync", log: Log, done: (result: number) => void): void {
    log.users += 1;
    const end = (result: number): void => {
      log.users -= 1;
      if (log.isClosed) retire(log);
      done(result);
    };
    // A full queue of helper threads counts as a failure, which costs a full resync.
    if (!this.#blocking.submit(kind, log.fd, end)) end(-ERRNO.EAGAIN);
  }

  #path(name: string): string {
    return join(this.#stateDirectory, name);
  }
}

/** Closes the log once no helper thread uses it, because its descriptor's number could be reused. */
function retire(log: Log): void {
  log.isClosed = true;
  if (log.users === 0) closeSync(log.fd);
}

/** Advances `filledBytes`, and returns the offset at which the caller must write the zeros. */
function fill(log: Log): number {
  const at = Math.max(log.filledBytes, log.sizeBytes);
  log.filledBytes = at + AHEAD_BYTES;
  return at;
}

function write(log: Log, bytes: Buffer): number {
  try {
    const isBeyond = log.filledBytes > 0 && log.sizeBytes + bytes.length > log.filledBytes;
    if (isBeyond) writeSync(log.fd, ZEROS, 0, AHEAD_BYTES, fill(log));
    for (let at = 0; at < bytes.length;) {
      at += writeSync(log.fd, bytes, at, bytes.length - at, log.sizeBytes + at);
    }
  } catch (error) {
    return errnoOf(error);
  }
  log.sizeBytes += bytes.length;
  log.number += 1;
  return 0;
}

function errnoOf(error: unknown): number {
  if (error instanceof Error && "errno" in error && typeof error.errno === "number") {
    return -Math.abs(error.errno);
  }
  return -ERRNO.EIO;
}
