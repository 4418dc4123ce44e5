/** Encodes and validates the directory entries, metadata and paths in resync messages. */

import type { WireReader, WireWriter } from "../transport/wire.ts";
import { type Meta, SYMLINK_BYTES_MAX, type Xattr } from "../tree/metadata.ts";
import type { FileLocation } from "../tree/tree.ts";

/** 16 times PATH_MAX. */
export const PATH_BYTES_MAX = 64 * 1024;
/** SHA-256. */
export const HASH_BYTES = 32;
/** NAME_MAX, and PATH_MAX without its NUL (limits.h). */
export const NAME_BYTES_MAX = 255;
/** XATTR_SIZE_MAX, XATTR_NAME_MAX (linux/limits.h). */
const XATTR_VALUE_BYTES_MAX = 64 * 1024;
const XATTR_NAME_BYTES_MAX = 255;
const LINK_PATH_BYTES_MAX = 64 * 1024;

export type Entry = {
  readonly name: Uint8Array;
  readonly meta: Meta;
  readonly linkCount: number;
  /** Names of one inode share this number; 0 for a file with a single name. */
  readonly group: number;
  /** A name of the same inode that came earlier in this pass, relative to the tree's root. */
  readonly linkTo: Uint8Array | null;
  /** The content hash of a small regular file. */
  readonly hash: Uint8Array | null;
  readonly target: Uint8Array | null;
};

const HAS_HASH = 1;
const HAS_LINK = 2;
const HAS_TARGET = 4;

/** An upper bound of what `writeEntry` writes, so that a list can be kept within a record. */
export function entryBytesMax(entry: Entry): number {
  let bytes = 160 + entry.name.length + (entry.linkTo?.length ?? 0) + (entry.target?.length ?? 0);
  for (const { name, value } of entry.meta.xattrs) bytes += 8 + name.length + value.length;
  return bytes;
}

export function writeEntry(writer: WireWriter, entry: Entry): void {
  const { hash, linkTo, target } = entry;
  writer.u8(
    (hash === null ? 0 : HAS_HASH) |
      (linkTo === null ? 0 : HAS_LINK) |
      (target === null ? 0 : HAS_TARGET),
  );
  writer.long(entry.name);
  writeMeta(writer, entry.meta);
  writer.u32(entry.linkCount);
  writer.integer(entry.group);
  if (hash !== null) writer.raw(hash);
  if (linkTo !== null) writer.long(linkTo);
  if (target !== null) writer.long(target);
}

export function readEntry(reader: WireReader): Entry {
  const flags = reader.u8();
  const name = reader.long(0, NAME_BYTES_MAX);
  if (!isName(name)) reader.fail("invalid file name");
  const meta = readMeta(reader);
  const linkCount = reader.u32();
  const group = reader.integer(0);
  const hash = (flags & HAS_HASH) === 0 ? null : reader.raw(HASH_BYTES);
  const linkTo = (flags & HAS_LINK) === 0 ? null : reader.long(0, LINK_PATH_BYTES_MAX);
  const target = (flags & HAS_TARGET) === 0 ? null : reader.long(0, SYMLINK_BYTES_MAX);
  const isLinkValid = linkTo === null || (linkTo.length > 0 && isRelativePath(linkTo));
  if (!isLinkValid || target?.includes(0)) reader.fail("invalid path");
  return { name, meta, linkCount, group, linkTo, hash, target };
}

export function writeMeta(writer: WireWriter, meta: Meta): void {
  writer.u32(meta.mode);
  writer.u32(meta.uid);
  writer.u32(meta.gid);
  writer.integer(meta.sizeBytes);
  writer.integer(meta.mtime.seconds);
  writer.u32(meta.mtime.nanoseconds);
  writer.integer(meta.rdev);
  writer.u16(meta.xattrs.length);
  for (const { name, value } of meta.xattrs) {
    writer.long(name);
    writer.long(value);
  }
}

export function readMeta(reader: WireReader): Meta {
  const mode = reader.u32();
  if (mode > 0xffff) reader.fail("invalid file mode");
  const [uid, gid, sizeBytes] = [reader.u32(), reader.u32(), reader.integer(0)];
  const seconds = reader.integer(Number.MIN_SAFE_INTEGER);
  const nanoseconds = reader.u32();
  if (nanoseconds > 999_999_999) reader.fail("invalid timestamp");
  const rdev = reader.integer(0);
  const xattrs: Xattr[] = [];
  for (let left = reader.u16(); left > 0 && reader.isValid; left -= 1) {
    const name = reader.long(0, XATTR_NAME_BYTES_MAX);
    if (name.length === 0 || name.includes(0)) reader.fail("invalid attribute name");
    xattrs.push({ name, value: reader.long(0, XATTR_VALUE_BYTES_MAX) });
  }
  return { mode, uid, gid, sizeBytes, mtime: { seconds, nanoseconds }, rdev, xattrs };
}

export function readMany<T>(
  reader: WireReader,
  countMax: number,
  read: (from: WireReader) => T,
): T[] {
  const count = reader.u16();
  if (count > countMax) reader.fail("too many");
  return Array.from({ length: reader.isValid ? count : 0 }, () => read(reader));
}

export function readLocation(reader: WireReader): FileLocation {
  const tree = reader.u8();
  const path = reader.long(0, PATH_BYTES_MAX);
  if (!isRelativePath(path)) reader.fail("invalid path");
  return { tree, path };
}

const [DOT, SLASH] = [46, 47];

/** Whether `name` is a single path component other than `.` and `..`. */
export function isName(name: Uint8Array): boolean {
  return !name.includes(SLASH) && isRelativePath(name) && name.length > 0;
}

/**
 * Accepts the empty path, or names other than `.` and `..` joined by single slashes. The kernel
 * keeps any path beneath the root, but a non-canonical one could bypass the exclusions.
 */
export function isRelativePath(path: Uint8Array): boolean {
  if (path.length === 0) return true;
  if (path.includes(0)) return false;
  for (let start = 0; start <= path.length;) {
    const slash = path.indexOf(SLASH, start);
    const end = slash < 0 ? path.length : slash;
    const length = end - start;
    if (length === 0 || length > NAME_BYTES_MAX) return false;
    if (path[start] === DOT && (length === 1 || (length === 2 && path[start + 1] === DOT))) {
      return false;
    }
    start = end + 1;
  }
  return true;
}
