/**
 * The secondary's open files: which real file each `FileId` means. An id is introduced once, by
 * the operation that made or bound the file, and then stands for that inode whatever happens to
 * its names; no path is ever looked up again.
 *
 * Each entry holds an O_PATH descriptor, or a real one once data is written. Both are bounded: of
 * too many real ones the oldest is given back, of too many O_PATH ones the oldest are parked
 * (parked-files.ts). Entries live until the primary's kernel forgets the id.
 */

import { assert } from "#model/shared/assert.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import {
  AT_FDCWD,
  chmod,
  close,
  descriptorPath,
  O_CLOEXEC,
  O_DIRECTORY,
  O_PATH,
  O_RDONLY,
  O_RDWR,
  openat,
  S_IFDIR,
  S_IFREG,
} from "../../platform/linux/file.ts";
import { Stat } from "../../platform/linux/stat.ts";
import type { FileId } from "../operation.ts";
import type { HeldSpace } from "../space/held-space.ts";
import { ParkedFiles } from "./parked-files.ts";

const OPEN_FILES_MAX = 1024;
/** As many as the primary keeps of files that nobody has open. */
const PATHS_MAX = 8192;
/** Parked per round once there are too many. */
const PARKED_PER_ROUND = 64;
const PATH_FLAGS = O_PATH | O_CLOEXEC;
const OWNER_MAY_WRITE = 0o600;

type Entry = {
  /** Device and inode number. */
  readonly inode: string;
  /** O_PATH, or -1 while `open` stands in for it. */
  path: number;
  /** Opened for reading and writing (a directory: for reading), or -1. */
  open: number;
  /** Calls in helper threads that use `open`: it may not be closed meanwhile. */
  users: number;
  isForgotten: boolean;
  /** Null: born without a name, it belongs to none until it is linked into one. */
  tree: number | null;
};

const stat = new Stat();
const inodeOf = (fd: number): string => (stat.of(fd) < 0 ? "" : `${stat.device}/${stat.inodeKey}`);

export class FileTable {
  readonly #roots: readonly number[];
  readonly #entries = new Map<FileId, Entry>();
  /** Ids with a real descriptor, oldest first. */
  readonly #opened = new Set<FileId>();
  /** Ids with an O_PATH descriptor, oldest first. */
  readonly #paths = new Set<FileId>();
  readonly #parked: ParkedFiles;
  readonly #pathsMax: number;
  readonly #space: HeldSpace;
  /** Entries by inode: a backfill gives a file a second id. */
  readonly #entryCounts = new Map<string, number>();
  /** True for a deleted file whose link count hides that: its handle will go stale. */
  mustStayOpen: (tree: number, fd: number) => boolean = () => false;

  /** `roots` are readable descriptors of the trees' directories; they stay the caller's. */
  constructor(roots: readonly number[], space: HeldSpace, pathsMax = PATHS_MAX) {
    this.#space = space;
    this.#roots = roots;
    this.#parked = new ParkedFiles(roots);
    this.#pathsMax = pathsMax;
  }

  /** O_PATH descriptors held. */
  get pathCount(): number {
    return this.#paths.size;
  }

  /** Real descriptors of files, without the O_PATH ones. */
  get openCount(): number {
    return this.#opened.size;
  }

  /** Any descriptor of `id`, good for names beneath it and for attributes; or -ESTALE. */
  descriptor(id: FileId): number {
    const root = this.#roots[id - 1];
    if (root !== undefined) return root;
    const entry = this.#entry(id);
    if (typeof entry === "number") return entry;
    return entry.open >= 0 ? entry.open : entry.path;
  }

  has(id: FileId): boolean {
    return this.#roots[id - 1] !== undefined || this.#entries.has(id) || this.#parked.has(id);
  }

  /** The tree that `id` lies in, from 0; null when it is not known, or has never had a name. */
  treeOf(id: FileId): number | null {
    if (this.#roots[id - 1] !== undefined) return id - 1;
    return this.#entries.get(id)?.tree ?? this.#parked.treeOf(id);
  }

  /** `id`, which was just used, has a name in the directory `parent`. */
  place(id: FileId, parent: FileId): void {
    const entry = this.#entries.get(id);
    if (entry !== undefined) entry.tree = this.treeOf(parent) ?? entry.tree;
  }

  /** Closes what is too much. Between two operations only: descriptors given out end here. */
  trim(): void {
    if (this.#paths.size <= this.#pathsMax) return;
    let rounds = PARKED_PER_ROUND;
    for (const id of this.#paths) {
      if (rounds === 0) return;
      rounds -= 1;
      this.#paths.delete(id);
      const entry = this.#entries.get(id);
      if (entry === undefined || entry.path < 0) continue;
      const { users, open, tree, path } = entry;
      const isIdle = users === 0 && open < 0 && tree !== null && !this.mustStayOpen(tree, path);
      if (isIdle && this.#parked.park(id, tree, path)) this.#delete(id, entry);
      else this.#paths.add(id);
    }
  }

  /** Before `name` is taken from `directory`: what had no other name must live on by a descriptor. */
  keepFrom(directory: number, name: Uint8Array): number {
    const id = this.#parked.losing(directory, name);
    return id === 0 ? 0 : Math.min(0, this.descriptor(id));
  }

  /** Takes over an O_PATH descriptor. */
  addPath(id: FileId, path: number): void {
    assert(!this.has(id), "an id is introduced once");
    this.#add(id, path, -1, null);
    this.#paths.add(id);
  }

  /** Takes over a descriptor opened for reading and writing. */
  addOpen(id: FileId, open: number): void {
    assert(!this.has(id), "an id is introduced once");
    this.#add(id, -1, open, null);
    this.#noteOpened(id);
  }

  /** A real descriptor of a regular file (to write) or a directory (to sync); or -errno. */
  opened(id: FileId): number {
    const root = this.#roots[id - 1];
    if (root !== undefined) return root;
    const entry = this.#entry(id);
    if (typeof entry === "number") return entry;
    if (entry.open >= 0) return entry.open;
    const open = openReal(entry.path);
    if (open < 0) return open;
    entry.open = open;
    this.#noteOpened(id);
    return open;
  }

  /** `opened`, kept open until `release` even if the id is forgotten meanwhile. */
  hold(id: FileId): number {
    const open = this.opened(id);
    const entry = this.#entries.get(id);
    if (open >= 0 && entry !== undefined) entry.users += 1;
    return open;
  }

  /** Ends a `hold`; returns what to call when the helper thread is done. */
  releaser(id: FileId): () => void {
    const entry = this.#entries.get(id);
    return () => {
      if (entry === undefined) return;
      entry.users -= 1;
      if (entry.isForgotten && entry.users === 0) close(entry.open);
    };
  }

  forget(id: FileId): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) {
      this.#parked.drop(id);
      return;
    }
    this.#delete(id, entry);
    this.#opened.delete(id);
    this.#paths.delete(id);
    entry.isForgotten = true;
    const { path, open, users, inode } = entry;
    if (users > 0) {
      const own = path >= 0 ? path : openat(AT_FDCWD, descriptorPath(open), PATH_FLAGS, 0);
      if (own >= 0) this.#release(own, inode, true);
      return;
    }
    if (path >= 0 && open >= 0) close(open);
    this.#release(path >= 0 ? path : open, inode, false);
  }

  /** Closes a descriptor that no entry owns. Its file is freed if it is deleted and has no id. */
  closeRemoved(fd: number): void {
    this.#release(fd, inodeOf(fd), false);
  }

  /** Whether the file of `id`, which was just used, has no other id. */
  isOnlyId(id: FileId): boolean {
    return this.#entryCounts.get(this.#entries.get(id)?.inode ?? "") === 1;
  }

  /** `id` stands for another file of its tree from now on. Takes over the O_PATH descriptor. */
  replace(id: FileId, path: number): void {
    const tree = this.treeOf(id);
    this.forget(id);
    this.#add(id, path, -1, tree);
    this.#paths.add(id);
  }

  #release(fd: number, inode: string, isBusy: boolean): void {
    if (this.#entryCounts.has(inode)) close(fd);
    else this.#space.close(fd, isBusy);
  }

  #add(id: FileId, path: number, open: number, tree: number | null): Entry {
    const inode = inodeOf(path >= 0 ? path : open);
    const entry: Entry = { inode, path, open, users: 0, isForgotten: false, tree };
    this.#entries.set(id, entry);
    this.#entryCounts.set(inode, (this.#entryCounts.get(inode) ?? 0) + 1);
    return entry;
  }

  #delete(id: FileId, { inode }: Entry): void {
    this.#entries.delete(id);
    const left = (this.#entryCounts.get(inode) ?? 1) - 1;
    if (left > 0) this.#entryCounts.set(inode, left);
    else this.#entryCounts.delete(inode);
  }

  /** A new attachment starts with the roots alone. */
  clear(): void {
    for (const id of [...this.#entries.keys()]) this.forget(id);
    this.#parked.clear();
  }

  /** Wakes it if it is parked; or -errno. */
  #entry(id: FileId): Entry | number {
    const known = this.#entries.get(id);
    if (known !== undefined) return known;
    const tree = this.#parked.treeOf(id);
    const path = this.#parked.wake(id, PATH_FLAGS);
    if (path < 0) return path;
    const entry = this.#add(id, path, -1, tree);
    this.#paths.add(id);
    return entry;
  }

  #noteOpened(id: FileId): void {
    this.#opened.add(id);
    if (this.#opened.size <= OPEN_FILES_MAX) return;
    for (const oldest of this.#opened) {
      const entry = this.#entries.get(oldest);
      // One in use by a helper thread stays; so many fsyncs at once are bounded elsewhere.
      if (entry === undefined || entry.users > 0 || oldest === id || !giveBack(entry)) continue;
      this.#opened.delete(oldest);
      this.#paths.add(oldest);
      return;
    }
  }
}

/** Keeps only an O_PATH descriptor; false when none can be had (then nothing changes). */
function giveBack(entry: Entry): boolean {
  if (entry.path < 0) {
    const path = openat(AT_FDCWD, descriptorPath(entry.open), O_PATH | O_CLOEXEC, 0);
    if (path < 0) return false;
    entry.path = path;
  }
  close(entry.open);
  entry.open = -1;
  return true;
}

function openReal(path: number): number {
  const result = stat.of(path);
  if (result < 0) return result;
  if (stat.type === S_IFDIR) {
    return openat(AT_FDCWD, descriptorPath(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
  }
  // Opening a device or a fifo would act on it; only files have data here.
  if (stat.type !== S_IFREG) return -ERRNO.EINVAL;
  const open = openat(AT_FDCWD, descriptorPath(path), O_RDWR | O_CLOEXEC, 0);
  if (open !== -ERRNO.EACCES) return open;
  return openReadOnlyFile(path, stat.mode & 0o7777);
}

/**
 * An agent without root's capabilities may not write its own file of mode 0444, which on the
 * primary was opened at its creation: for a moment it gives itself the right.
 */
function openReadOnlyFile(path: number, mode: number): number {
  const changed = chmod(descriptorPath(path), mode | OWNER_MAY_WRITE);
  if (changed < 0) return changed;
  const open = openat(AT_FDCWD, descriptorPath(path), O_RDWR | O_CLOEXEC, 0);
  const restored = chmod(descriptorPath(path), mode);
  if (restored < 0 && open >= 0) {
    close(open);
    return restored;
  }
  return open;
}
