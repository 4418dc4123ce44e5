/** Copies within one node, by reflink where the file system supports it. */

import * as file from "../../platform/linux/file.ts";
import { systemCall, withNul } from "../../platform/linux/library.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { BLOCK_BYTES, extentsOf, readAt, writeAt } from "./content.ts";
import { checkCreated, createOwned } from "./create-owned.ts";
import type { Meta } from "./metadata.ts";
import { applyMeta, metaOf, symlinkTarget } from "./metadata.ts";
import { forEachEntry } from "./read-directory.ts";
import type { FileLocation } from "./tree.ts";
import {
  CREATE,
  check,
  joinPath,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  OPEN_TO_READ,
  splitPath,
  type Tree,
} from "./tree.ts";

const stat = new Stat();
const block = new Uint8Array(BLOCK_BYTES);
const noop = (): void => {};
/** ioctl_ficlone(2); the same on x86-64 and arm64. */
const FICLONE = 0x40049409;
const ioctl = systemCall<[fd: number, request: number, argument: number]>(
  "int ioctl(int, ulong, long)",
);

/**
 * Copies the content of the open file `from` to the open, empty file `to`; holes stay holes.
 * `beforeCopy` is called if the files cannot share their blocks.
 */
export function copyContent(
  from: number,
  to: number,
  sizeBytes: number,
  location: FileLocation,
  beforeCopy = noop,
): void {
  if (ioctl(to, FICLONE, from) === 0) return;
  beforeCopy();
  for (const { offsetBytes, lengthBytes, isHole } of extentsOf(from, 0, sizeBytes, location)) {
    if (isHole) continue;
    const bytes = block.subarray(0, lengthBytes);
    const length = readAt(from, bytes, offsetBytes, location);
    writeAt(to, bytes.subarray(0, length), offsetBytes, location);
  }
  check(file.ftruncate(to, sizeBytes), "ftruncate", location);
}

/** Copies the open regular file `fd` to `toPath`, whose parent exists. 0, or -EEXIST. */
export function copyOpenFile(
  fd: number,
  location: FileLocation,
  to: Tree,
  toPath: Uint8Array,
  beforeCopy = noop,
): number {
  check(stat.of(fd), "statx", location);
  const meta = metaOf(fd, stat, location);
  const { directory, name } = splitPath(toPath);
  const created = to.with(directory, OPEN_DIRECTORY, (parent) =>
    file.openat(parent, withNul(name), CREATE, 0o600),
  );
  if (created === null || created < 0) return created ?? -1;
  try {
    copyContent(fd, created, meta.sizeBytes, location, beforeCopy);
    check(stat.of(created), "statx", location);
    applyMeta(created, stat, meta, location, noop);
  } finally {
    file.close(created);
  }
  return 0;
}

/** Copies an entry recursively. Returns 0, or the first -errno. */
export function copyEntry(from: Tree, fromPath: Uint8Array, to: Tree, toPath: Uint8Array): number {
  const pending = [{ fromPath, toPath }];
  const directories: { readonly toPath: Uint8Array; readonly meta: Meta }[] = [];
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const { fromPath: source, toPath: copy } = next;
    const location = from.location(source);
    const result = from.with(source, OPEN_ENTRY, (fd) => {
      check(stat.of(fd), "statx", location);
      const meta = metaOf(fd, stat, location);
      if (stat.type === file.S_IFREG) {
        return from.with(source, OPEN_TO_READ, (open) => copyOpenFile(open, location, to, copy));
      }
      const created = makeSpecial(fd, meta, to, copy, location);
      if (created !== 0 || stat.type !== file.S_IFDIR) return created;
      directories.push({ toPath: copy, meta });
      return 0;
    });
    if (result !== null && result < 0) return result;
    if (directories.at(-1)?.toPath !== copy) continue;
    from.with(source, OPEN_DIRECTORY, (fd) =>
      forEachEntry(fd, location, ({ name }) => {
        pending.push({ fromPath: joinPath(source, name), toPath: joinPath(copy, name) });
      }),
    );
  }
  // Set the directories' attributes last, because adding entries changes their mtime.
  for (const { toPath: path, meta } of directories.reverse()) applyMetaAt(to, path, meta);
  return 0;
}

/** Creates a directory, symlink, fifo, socket or device like `fd`. Does not change `stat`. */
function makeSpecial(
  fd: number,
  meta: Meta,
  to: Tree,
  toPath: Uint8Array,
  location: FileLocation,
): number {
  const { directory, name } = splitPath(toPath);
  const type = meta.mode & file.S_IFMT;
  const created = to.with(directory, OPEN_DIRECTORY, (parent) => {
    const nameNul = withNul(name);
    return createOwned(parent, nameNul, meta, () => {
      if (type === file.S_IFDIR) return file.mkdirat(parent, nameNul, 0o700);
      if (type === file.S_IFLNK) {
        return file.symlinkat(withNul(symlinkTarget(fd, location)), parent, nameNul);
      }
      return file.mknodat(parent, nameNul, type | 0o600, meta.rdev);
    });
  });
  if (created === 0 && type !== file.S_IFDIR) applyMetaAt(to, toPath, meta);
  return created ?? -1;
}

const copied = new Stat();
function applyMetaAt(to: Tree, path: Uint8Array, meta: Meta): void {
  to.with(path, OPEN_ENTRY, (fd) => {
    check(copied.of(fd), "statx", to.location(path));
    check(checkCreated(fd, meta), "chown", to.location(path));
    applyMeta(fd, copied, meta, to.location(path), noop);
  });
}
