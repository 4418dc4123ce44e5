/**
 * The kernel caches a primary's data twice: for the mount, and for the real file beneath it. This
 * records the whole pages that pass through the mount's cache, and later drops them from the real
 * file's. Other pages of the real file stay, because they are the only cached copy.
 *
 * Overwriting part of a dropped page would read it from the disk. A file that has had such an
 * overwrite therefore keeps its pages.
 */
import { BlockBitmap } from "#model/replication/block-bitmap.ts";
import { type ByteRange, eachRange, type Ranges } from "#model/replication/byte-ranges.ts";
import {
  AT_FDCWD,
  close,
  descriptorPath,
  O_CLOEXEC,
  O_DIRECT,
  O_RDONLY,
  openat,
  pageBytes,
} from "../../platform/linux/file.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { DROPPED_RANGES_MAX } from "./blocking-ring.ts";
import type { Handle } from "./handle-table.ts";
import type { InodeTable } from "./inode-table.ts";
import type { PageDropping } from "./ports.ts";

/** Limits of one period. Further pages stay cached twice, until the kernel needs the memory. */
const FILES_MAX = 65_536;
const RUNS_MAX = 262_144;
/** Dropping a smaller file costs more CPU time than its memory is worth. */
const SMALL_FILE_BYTES = 8192;
/** Bounds how long a job delays the reads that share its thread. */
const JOB_BYTES = 16 * 1024 * 1024;

type PagesByNode = Map<number, BlockBitmap>;
type Job = { readonly nodeId: number; readonly ranges: readonly ByteRange[] };

export class DuplicatePages {
  readonly #nodes: InodeTable;
  readonly #dropping: PageDropping;
  readonly #pageBytes = pageBytes();
  readonly #stat = new Stat();
  #current: PagesByNode = new Map();
  #currentRuns = 0;
  #previous: PagesByNode = new Map();
  #periodStartMs = 0;
  #jobs: Iterator<Job, undefined> = [].values();
  #nextJob: Job | undefined;
  #isRunning = false;
  #isClosed = false;

  constructor(nodes: InodeTable, dropping: PageDropping) {
    this.#nodes = nodes;
    this.#dropping = dropping;
  }

  /** Call for each READ or WRITE, with the request's open flags and the bytes transferred. */
  transferred(handle: Handle, flags: number, offsetBytes: number, lengthBytes: number): void {
    const { node } = handle;
    if (handle.isUncached || (flags & O_DIRECT) !== 0 || node.hasPartialOverwrites) return;
    const startBytes = Math.ceil(offsetBytes / this.#pageBytes) * this.#pageBytes;
    const endBytes = Math.floor((offsetBytes + lengthBytes) / this.#pageBytes) * this.#pageBytes;
    if (endBytes <= Math.max(startBytes, SMALL_FILE_BYTES) || this.#currentRuns >= RUNS_MAX) return;
    let pages = this.#current.get(node.id);
    if (pages === undefined) {
      if (this.#current.size >= FILES_MAX) return;
      pages = new BlockBitmap(this.#pageBytes);
      this.#current.set(node.id, pages);
    }
    const runsBefore = pages.runs;
    pages.add(startBytes, endBytes);
    this.#currentRuns += pages.runs - runsBefore;
  }

  /** Call after a write. An append needs only the file's last, partial page, which is never dropped. */
  wrote(handle: Handle, flags: number, offsetBytes: number, lengthBytes: number): void {
    const endBytes = offsetBytes + lengthBytes;
    const isPartial = offsetBytes % this.#pageBytes !== 0 || endBytes % this.#pageBytes !== 0;
    if (offsetBytes === handle.appendsAtBytes) handle.appendsAtBytes = endBytes;
    else if (isPartial && !handle.node.hasPartialOverwrites && this.#stat.of(handle.fd) === 0) {
      if (endBytes < this.#stat.sizeBytes) handle.node.hasPartialOverwrites = true;
      else handle.appendsAtBytes = endBytes;
    }
    this.transferred(handle, flags, offsetBytes, lengthBytes);
  }

  /** A page is dropped one to two periods after its transfer. Call only between requests. */
  tick(nowMs: number): void {
    if (!this.#dropping.isAllowed()) return;
    if (this.#nextJob === undefined && nowMs - this.#periodStartMs >= this.#dropping.periodMs) {
      this.#periodStartMs = nowMs;
      this.#jobs = jobsOf(this.#previous);
      this.#nextJob = this.#jobs.next().value;
      this.#previous = this.#current;
      this.#current = new Map();
      this.#currentRuns = 0;
    }
    this.#startNext();
  }

  close(): void {
    this.#isClosed = true;
  }

  #startNext(): void {
    if (this.#isClosed || !this.#dropping.isAllowed()) return;
    while (!this.#isRunning && this.#nextJob !== undefined && this.#start(this.#nextJob)) {
      this.#nextJob = this.#jobs.next().value;
    }
  }

  /** False if the pool is busy. */
  #start({ nodeId, ranges }: Job): boolean {
    this.#nodes.trim();
    const node = this.#nodes.get(nodeId);
    if (node === undefined || node.hasPartialOverwrites || node.isUnlinked) return true;
    const path = this.#nodes.descriptor(node);
    const fd = path < 0 ? path : openat(AT_FDCWD, descriptorPath(path), O_RDONLY | O_CLOEXEC, 0);
    if (fd < 0) return true;
    this.#isRunning = this.#dropping.pool.dropPages(fd, ranges, () => {
      node.busyHandles -= 1;
      this.#isRunning = false;
      this.#startNext();
    });
    if (this.#isRunning) node.busyHandles += 1;
    else close(fd);
    return this.#isRunning;
  }
}

function* jobsOf(files: PagesByNode): Generator<Job, undefined> {
  for (const [nodeId, pages] of files) {
    let ranges: ByteRange[] = [];
    let bytes = 0;
    for (const range of piecesOf(pages.ranges())) {
      ranges.push(range);
      bytes += range.endBytes - range.startBytes;
      if (ranges.length < DROPPED_RANGES_MAX && bytes < JOB_BYTES) continue;
      yield { nodeId, ranges };
      ranges = [];
      bytes = 0;
    }
    if (ranges.length > 0) yield { nodeId, ranges };
  }
}

/** Cuts at multiples of `JOB_BYTES`, because the kernel keeps a large folio that a range only touches. */
function* piecesOf(ranges: Ranges): Generator<ByteRange> {
  for (const range of eachRange(ranges)) {
    for (let { startBytes } = range; startBytes < range.endBytes;) {
      const endBytes = Math.min(range.endBytes, startBytes - (startBytes % JOB_BYTES) + JOB_BYTES);
      yield { startBytes, endBytes };
      startBytes = endBytes;
    }
  }
}
