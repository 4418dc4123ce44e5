import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { systemCall, withNul } from "../../platform/linux/library.ts";
import { type FileTime, type Stat, timespecs } from "../../platform/linux/stat.ts";
import { isInternalXattr } from "../root-xattrs.ts";
import type { FileLocation } from "./tree.ts";
import { check, FileFailure } from "./tree.ts";

export const SYMLINK_BYTES_MAX = 4095;
/** The total for one file. More fails with E2BIG. */
export const XATTR_BYTES_MAX = 256 * 1024;

export type Xattr = { readonly name: Uint8Array; readonly value: Uint8Array };

export type Meta = {
  /** Type and permission bits as in stat(2). */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly sizeBytes: number;
  readonly mtime: FileTime;
  /** A device file's number, as for mknod(2); otherwise 0. */
  readonly rdev: number;
  /** Sorted by name. ACLs are among them. */
  readonly xattrs: readonly Xattr[];
};

/** XATTR_LIST_MAX and XATTR_SIZE_MAX (linux/limits.h): no call returns more. */
const XATTR_LIST_BYTES_MAX = 64 * 1024;
const names = new Uint8Array(XATTR_LIST_BYTES_MAX);
const value = new Uint8Array(XATTR_LIST_BYTES_MAX);
const NO_XATTRS: readonly Xattr[] = [];
const PERMISSIONS = 0o7777;

/** Metadata of `fd` (O_PATH or not), whose `stat` has just been read. */
export function metaOf(fd: number, stat: Stat, location: FileLocation): Meta {
  return {
    mode: stat.mode,
    uid: stat.uid,
    gid: stat.gid,
    sizeBytes: stat.type === file.S_IFREG ? stat.sizeBytes : 0,
    mtime: stat.mtime,
    rdev: stat.type === file.S_IFCHR || stat.type === file.S_IFBLK ? stat.rdev : 0,
    xattrs: xattrsOf(fd, location),
  };
}

/** All extended attributes that this process may see, sorted by name; ACLs are among them. */
export function xattrsOf(fd: number, location: FileLocation): readonly Xattr[] {
  let length = file.flistxattr(fd, names, names.length);
  // flistxattr(2) refuses the O_PATH descriptors of symlinks and devices, so use /proc.
  if (length === -ERRNO.EBADF) {
    length = file.listxattr(file.descriptorPath(fd), names, names.length);
  }
  if (length === 0 || length === -ERRNO.EOPNOTSUPP) return NO_XATTRS;
  check(length, "listxattr", location);
  const list = names.slice(0, length);
  const found: Xattr[] = [];
  let bytes = 0;
  for (let start = 0; start < length;) {
    const end = list.indexOf(0, start);
    const name = list.subarray(start, end);
    // Include the name's terminating NUL.
    const read = file.getxattr(
      file.descriptorPath(fd),
      list.subarray(start, end + 1),
      value,
      value.length,
    );
    start = end + 1;
    if (isInternalXattr(name)) continue;
    // The attribute was just removed, so the file is dirty and will be compared again.
    if (read === -ERRNO.ENODATA) continue;
    check(read, "getxattr", location);
    bytes += name.length + read;
    if (bytes > XATTR_BYTES_MAX) throw new FileFailure(-ERRNO.E2BIG, "getxattr", location);
    found.push({ name, value: value.slice(0, read) });
  }
  return found.sort((a, b) => Buffer.compare(a.name, b.name));
}

const symlink = new Uint8Array(SYMLINK_BYTES_MAX + 1);
/** `fd` is an O_PATH descriptor of the symlink. */
export function symlinkTarget(fd: number, location: FileLocation): Uint8Array {
  const length = file.readlinkat(fd, file.EMPTY_PATH, symlink, symlink.length);
  return symlink.slice(0, check(length, "readlinkat", location));
}

export const isSameTime = (a: Meta["mtime"], b: Meta["mtime"]): boolean =>
  a.seconds === b.seconds && a.nanoseconds === b.nanoseconds;

export function isSameMeta(
  a: Meta,
  b: Meta,
  { withTime }: { readonly withTime: boolean },
): boolean {
  const isSame = (xattr: Xattr, other: Xattr | undefined): boolean =>
    other !== undefined &&
    Buffer.compare(xattr.name, other.name) === 0 &&
    Buffer.compare(xattr.value, other.value) === 0;
  return (
    a.mode === b.mode &&
    a.uid === b.uid &&
    a.gid === b.gid &&
    a.sizeBytes === b.sizeBytes &&
    a.rdev === b.rdev &&
    (!withTime || isSameTime(a.mtime, b.mtime)) &&
    a.xattrs.length === b.xattrs.length &&
    a.xattrs.every((xattr, at) => isSame(xattr, b.xattrs[at]))
  );
}

/**
 * Gives `fd` (O_PATH or not, described by `stat`) the owner, extended attributes, mode and mtime of
 * `meta`. Returns whether anything changed. The order matters: chown clears setuid and
 * capabilities, and an ACL changes the group bits. Call it after writing the content, which clears
 * capabilities and changes the mtime.
 */
export function applyMeta(
  fd: number,
  stat: Stat,
  meta: Meta,
  location: FileLocation,
  beforeChange: () => void,
): boolean {
  let changed = false;
  const [mode, mtime] = [stat.mode & PERMISSIONS, stat.mtime];
  const chowned = stat.uid !== meta.uid || stat.gid !== meta.gid;
  if (chowned) {
    beforeChange();
    const flags = file.AT_EMPTY_PATH;
    check(file.fchownat(fd, file.EMPTY_PATH, meta.uid, meta.gid, flags), "chown", location);
    changed = true;
  }
  const xattrsChanged = applyXattrs(fd, meta.xattrs, location, beforeChange);
  const isSymlink = (meta.mode & file.S_IFMT) === file.S_IFLNK;
  // After chown or a change of ACL the bits are no longer what `stat` says.
  if (!isSymlink && (chowned || xattrsChanged || mode !== (meta.mode & PERMISSIONS))) {
    beforeChange();
    check(file.chmod(file.descriptorPath(fd), meta.mode & PERMISSIONS), "chmod", location);
    changed = true;
  }
  if (!isSameTime(mtime, meta.mtime)) {
    beforeChange();
    setMtime(fd, meta.mtime, location);
    changed = true;
  }
  return changed || xattrsChanged;
}

export function setMtime(fd: number, mtime: Meta["mtime"], location: FileLocation): void {
  const times = timespecs(null, mtime);
  check(file.utimensat(file.AT_FDCWD, file.descriptorPath(fd), times, 0), "utimensat", location);
}

function applyXattrs(
  fd: number,
  desired: readonly Xattr[],
  location: FileLocation,
  beforeChange: () => void,
): boolean {
  const present = xattrsOf(fd, location);
  if (present.length === 0 && desired.length === 0) return false;
  let changed = false;
  for (const { name } of present) {
    if (desired.some((other) => Buffer.compare(other.name, name) === 0)) continue;
    beforeChange();
    const result = file.removexattr(file.descriptorPath(fd), withNul(name));
    if (result !== -ERRNO.ENODATA) check(result, "removexattr", location);
    changed = true;
  }
  // XFS lists an ACL under two names, and removes it with either.
  const remaining = changed ? xattrsOf(fd, location) : present;
  for (const { name, value: bytes } of desired) {
    const old = remaining.find((other) => Buffer.compare(other.name, name) === 0);
    if (old !== undefined && Buffer.compare(old.value, bytes) === 0) continue;
    beforeChange();
    const path = file.descriptorPath(fd);
    check(file.setxattr(path, withNul(name), bytes, bytes.length, 0), "setxattr", location);
    changed = true;
  }
  return changed;
}

/** FS_IOC_GETFLAGS, FS_IOC_SETFLAGS (linux/fs.h); the same on x86-64 and arm64. */
export const GET_FLAGS = 0x80086601;
export const SET_FLAGS = 0x40086602;
export const IMMUTABLE_OR_APPEND = 0x10 | 0x20;
export const ioctl = systemCall<[fd: number, request: number, argument: Uint8Array]>(
  "int ioctl(int, ulong, void *)",
);

/**
 * Clears the immutable and append-only flags of chattr(1), which block even root. They cannot be
 * set through the mount and are not replicated.
 */
export function clearImmutable(directory: number, name: Uint8Array, stat: Stat): void {
  // stx_attributes has the same two bits (STATX_ATTR_IMMUTABLE, STATX_ATTR_APPEND; statx(2)).
  const attributes = stat.words[2] ?? 0;
  const hasFlags = stat.type === file.S_IFREG || stat.type === file.S_IFDIR;
  if (!hasFlags || (attributes & IMMUTABLE_OR_APPEND) === 0) return;
  const openFlags = file.O_RDONLY | file.O_NOFOLLOW | file.O_NONBLOCK | file.O_CLOEXEC;
  const fd = file.openat(directory, name, openFlags, 0);
  if (fd < 0) return;
  const flags = new Uint8Array(8);
  const words = new Uint32Array(flags.buffer);
  if (ioctl(fd, GET_FLAGS, flags) === 0) {
    words[0] = (words[0] ?? 0) & ~IMMUTABLE_OR_APPEND;
    // If this fails, so does the caller's next change, which reports the file.
    ioctl(fd, SET_FLAGS, flags);
  }
  file.close(fd);
}
