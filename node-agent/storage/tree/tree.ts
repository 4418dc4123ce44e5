/**
 * Paths within one replicated directory: bytes relative to its root, opened from the root's
 * descriptor without following a symlink or leaving the directory, however long they are.
 */

import { describeError } from "#model/shared/describe-error.ts";
import { ERRNO, errnoName } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { cString, withNul } from "../../platform/linux/library.ts";
import { openBeneath } from "../../platform/linux/open-beneath.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { Exclusions } from "../exclusions.ts";
import type { TreeUndo } from "../undo-port.ts";

/** A tree's index and a path relative to its root. */
export type FileLocation = { readonly tree: number; readonly path: Uint8Array };

export type TreeRoot = {
  /** A readable descriptor of the real directory, opened before anything was mounted over it. */
  readonly rootFd: number;
  /** Paths relative to the root, as bytes, that stay local to each node (`<notreplicated>`). */
  readonly exclusions: readonly Uint8Array[];
  /** The relative path of a machine's disk (../image). */
  readonly image?: string | undefined;
  /** Saves the old state before every change. Set if an unfinished resync can be rolled back. */
  readonly undo?: TreeUndo | undefined;
};

export const NO_PATH: FileLocation = { tree: 0, path: new Uint8Array() };

/** An unexpected system call failure, which `outcomeOf` turns into a Result. */
export class FileFailure extends Error {
  override readonly name = "FileFailure";
  readonly errno: number;
  readonly operation: string;
  readonly location: FileLocation;

  constructor(result: number, operation: string, location: FileLocation) {
    super(`${operation}: errno ${-result}`);
    this.errno = -result;
    this.operation = operation;
    // Copy the path, which may be a view into a reused record.
    this.location = { tree: location.tree, path: Uint8Array.from(location.path) };
  }
}

export function check(result: number, operation: string, location: FileLocation): number {
  if (result < 0) throw new FileFailure(result, operation, location);
  return result;
}

export const checkCall = (result: number, operation: string): number =>
  check(result, operation, NO_PATH);

export const bytesOf = (latin1: string): Buffer => Buffer.from(latin1, "latin1");

export const describeFailure = (error: unknown): string =>
  error instanceof FileFailure
    ? `${error.operation}: ${errnoName(error.errno)}`
    : describeError(error);

/** Whether a result means that the path was removed or replaced. */
export function isGone(result: number): boolean {
  return result === -ERRNO.ENOENT || result === -ERRNO.ENOTDIR || result === -ERRNO.ELOOP;
}

const SLASH = 47;
const CURRENT = cString(".");
/** One system call takes PATH_MAX (4096) bytes with the NUL; longer paths are walked in pieces. */
const PIECE_BYTES_MAX = 4000;
export const OPEN_ENTRY = file.O_PATH | file.O_NOFOLLOW | file.O_CLOEXEC;
export const OPEN_DIRECTORY = file.O_RDONLY | file.O_DIRECTORY | file.O_NOFOLLOW | file.O_CLOEXEC;
/** O_NONBLOCK, because the file may have been replaced by a fifo. */
export const OPEN_TO_READ =
  file.O_RDONLY | file.O_NOFOLLOW | file.O_NONBLOCK | file.O_NOCTTY | file.O_CLOEXEC;
export const OPEN_TO_CHANGE =
  file.O_RDWR | file.O_NOFOLLOW | file.O_NONBLOCK | file.O_NOCTTY | file.O_CLOEXEC;

export const CREATE = file.O_RDWR | file.O_CREAT | file.O_EXCL | file.O_NOFOLLOW | file.O_CLOEXEC;

/** `directory` and `name` as one path; the root is the empty path. */
export function joinPath(directory: Uint8Array, name: Uint8Array): Uint8Array {
  // Not `slice`, which for a Buffer (a name that came over the wire) is a view of the same memory.
  if (directory.length === 0) return Uint8Array.from(name);
  const path = new Uint8Array(directory.length + 1 + name.length);
  path.set(directory);
  path[directory.length] = SLASH;
  path.set(name, directory.length + 1);
  return path;
}

/** The directory part and the last name of a path that is not the root's. */
export function splitPath(path: Uint8Array): { directory: Uint8Array; name: Uint8Array } {
  const slash = path.lastIndexOf(SLASH);
  return { directory: path.subarray(0, Math.max(slash, 0)), name: path.subarray(slash + 1) };
}

export function isWithin(path: Uint8Array, ancestor: Uint8Array): boolean {
  if (ancestor.length === 0) return true;
  if (path.length < ancestor.length) return false;
  if (path.length > ancestor.length && path[ancestor.length] !== SLASH) return false;
  return ancestor.every((byte, at) => path[at] === byte);
}

export function depthOf(path: Uint8Array): number {
  if (path.length === 0) return 0;
  return path.reduce((count, byte) => count + (byte === SLASH ? 1 : 0), 1);
}

/** A string key that is different for every path: one character per byte. */
export const pathKey = (path: Uint8Array): string =>
  Buffer.from(path.buffer, path.byteOffset, path.byteLength).toString("latin1");

/** Formats a path for display, with unprintable bytes as `\xNN`. */
export function showPath(path: Uint8Array): string {
  const text = Buffer.from(path).toString("utf8");
  if (Buffer.compare(Buffer.from(text), path) === 0 && !/\p{Cc}|\\/u.test(text)) return text;
  return Array.from(path, (byte) =>
    byte < 32 || byte > 126 || byte === 92
      ? `\\x${byte.toString(16).padStart(2, "0")}`
      : String.fromCharCode(byte),
  ).join("");
}

const stat = new Stat();

export class Tree {
  readonly index: number;
  readonly rootFd: number;
  readonly exclusions: Exclusions;
  readonly undo: TreeUndo | null;
  readonly image: Buffer | null;

  constructor(index: number, { rootFd, exclusions, undo, image }: TreeRoot) {
    this.image = image === undefined ? null : Buffer.from(image);
    this.index = index;
    this.rootFd = rootFd;
    this.undo = undo ?? null;
    this.exclusions = new Exclusions(exclusions);
  }

  location(path: Uint8Array): FileLocation {
    return { tree: this.index, path: Uint8Array.from(path) };
  }

  isImage(path: Uint8Array): boolean {
    return this.image?.equals(path) === true;
  }

  /** An excluded entry is never read, sent, changed or removed. */
  isExcluded(path: Uint8Array): boolean {
    return this.exclusions.excludes(path, () => {
      // A missing entry may have been a directory, whose removal must be replicated.
      const fd = this.open(path, OPEN_ENTRY);
      if (fd < 0) return true;
      const isDirectory = stat.of(fd) < 0 || stat.type === file.S_IFDIR;
      file.close(fd);
      return isDirectory;
    });
  }

  /** True for a directory that must stay because something excluded may lie below it. */
  hasExcludedBelow(path: Uint8Array): boolean {
    return this.exclusions.mayExcludeBelow(path);
  }

  /** A descriptor of `path` (the root for an empty one), or -errno. Never through a symlink. */
  open(path: Uint8Array, flags: number): number {
    if (path.length === 0) return file.openat(this.rootFd, CURRENT, flags & ~file.O_NOFOLLOW, 0);
    if (path.length <= PIECE_BYTES_MAX) return openBeneath(this.rootFd, withNul(path), flags, 0);
    let directory = this.rootFd;
    let rest = path;
    try {
      while (rest.length > PIECE_BYTES_MAX) {
        const slash = rest.lastIndexOf(SLASH, PIECE_BYTES_MAX);
        if (slash <= 0) return -ERRNO.ENAMETOOLONG;
        const opened = openBeneath(directory, withNul(rest.subarray(0, slash)), OPEN_ENTRY, 0);
        if (directory !== this.rootFd) file.close(directory);
        directory = this.rootFd;
        if (opened < 0) return opened;
        directory = opened;
        rest = rest.subarray(slash + 1);
      }
      return openBeneath(directory, withNul(rest), flags, 0);
    } finally {
      if (directory !== this.rootFd) file.close(directory);
    }
  }

  /** Opens `path` for `use`. Null if it does not exist; other errors throw `FileFailure`. */
  with<T>(path: Uint8Array, flags: number, use: (fd: number) => T): T | null {
    const fd = this.open(path, flags);
    if (isGone(fd)) return null;
    check(fd, "open", this.location(path));
    try {
      return use(fd);
    } finally {
      file.close(fd);
    }
  }
}

/** Uses and closes the result of an open call. Null if the file does not exist. */
export function withOpened<T>(fd: number, use: (fd: number) => T): T | null {
  if (fd === -ERRNO.ENOENT || fd === -ERRNO.ESTALE) return null;
  checkCall(fd, "open");
  try {
    return use(fd);
  } finally {
    file.close(fd);
  }
}

export const treeAt = (rootFd: number): Tree => new Tree(0, { rootFd, exclusions: [] });
