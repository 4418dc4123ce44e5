/**
 * Saves the old state of whatever is about to change in one replicated directory, for a backup's
 * snapshot or a resync's rollback log.
 *
 * A deleted file is not copied if that can be avoided: a rollback log hard-links it into the folder
 * `keptFd`, and a snapshot holds it open (*pins* it).
 */

import { bootMs } from "../../platform/linux/clock.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { mountIdOf } from "../../platform/proc/descriptors.ts";
import { addRollbackAsideSet } from "../change-log/rollback-state.ts";
import { checkCall, pathKey, withOpened } from "../tree/tree.ts";
import { type SavedSlice, SaveInterrupted, type TreeUndo } from "../undo-port.ts";
import {
  type InodeId,
  idOf,
  readAttributes,
  reopen,
  reopenToRead,
  statOf,
  withEntry,
} from "./inodes.ts";
import { CHUNK_BYTES, type UndoLog } from "./undo-log.ts";
import type { UndoSet } from "./undo-set.ts";

/** A snapshot copies a deleted file of up to this size, and holds a larger one open. */
const COPIED_FILE_BYTES_MAX = 64 * 1024;
/** A copy is stopped only after this many new chunks, so that every attempt makes progress. */
const UNINTERRUPTED_CHUNKS = 64;
/** A rollback log flushes a long copy in steps of this size, so that an interruption is quick. */
const COMMIT_BYTES = 64 * CHUNK_BYTES;
/** Copying this much delays other requests by a few milliseconds. */
const SLICE_BYTES = 4 * CHUNK_BYTES;
const SLICED_FILES_MAX = 1024;
const TOO_SLOW =
  "a large file was truncated, and saving its content would have delayed replication";

type OldInode = { readonly id: InodeId; readonly sizeBytes: number };

const stat = new Stat();

export class UndoWriter implements TreeUndo {
  readonly #set: UndoSet;
  readonly #log: UndoLog;
  readonly #mustStop: (elapsedMs: number) => boolean;
  /** The range of each file that `saveSlice` has already saved, and that can be skipped. */
  readonly #sliced = new Map<InodeId, { readonly start: number; readonly end: number }>();
  #isPreparing = false;
  /** The time that changes have waited for this writer. */
  busyMs = 0;
  firstSaveMs: number | null = null;

  /**
   * `mustStop` is polled during a long copy of old content. If it returns true, a snapshot fails
   * and the change proceeds, whereas a rollback log throws `SaveInterrupted` and stays valid.
   */
  constructor(set: UndoSet, log: UndoLog, mustStop: (elapsedMs: number) => boolean) {
    this.#set = set;
    this.#log = log;
    this.#mustStop = mustStop;
  }

  beforeAttributes(fd: number): void {
    if (fd >= 0) this.#save(0, () => this.#saveInode(fd));
  }

  beforeContent(fd: number, offsetBytes: number, lengthBytes: number, newBytes: number): void {
    if (fd < 0) return;
    this.#save(newBytes, () => {
      const old = this.#saveInode(fd);
      if (old !== null) this.#saveContent(fd, old, offsetBytes, lengthBytes, newBytes);
    });
  }

  beforeCreation(directoryFd: number, name: Uint8Array): void {
    if (directoryFd < 0) return;
    this.#save(0, () => {
      // A rollback deletes a new directory whole. Only what is moved into it needs a record.
      if (this.#saveInode(directoryFd) !== null) this.#saveName(directoryFd, name);
    });
  }

  beforeName(directoryFd: number, name: Uint8Array): void {
    if (directoryFd >= 0) this.#save(0, () => this.#saveName(directoryFd, name));
  }

  beforeRemoval(directoryFd: number, name: Uint8Array): void {
    if (directoryFd < 0) return;
    this.#save(0, () => {
      this.#saveName(directoryFd, name);
      withEntry(directoryFd, name, (fd) => this.#keepIfLastLink(fd));
    });
  }

  beforeSetAside(setFolder: string, directoryFd: number, name: Uint8Array): void {
    const { stateDirectory } = this.#set.shared;
    this.#save(0, () => {
      // Nothing can be moved to another mount: the entry is then copied and removed.
      if (stateDirectory === null || mountIdOf(directoryFd) !== mountIdOf(this.#log.files.rootFd))
        return;
      addRollbackAsideSet(stateDirectory, setFolder);
      this.#saveName(directoryFd, name);
    });
  }

  created(directoryFd: number, name: Uint8Array): void {
    this.#set.attempt(() => {
      const id = withEntry(directoryFd, name, idOf);
      if (id !== null && this.#log.attributes(id) === undefined) this.#log.markNew(id);
    });
  }

  makeRoom(bytes: number): void {
    this.#set.attempt(() => this.#set.requireRoom(this.#log, bytes));
  }

  prepare(announce: () => void): void {
    this.#isPreparing = true;
    this.#set.attempt(announce);
    this.#isPreparing = false;
  }

  holdsLastLink(fd: number): boolean {
    const { keptFd } = this.#log.files;
    try {
      return keptFd !== null && stat.at(keptFd, cString(idOf(fd))) === 0;
    } catch {
      return false;
    }
  }

  saveSlice(fd: number, startBytes: number, endBytes: number): SavedSlice | null {
    let slice: SavedSlice | null = null;
    if (fd < 0) return null;
    this.#save(0, () => {
      const old = this.#saveInode(fd);
      if (old === null) return;
      const start = this.#skipSliced(old.id, startBytes);
      const end = start - (start % CHUNK_BYTES) + SLICE_BYTES;
      if (end >= Math.min(endBytes, old.sizeBytes)) return;
      this.#saveContent(fd, old, start, end - start, 0);
      withOpened(reopenToRead(fd), (readable) =>
        file.fadvise(readable, end, SLICE_BYTES, file.FADV_WILLNEED),
      );
      const before = this.#sliced.get(old.id);
      if (this.#sliced.size >= SLICED_FILES_MAX) this.#sliced.clear();
      this.#sliced.set(old.id, { start: before?.end === start ? before.start : start, end });
      slice = { endBytes: end, blocksFd: this.#log.files.blocksFd };
    });
    return slice;
  }

  prefersRemoval(fd: number): boolean {
    let oldBytes = 0;
    if (this.#set.isDurable || !this.#set.canPin) return false;
    this.#save(0, () => {
      oldBytes = this.#saveInode(fd)?.sizeBytes ?? 0;
    });
    return oldBytes > SLICE_BYTES;
  }

  #skipSliced(id: InodeId, offsetBytes: number): number {
    const sliced = this.#sliced.get(id);
    return sliced === undefined || offsetBytes < sliced.start
      ? offsetBytes
      : Math.max(offsetBytes, sliced.end);
  }

  #save(newBytes: number, save: () => void): void {
    const startedMs = bootMs();
    this.firstSaveMs ??= startedMs;
    this.#set.attempt(() => {
      this.#set.requireRoom(this.#log, newBytes);
      save();
      if (this.#set.isDurable && !this.#isPreparing) this.#log.commit();
    });
    this.busyMs += bootMs() - startedMs;
  }

  /** Saves the inode's attributes once. Null if the inode did not exist when the undo log began. */
  #saveInode(fd: number): OldInode | null {
    const id = idOf(fd);
    let attributes = this.#log.attributes(id);
    if (attributes === undefined) {
      attributes = readAttributes(fd);
      // It was already unlinked when the log began, or its removal would have saved it.
      if (statOf(attributes).linkCount === 0) attributes = null;
      if (attributes === null) this.#log.markNew(id);
      else this.#log.saveAttributes(id, attributes);
    }
    if (attributes === null) return null;
    const { type, sizeBytes } = statOf(attributes);
    return { id, sizeBytes: type === file.S_IFREG ? sizeBytes : 0 };
  }

  #saveName(directoryFd: number, nameBytes: Uint8Array): void {
    const directory = idOf(directoryFd);
    const name = pathKey(nameBytes);
    if (this.#log.child(directory, name) !== undefined) return;
    const isOldDirectory = this.#saveInode(directoryFd) !== null;
    const child = withEntry(directoryFd, nameBytes, (fd) => this.#saveInode(fd))?.id ?? null;
    if (child !== null && !this.#log.opensHandles && !this.#set.isDurable) {
      withEntry(directoryFd, nameBytes, (fd) => this.#pin(child, fd));
    }
    this.#log.saveName({ directory, name, child: isOldDirectory ? child : null });
  }

  #saveContent(
    fd: number,
    old: OldInode,
    offsetBytes: number,
    lengthBytes: number,
    newBytes: number,
  ): void {
    const endBytes = Math.min(offsetBytes + lengthBytes, old.sizeBytes);
    const firstBytes = this.#skipSliced(old.id, offsetBytes);
    if (firstBytes >= endBytes) return;
    const startedMs = bootMs();
    const chunksBefore = this.#log.savedChunks;
    let unflushedBytes = 0;
    withOpened(checkCall(reopenToRead(fd), "open"), (readable) => {
      for (let start = firstBytes; start < endBytes;) {
        if (this.#log.savedChunks - chunksBefore > UNINTERRUPTED_CHUNKS) {
          // The change itself saves the rest, because only a change can be interrupted.
          if (this.#isPreparing) return;
          if (this.#mustStop(bootMs() - startedMs)) this.#stopCopy();
        }
        const end = Math.min(endBytes, start - (start % CHUNK_BYTES) + CHUNK_BYTES);
        const copiedBytes = this.#log.savePages(old.id, readable, { start, end });
        if (copiedBytes > 0) this.#set.requireRoom(this.#log, newBytes);
        unflushedBytes += copiedBytes;
        if (this.#set.isDurable && unflushedBytes >= COMMIT_BYTES) {
          this.#log.commit();
          unflushedBytes = 0;
        }
        start = end;
      }
    });
  }

  #stopCopy(): never {
    if (!this.#set.isDurable) throw new Error(TOO_SLOW);
    this.#log.commit();
    throw new SaveInterrupted();
  }

  #pin(id: InodeId, fd: number): void {
    if (this.#log.pin(id) !== undefined) return;
    if (!this.#set.canPin) throw new Error("too many files on overlayfs were renamed or deleted");
    const pinned = checkCall(reopen(fd, file.O_PATH), "open");
    this.#set.pin(pinned);
    this.#log.savePin(id, pinned);
  }

  #keepIfLastLink(fd: number): void {
    const old = this.#saveInode(fd);
    checkCall(stat.of(fd), "statx");
    if (old === null) return;
    if (stat.type === file.S_IFDIR) this.#log.markRemoved(old.id);
    if (stat.type === file.S_IFDIR || stat.linkCount > 1 || this.#isPreparing) return;
    const { keptFd } = this.#log.files;
    if (keptFd !== null) {
      // The file system's journal commits this link no later than the removal.
      const linked = file.linkat(fd, file.EMPTY_PATH, keptFd, cString(old.id), file.AT_EMPTY_PATH);
      if (linked !== -ERRNO.EEXIST) checkCall(linked, "link");
    } else if (old.sizeBytes > COPIED_FILE_BYTES_MAX && this.#set.canPin) {
      this.#pin(old.id, fd);
    } else if (this.#log.pin(old.id) === undefined) {
      this.#saveContent(fd, old, 0, old.sizeBytes, 0);
    }
  }
}
