/** Inodes by file handle, which survives renames and reboots and is not reused like an inode number. */

import { statfsSync } from "node:fs";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { AT_HANDLE_FID, handleOf, openHandle } from "../../platform/linux/file-handle.ts";
import { withNul } from "../../platform/linux/library.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { pathThrough } from "../../platform/proc/links.ts";
import { symlinkTarget, xattrsOf } from "../tree/metadata.ts";
import { checkCall, NO_PATH, OPEN_ENTRY, pathKey, withOpened } from "../tree/tree.ts";

/** A file handle in hexadecimal. */
export type InodeId = string;

/** Everything but content and entries. Names and the symlink target are Latin-1, values Base64. */
export type Attributes = {
  /** The words of `struct statx`. */
  readonly statx: readonly number[];
  readonly xattrs: readonly (readonly [name: string, value: string])[];
  readonly target: string;
};

const NO_HANDLES = "the file system does not support file handles";
const OVERLAYFS_MAGIC = 0x794c7630;
const STATX_WORDS = 36;
const stat = new Stat();

export function idOf(fd: number): InodeId {
  const handle = handleOf(fd) ?? handleOf(fd, AT_HANDLE_FID);
  if (handle === null) throw new Error(NO_HANDLES);
  return Buffer.from(handle).toString("hex");
}

/** A descriptor, or -errno. */
export const openInode = (rootFd: number, id: InodeId, flags = file.O_PATH): number =>
  openHandle(rootFd, Buffer.from(id, "hex"), flags | file.O_CLOEXEC);

/** False on overlayfs, whose handles only identify files. */
export const opensHandles = (rootFd: number): boolean => handleOf(rootFd) !== null;

export const reopen = (fd: number, flags: number): number =>
  file.openat(file.AT_FDCWD, file.descriptorPath(fd), flags | file.O_NONBLOCK | file.O_CLOEXEC, 0);

export const reopenToRead = (fd: number): number => reopen(fd, file.O_RDONLY | file.O_NOATIME);

export function withEntry<T>(
  directoryFd: number,
  name: Uint8Array,
  use: (fd: number) => T,
): T | null {
  const fd = file.openat(directoryFd, withNul(name), OPEN_ENTRY, 0);
  return fd === -ERRNO.ENAMETOOLONG ? null : withOpened(fd, use);
}

export function requireHandles(rootFd: number): void {
  const id = idOf(rootFd);
  if (!opensHandles(rootFd)) {
    // Elsewhere such a handle may be a bare inode number, which is reused.
    if (statfsSync(pathThrough(rootFd)).type === OVERLAYFS_MAGIC) return;
    throw new Error(NO_HANDLES);
  }
  const fd = openInode(rootFd, id);
  if (fd === -ERRNO.EPERM) throw new Error("the agent does not run as root");
  file.close(checkCall(fd, "open_by_handle_at"));
}

export function readAttributes(fd: number): Attributes {
  checkCall(stat.of(fd), "statx");
  return {
    statx: Array.from(stat.words.subarray(0, STATX_WORDS)),
    xattrs: xattrsOf(fd, NO_PATH).map(({ name, value }) => [
      pathKey(name),
      Buffer.from(value).toString("base64"),
    ]),
    target: stat.type === file.S_IFLNK ? pathKey(symlinkTarget(fd, NO_PATH)) : "",
  };
}

/** Valid until the next call of a function in this file. */
export function statOf({ statx }: Attributes): Stat {
  stat.words.set(statx);
  return stat;
}
