/** Stages what a file lacks to be the restored one: its differing pages, or all of it. */

import { closeSync, fstatSync, rmSync } from "node:fs";
import { NO_SPACE } from "#model/backup/restore-space.ts";
import { assert } from "#model/shared/assert.ts";
import { bytesText } from "#model/shared/quantity-text.ts";
import { kernelUnixMs } from "../../platform/linux/clock.ts";
import { RESERVE_TEXT, spareBytes } from "../../platform/linux/disk-space.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import type { Stat } from "../../platform/linux/stat.ts";
import { differingRuns } from "../tree/compare.ts";
import { hasData, PAGE_BYTES, readAt, writeAt } from "../tree/content.ts";
import { isSameMeta, naming, readEntry, stampOf } from "../tree/entries.ts";
import { statusOf } from "../tree/file-attributes.ts";
import { CREATE, checkCall, FileFailure, NO_PATH, withOpened } from "../tree/tree.ts";
import { type InodeId, idOf, reopenToRead, statOf } from "../undo/inodes.ts";
import { CHUNK_BYTES } from "../undo/undo-log.ts";
import { WATCH_FILES } from "../undo-port.ts";
import type { DeltaFolder } from "./delta-folder.ts";
import {
  copyContent,
  isZero,
  PagePatch,
  type PatchRange,
  readContent,
  sizeFile,
  type WatchedFile,
  writePart,
} from "./delta-pages.ts";
import { type FileReader, overlay } from "./delta-source.ts";
import { assemble, type ContentRequest } from "./replayed-content.ts";
import { RestoreError } from "./restore-error.ts";
import type { Entry, FileEntry } from "./tree-list.ts";

/** The old pages of this much are saved with one flush, before the staged ones are freed. */
export const BATCH_BYTES: number = 16 * CHUNK_BYTES;
const [EBADMSG, EUCLEAN] = [74, 117];
/** After this long, every further change of a file gives it another ctime. */
const SETTLED_MS = 1_000;
/** How a disk or a file system reports a damaged file. */
const DAMAGE: readonly number[] = [ERRNO.EIO, EBADMSG, EUCLEAN];
const [wanted, present] = [Buffer.alloc(CHUNK_BYTES), Buffer.alloc(CHUNK_BYTES)];

/** An existing file that becomes the restored one. */
export type Reuse = {
  readonly inode: InodeId;
  /** Its path at the comparison, if that differs from the entry's. */
  readonly from?: string | undefined;
  readonly stamp: string;
  /** An equal stamp proves that the file is as it was compared. */
  readonly isSettled: boolean;
  /** The file needed no change at all. */
  readonly isEqual: boolean;
  readonly ranges: readonly PatchRange[];
  /** The path in the working folder that holds the ranges, instead of `patch`. */
  readonly pages?: string | undefined;
  /** An interrupted restore has changed the file, so its ranges are void. */
  readonly isVoid?: boolean | undefined;
  /** An interrupted restore may have used up the ranges, if it had to rebuild the file. */
  readonly isRetried?: boolean | undefined;
};
export type Staging = { readonly reuse?: Reuse | undefined; readonly staged?: string };
/** Unless it was only counted, a regular file's first name has `reuse`, or `staged`: a path in the working folder. */
export type Planned = Entry &
  Staging & { /** The space that a sparse file needs. */ readonly dataBytes?: number | undefined };

/** The files that wait for one reading of the archive. */
type Pass = {
  readonly requests: ContentRequest[];
  /** The final `Reuse` of each compared file, by its `pages`. */
  readonly results: Map<string | undefined, () => Reuse>;
  readonly handles: DisposableStack;
};

/** The latest time that a ctime can stand for, also on a file system with whole seconds. */
export const changedMs = ({ ctime }: Stat): number =>
  ctime.seconds * 1000 + (ctime.nanoseconds === 0 ? 1000 : ctime.nanoseconds / 1e6);

export class FileStager {
  stagedBytes = 0;
  /** What the undo log needs beyond the space that the applied patches free. */
  undoBytes = 0;
  /** The unused part of the last page of each whole file. */
  slackBytes = 0;
  /** While counting: the space that each restored sparse file needs. */
  readonly dataBytes = new Map<string, number>();
  readonly #isCounting: boolean;
  /** The live files that cannot be read, and so are replaced whole. */
  readonly #damaged = new Set<InodeId | undefined>();
  readonly #folder: DeltaFolder;
  readonly #prefix: string;
  readonly isPrivate: boolean;
  #patchBytes: number;
  #countedBytes = 0;
  #count = 0;
  #wasWatchLost = false;
  #pass: Pass | null = null;

  /** `prefix` makes the names of the staged files unique. */
  constructor(folder: DeltaFolder, prefix: string) {
    const { source } = folder.directory;
    this.#folder = folder;
    this.#prefix = prefix;
    this.#isCounting = folder.directory.mode === "count";
    this.isPrivate = source.kind === "directory" && source.isPrivate === true;
    this.#patchBytes = fstatSync(folder.patchFd).size;
  }

  /** Creates a file in `files/`, and returns its path in the working folder. */
  create(fill: (fd: number) => void): string {
    const name = this.newName();
    withOpened(this.#open(name), fill);
    return `files/${name}`;
  }

  /** A replayed file gets `whole` or `patch` only within `stage`. Returns the results by path. */
  async inOnePass<E extends FileEntry, T extends Staging>(
    entries: readonly E[],
    stage: (entry: E) => T,
  ): Promise<Map<string, T>> {
    using handles = new DisposableStack();
    const pass: Pass = { requests: [], results: new Map(), handles };
    this.#pass = pass;
    const staged = entries.map((one) => [one.path, naming(one.path, () => stage(one))] as const);
    this.#pass = null;
    await assemble(this.#folder.source, pass.requests);
    const results = new Map(
      staged.map(([path, one]) => {
        const result = pass.results.get(one.reuse?.pages)?.();
        return [path, result ? { ...one, reuse: { ...one.reuse, ...result } } : one];
      }),
    );
    const failed = entries.filter(({ path }) => this.#damaged.has(results.get(path)?.reuse?.inode));
    if (failed.length === 0) return results;
    return new Map([...results, ...(await this.inOnePass(failed, stage))]);
  }

  newName(): string {
    this.#count += 1;
    return `${this.#prefix}${this.#count}`;
  }

  whole(entry: FileEntry): Planned {
    const { sizeBytes } = entry.meta;
    if (this.isPrivate) {
      this.stagedBytes += sizeBytes;
      this.#folder.onStep(sizeBytes);
      return { ...entry, staged: entry.content.path };
    }
    if (this.#isCounting) return this.#countWhole(entry);
    const beforeWrite = (bytes: number): void => {
      this.requireRoom(bytes);
      this.stagedBytes += bytes;
      this.#folder.onStep(bytes);
    };
    if (entry.content.spans !== undefined)
      return { ...entry, staged: this.#wholeInPass(entry, beforeWrite) };
    using reader = this.#folder.source.open(entry.content);
    return { ...entry, staged: this.create((fd) => copyContent(entry, reader, fd, beforeWrite)) };
  }

  /** Null if replacing the file is cheaper. `pathFd` is a regular file. */
  patch(entry: FileEntry, pathFd: number): Reuse | null {
    const inode = idOf(pathFd);
    if (this.#damaged.has(inode)) return null;
    const status = statusOf(pathFd);
    const [stamp, allocatedBytes] = [stampOf(status), status.blocks * 512];
    const isOld = changedMs(status) < kernelUnixMs() - SETTLED_MS;
    const live = readEntry(pathFd, entry.path);
    if (live.linkCount > this.#folder.linksMax(entry)) return null;
    const { sizeBytes } = entry.meta;
    const liveBytes = this.#watchedSize(inode) ?? live.meta.sizeBytes;
    if (liveBytes > 2 * sizeBytes || sizeBytes > 2 * liveBytes) return null;
    const watched = (fd: number): WatchedFile => ({
      fd,
      sizeBytes: liveBytes,
      isHole: (offsetBytes, lengthBytes) =>
        offsetBytes + lengthBytes <= liveBytes &&
        !hasData(fd, offsetBytes, lengthBytes) &&
        this.#watchedSize(inode) === undefined,
      read: (offsetBytes, into) => {
        try {
          if (!this.#damaged.has(inode)) into.fill(0, readAt(fd, into, offsetBytes, NO_PATH));
        } catch (error) {
          if (!(error instanceof FileFailure && DAMAGE.includes(error.errno))) throw error;
          this.#damaged.add(inode);
        }
        this.#withWatch((watch) => overlay(watch, inode, offsetBytes, into));
      },
    });
    const isMetaEqual = entry.linkCount === 1 && isSameMeta(live.meta, entry.meta);
    const reuseWith = (ranges: readonly PatchRange[]): Reuse => {
      this.undoBytes += Math.max(0, liveBytes - sizeBytes);
      if (this.#isCounting && entry.isSparse) {
        const bytes = ranges.reduce((sum, [, length, at]) => sum + (at < 0 ? 0 : length), 0);
        this.dataBytes.set(entry.path, Math.min(sizeBytes, allocatedBytes + bytes));
      }
      const isSettled = isOld && this.#watchedSize(inode) === undefined && !this.#wasWatchLost;
      return { inode, stamp, isSettled, isEqual: ranges.length === 0 && isMetaEqual, ranges };
    };
    if (entry.content.spans !== undefined) {
      const fd = checkCall(reopenToRead(pathFd), "open");
      const pages = this.#patchInPass(entry, watched(fd), reuseWith);
      return { inode, stamp, isSettled: false, isEqual: false, ranges: [], pages };
    }
    using reader = this.#folder.source.open(entry.content);
    const before = this.#patchBytes;
    const ranges = withOpened(reopenToRead(pathFd), (fd) =>
      this.#compare(entry, reader, watched(fd), inode),
    );
    if (ranges === null) {
      if (!this.#isCounting) checkCall(file.ftruncate(this.#folder.patchFd, before), "ftruncate");
      this.#patchBytes = before;
      return null;
    }
    this.#countPatch(this.#patchBytes - before);
    return reuseWith(ranges);
  }

  requireRoom(bytes: number): void {
    if (this.#folder.directory.mode !== undefined) return;
    const missingBytes = bytes - spareBytes(this.#folder.patchFd);
    if (missingBytes <= 0) return;
    throw new RestoreError(
      "noSpace",
      `${NO_SPACE} for ${this.#folder.directory.path}: the restore keeps both versions of what differs, and a reserve (${RESERVE_TEXT}). At least ${bytesText(missingBytes)} are missing`,
    );
  }

  /** Reads the content, which checks it. */
  #countWhole(entry: FileEntry): Planned {
    const { path, meta, content } = entry;
    this.slackBytes += (PAGE_BYTES - (meta.sizeBytes % PAGE_BYTES)) % PAGE_BYTES;
    if (entry.isSparse) this.dataBytes.set(path, 0);
    const accept = (_offsetBytes: number, bytes: Uint8Array, isSparse: boolean): void => {
      this.#folder.onStep(bytes.length);
      let length = 0;
      for (let at = 0; at < bytes.length; at += PAGE_BYTES) {
        const page = bytes.subarray(at, at + PAGE_BYTES);
        if (!isSparse || !isZero(page)) length += page.length;
      }
      this.stagedBytes += length;
      if (entry.isSparse) this.dataBytes.set(path, (this.dataBytes.get(path) ?? 0) + length);
    };
    if (content.spans !== undefined) this.#currentPass().requests.push({ entry, accept });
    else {
      using reader = this.#folder.source.open(content);
      readContent(entry, reader, accept);
    }
    return entry;
  }

  #open(name: string): number {
    return checkCall(file.openat(this.#folder.filesFd, cString(name), CREATE, 0o600), "create");
  }

  /** The undo log is one batch ahead of the patches that are freed. */
  #countPatch(bytes: number): void {
    this.undoBytes += Math.min(bytes, Math.max(0, BATCH_BYTES - this.#countedBytes));
    this.#countedBytes += bytes;
    this.stagedBytes += bytes;
  }

  #currentPass(): Pass {
    assert(this.#pass !== null, "a replayed file is staged in a pass");
    return this.#pass;
  }

  /** Returns the path in the working folder. */
  #wholeInPass(entry: FileEntry, beforeWrite: (bytes: number) => void): string {
    const { requests, handles } = this.#currentPass();
    const name = this.newName();
    const fd = handles.adopt(this.#open(name), closeSync);
    if (!entry.isSparse) this.requireRoom(entry.meta.sizeBytes);
    sizeFile(entry, fd);
    requests.push({
      entry,
      accept: (offsetBytes, bytes, isSparse) => {
        if (isSparse && isZero(bytes)) return this.#folder.onStep(bytes.length);
        beforeWrite(bytes.length);
        writePart(fd, offsetBytes, bytes, isSparse);
      },
    });
    return `files/${name}`;
  }

  /** Keeps `live` open, because the application may delete it. Returns the file's `pages`. */
  #patchInPass(
    entry: FileEntry,
    live: WatchedFile,
    reuseWith: (ranges: readonly PatchRange[]) => Reuse,
  ): string {
    const { requests, results, handles } = this.#currentPass();
    const [name, { sizeBytes }] = [this.newName(), entry.meta];
    handles.adopt(live.fd, closeSync);
    const patch = new PagePatch(live, sizeBytes, {
      open: () => {
        if (this.#isCounting) return null;
        const fd = handles.adopt(this.#open(name), closeSync);
        checkCall(file.ftruncate(fd, sizeBytes), "ftruncate");
        return fd;
      },
      beforeWrite: (bytes) => {
        this.requireRoom(bytes);
        this.#countPatch(bytes);
      },
      onZeroed: (bytes) => {
        this.undoBytes += bytes;
      },
    });
    requests.push({
      entry,
      accept: (offsetBytes, bytes, isSparse) => {
        this.#folder.onStep(bytes.length);
        patch.add(offsetBytes, bytes, isSparse);
      },
    });
    results.set(`files/${name}`, () => reuseWith(patch.ranges()));
    return `files/${name}`;
  }

  /** The application can make the data process give the log up at any moment. */
  #withWatch<T>(use: (watch: NonNullable<DeltaFolder["watch"]>) => T): T | undefined {
    const { watch } = this.#folder;
    if (watch === null) return undefined;
    try {
      watch.follow();
      return use(watch);
    } catch {
      rmSync(this.#folder.file(WATCH_FILES.journal), { force: true });
      this.#folder.watch = null;
      this.#wasWatchLost = true;
      return undefined;
    }
  }

  /** The file's size when the watch began, if it has changed since. */
  #watchedSize(inode: InodeId): number | undefined {
    const old = this.#withWatch((watch) => watch.attributes(inode));
    return old ? statOf(old).sizeBytes : undefined;
  }

  /** Compares with the content from when the watch began, which the watch can supply again later. */
  #compare(
    { meta: { sizeBytes } }: FileEntry,
    reader: FileReader,
    { fd, sizeBytes: liveBytes, isHole, read }: WatchedFile,
    inode: InodeId,
  ): PatchRange[] | null {
    const ranges: PatchRange[] = [];
    const limit = this.#patchBytes + sizeBytes / 2;
    for (let offset = 0; offset < sizeBytes; offset += CHUNK_BYTES) {
      const length = Math.min(CHUNK_BYTES, sizeBytes - offset);
      this.#folder.onStep(length);
      if (isHole(offset, length) && reader.isHole(offset, length)) continue;
      const [want, have] = [wanted.subarray(0, length), present.subarray(0, length)];
      reader.read(offset, want);
      read(offset, have);
      if (this.#damaged.has(inode)) return null;
      for (const [start, end] of differingRuns(want, have, liveBytes - offset)) {
        const run = want.subarray(start, end);
        if (isZero(run)) {
          ranges.push([offset + start, run.length, -1]);
          this.undoBytes += hasData(fd, offset + start, run.length) ? run.length : 0;
          continue;
        }
        if (this.#patchBytes + run.length > limit) return null;
        if (this.isPrivate && spareBytes(fd) < this.undoBytes + 2 * BATCH_BYTES) return null;
        this.requireRoom(run.length);
        if (!this.#isCounting) writeAt(this.#folder.patchFd, run, this.#patchBytes, NO_PATH);
        ranges.push([offset + start, run.length, this.#patchBytes]);
        this.#patchBytes += Math.ceil(run.length / PAGE_BYTES) * PAGE_BYTES;
      }
    }
    return ranges;
  }
}
