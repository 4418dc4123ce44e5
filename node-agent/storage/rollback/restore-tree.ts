/**
 * Returns one replicated directory to the state in its undo log. Each step compares the directory
 * with the log, so the whole can be repeated after an interruption at any point.
 *
 * `keptFd` is the log's holding folder. It has a hard link to each deleted file, named by inode id,
 * and misplaced entries are moved there during the rollback.
 */

import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { assert } from "#model/shared/assert.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { cString, withNul } from "../../platform/linux/library.ts";
import { Stat, timespecs } from "../../platform/linux/stat.ts";
import { writeSparsely } from "../tree/content.ts";
import { applyMeta } from "../tree/metadata.ts";
import { bytesOf, checkCall, NO_PATH, OPEN_ENTRY, Tree, withOpened } from "../tree/tree.ts";
import { forEachBelow } from "../tree/visit.ts";
import { withDirectory } from "../tree/with-directory.ts";
import {
  type Attributes,
  type InodeId,
  idOf,
  openInode,
  statOf,
  withEntry,
} from "../undo/inodes.ts";
import { CHUNK_BYTES, type SavedName, type UndoLog } from "../undo/undo-log.ts";
import { FoundInodes } from "./found-inodes.ts";

/** A file's saved blocks are freed as soon as it is restored, if that is worth three flushes. */
const FREED_BYTES_MIN = CHUNK_BYTES;

const stat = new Stat();
const buffer = new Uint8Array(CHUNK_BYTES);

export class TreeRestorer {
  readonly #log: UndoLog;
  readonly #keptFd: number;
  readonly #step: () => void;
  readonly #found: FoundInodes | null;

  /** `step` is called between any two changes, and may throw to interrupt. */
  constructor(log: UndoLog, step: () => void) {
    assert(log.files.keptFd !== null, "only a fallback can be restored");
    this.#log = log;
    this.#keptFd = log.files.keptFd;
    this.#step = step;
    this.#found = log.opensHandles ? null : new FoundInodes(log);
  }

  close(): void {
    this.#found?.close();
  }

  /** Throws if an entry of the old state is gone. Changes nothing. Call it before `restore`. */
  check(asideSets: readonly string[]): void {
    this.#found?.search(this.#log.files.rootFd);
    this.#found?.search(this.#keptFd);
    for (const set of asideSets.filter(existsSync))
      withDirectory(set, (fd) => this.#found?.search(fd));
    for (const { name, child } of this.#log.allNames()) {
      if (child === null || this.#log.wasRemoved(child)) continue;
      if (this.#withInode(child, idOf) === null)
        throw new Error(`the saved entry "${bytesOf(name)}" is missing`);
    }
  }

  restore(): void {
    const log = this.#log;
    // Detach all misplaced entries first, so that no directory is ever moved into itself.
    this.#each(log.allNames(), (saved) => this.#detach(saved));
    this.#each(log.allNames(), (saved) => this.#recreateDirectory(saved));
    log.commit();
    this.#each(log.allNames(), (saved) => this.#attach(saved));
    // This frees the space of new data before the old data needs it.
    this.#each(log.allInodes(), ([id, old]) =>
      this.#resize(id, old === null ? 0 : statOf(old).sizeBytes),
    );
    this.#each(log.allInodes(), ([id, old]) => {
      if (old === null) return;
      this.#restoreContent(id, old);
      this.#withInode(id, (fd) => restoreAttributes(fd, old));
    });
    checkCall(file.syncfs(log.files.rootFd), "syncfs");
  }

  #each<T>(items: Iterable<T>, change: (item: T) => void): void {
    for (const item of items) {
      this.#step();
      change(item);
    }
  }

  #withInode<T>(id: InodeId, use: (fd: number) => T, flags = file.O_PATH): T | null {
    const current = this.#log.current(id);
    return withOpened(
      this.#found?.open(current, flags) ?? openInode(this.#log.files.rootFd, current, flags),
      use,
    );
  }

  #currentInode({ directory, name }: SavedName): InodeId | null {
    return this.#withInode(directory, (fd) => withEntry(fd, bytesOf(name), idOf));
  }

  #isInHoldingFolder(id: InodeId): boolean {
    return withEntry(this.#keptFd, bytesOf(id), idOf) !== null;
  }

  #isDirectory(id: InodeId): boolean {
    const old = this.#log.attributes(id);
    return old != null && statOf(old).type === file.S_IFDIR;
  }

  #detach(saved: SavedName): void {
    const present = this.#currentInode(saved);
    if (present === null || (saved.child !== null && present === this.#log.current(saved.child)))
      return;
    const name = withNul(bytesOf(saved.name));
    this.#withInode(saved.directory, (fd) => {
      if (this.#isInHoldingFolder(present)) checkCall(file.unlinkat(fd, name, 0), "unlink");
      else checkCall(file.renameat2(fd, name, this.#keptFd, cString(present), 0), "rename");
    });
  }

  #recreateDirectory(saved: SavedName): void {
    const { child } = saved;
    if (child === null || !this.#isDirectory(child)) return;
    if (this.#currentInode(saved) !== null || this.#isInHoldingFolder(this.#log.current(child)))
      return;
    const name = randomUUID();
    checkCall(file.mkdirat(this.#keptFd, cString(name), 0o700), "mkdir");
    const id = withEntry(this.#keptFd, bytesOf(name), idOf) ?? "";
    checkCall(file.renameat2(this.#keptFd, cString(name), this.#keptFd, cString(id), 0), "rename");
    withEntry(this.#keptFd, bytesOf(id), (fd) => this.#found?.add(fd));
    this.#log.saveReplacement(child, id);
  }

  #attach(saved: SavedName): void {
    const { child } = saved;
    if (child === null || this.#currentInode(saved) !== null) return;
    const name = withNul(bytesOf(saved.name));
    this.#withInode(saved.directory, (directoryFd) => {
      // A power cut may have lost the record that this directory is new, and it may be deleted by
      // now.
      if (stat.of(directoryFd) === 0 && stat.linkCount === 0) return;
      if (this.#isDirectory(child)) this.#renewCtimes(child);
      const result = this.#isDirectory(child)
        ? file.renameat2(this.#keptFd, cString(this.#log.current(child)), directoryFd, name, 0)
        : this.#withInode(child, (fd) =>
            file.linkat(fd, file.EMPTY_PATH, directoryFd, name, file.AT_EMPTY_PATH),
          );
      checkCall(result ?? -ERRNO.ENOENT, `restore "${bytesOf(saved.name)}"`);
    });
  }

  /**
   * Updates the ctimes below a directory that the resync had moved out of the tree. The last scan
   * for changes made while unmounted did not see those files. With their old ctimes, the next scan
   * would take them for an operator's changes, and discard the undo logs.
   */
  #renewCtimes(directory: InodeId): void {
    const kept = new Tree(0, { rootFd: this.#keptFd, exclusions: [] });
    forEachBelow(kept, bytesOf(this.#log.current(directory)), (path, { atime }) => {
      this.#step();
      kept.with(path, OPEN_ENTRY, (fd) =>
        file.utimensat(file.AT_FDCWD, file.descriptorPath(fd), timespecs(atime, null), 0),
      );
    });
  }

  #resize(id: InodeId, sizeBytes: number): void {
    this.#withInode(id, (fd) => {
      checkCall(stat.of(fd), "statx");
      if (stat.type !== file.S_IFREG || stat.sizeBytes === sizeBytes) return;
      checkCall(file.truncate(file.descriptorPath(fd), sizeBytes), "truncate");
    });
  }

  #restoreContent(id: InodeId, old: Attributes): void {
    const log = this.#log;
    const { type, sizeBytes } = statOf(old);
    if (type !== file.S_IFREG || log.savedRanges(id, 0, sizeBytes).next().done) return;
    const restore = (fd: number): void => {
      let writtenBytes = 0;
      this.#each(log.savedRanges(id, 0, sizeBytes), ({ start, end, savedAt }) => {
        const bytes = buffer.subarray(0, end - start);
        log.readSaved(savedAt, bytes);
        writeSparsely(fd, bytes, start, sizeBytes);
        writtenBytes += bytes.length;
      });
      if (writtenBytes < FREED_BYTES_MIN) return;
      checkCall(file.fsync(fd), "fsync");
      log.dropPages(id, sizeBytes);
    };
    this.#withInode(id, restore, file.O_RDWR);
  }
}

function restoreAttributes(fd: number, old: Attributes): void {
  const { mode, uid, gid, sizeBytes, mtime, rdev } = statOf(old);
  const xattrs = old.xattrs.map(([name, value]) => ({
    name: bytesOf(name),
    value: Buffer.from(value, "base64"),
  }));
  checkCall(stat.of(fd), "statx");
  applyMeta(fd, stat, { mode, uid, gid, sizeBytes, mtime, rdev, xattrs }, NO_PATH, () => {});
}
