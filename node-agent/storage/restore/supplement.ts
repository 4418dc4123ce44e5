/**
 * Lists the files that restic would restore inexactly, one JSON line for each: sockets, hard links,
 * extended attributes of special files, bytes that are not UTF-8, far dates, and files with holes
 * or many zeros.
 */

import { isUtf8 } from "node:buffer";
import { basename, dirname } from "node:path";
import * as z from "zod/mini";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { withNul } from "../../platform/linux/library.ts";
import { hasHoles, readMeta, statusOf, withPath, writeMeta } from "../tree/file-attributes.ts";
import { setMtime, symlinkTarget } from "../tree/metadata.ts";
import {
  bytesOf,
  checkCall,
  describeFailure,
  FileFailure,
  NO_PATH,
  OPEN_TO_CHANGE,
  OPEN_TO_READ,
  pathKey,
  showPath,
  treeAt,
} from "../tree/tree.ts";
import { forEachBelow } from "../tree/visit.ts";

/** restic restores a time as 64 bits of nanoseconds. */
const SECONDS_MAX = 9e9;
const LARGE_HOLES_BYTES = 16 * 1024 * 1024;
const SAMPLED_BYTES_MIN = 256 * 1024 * 1024;
const SAMPLES = 16;
const PUNCH_HOLE = 0x03;
const PAGE = Buffer.alloc(4096);
const chunk = Buffer.alloc(1024 * 1024);

/** Strings are Latin-1, so that they keep their bytes. */
export const SupplementEntry = z.object({
  path: z.string(),
  mode: z.number(),
  uid: z.number(),
  gid: z.number(),
  rdev: z.number(),
  sizeBytes: z.number(),
  mtime: z.object({ seconds: z.number(), nanoseconds: z.number() }),
  xattrs: z.array(z.tuple([z.string(), z.string()])),
  target: z.optional(z.string()),
  /** An earlier name of the same file. */
  linkTo: z.optional(z.string()),
  /** Absent in a supplement that does not list the hard links of regular files. */
  linkCount: z.optional(z.number()),
  isSparse: z.boolean(),
  /** Present if sparse-files.ts can restore the file, and would save much space. 0 for a file without holes, whose zeros need not be written. */
  holeBytes: z.optional(z.number()),
});
export type SupplementEntry = z.infer<typeof SupplementEntry>;
type Entry = SupplementEntry;

const latin1 = (path: string): string => pathKey(Buffer.from(path));
const isSpecial = (type: number): boolean => type !== file.S_IFREG && type !== file.S_IFDIR;

/** `top` and the paths below it are absolute. */
function walk(rootFd: number, top: string, visit: (fd: number, path: string) => void): void {
  withPath(rootFd, top, (topFd) =>
    forEachBelow(treeAt(topFd), NO_PATH.path, (path, _stat, fd) =>
      visit(fd, path.length === 0 ? top : `${top}/${pathKey(path)}`),
    ),
  );
}

/** Samples the content, because a snapshot does not show unwritten extents. */
function hasManyZeros(fd: number, sizeBytes: number): boolean {
  const page = chunk.subarray(0, PAGE.length);
  let count = 0;
  for (let index = 0; index < SAMPLES; index += 1) {
    const offset = Math.floor(((index + 0.5) * sizeBytes) / SAMPLES);
    if (file.pread(fd, page, page.length, offset) === page.length && page.equals(PAGE)) count += 1;
  }
  return count >= SAMPLES / 4;
}

export function listSupplement(
  rootFd: number,
  directory: string,
  emit: (line: string) => void,
): void {
  const firstNames = new Map<unknown, string>();
  const namespaces = new Set<string | undefined>();
  const visit = (fd: number, path: string): void => {
    const { type, linkCount, inodeKey, blocks, sizeBytes } = statusOf(fd);
    const meta = readMeta(fd);
    const target = type === file.S_IFLNK ? symlinkTarget(fd, NO_PATH) : undefined;
    const entry: Entry = {
      ...meta,
      path,
      xattrs: meta.xattrs.map(({ name, value }) => [pathKey(name), pathKey(value)]),
      target: target && pathKey(target),
      linkTo: firstNames.get(inodeKey),
      linkCount: type === file.S_IFDIR ? 1 : linkCount,
      isSparse: hasHoles(fd),
    };
    const holeBytes = entry.isSparse && linkCount === 1 ? sizeBytes - blocks * 512 : 0;
    if (holeBytes >= Math.max(LARGE_HOLES_BYTES, sizeBytes / 4) && isUtf8(bytesOf(path)))
      entry.holeBytes = holeBytes;
    const isLarge = type === file.S_IFREG && linkCount === 1 && sizeBytes >= SAMPLED_BYTES_MIN;
    if (isLarge && !entry.isSparse && isUtf8(bytesOf(path))) {
      if (withPath(rootFd, path, (one) => hasManyZeros(one, sizeBytes), OPEN_TO_READ))
        entry.holeBytes = 0;
    }
    const isLinked = type !== file.S_IFDIR && linkCount > 1;
    if (isLinked) firstNames.set(inodeKey, entry.linkTo ?? path);
    // restic ignores a destination that lacks a kind of attribute. One file of each kind reveals it.
    const known = namespaces.size;
    for (const [name] of entry.xattrs) namespaces.add(name.split(".")[0]);
    const isPlainSymlink = target && isUtf8(target) && linkCount === 1 && meta.xattrs.length === 0;
    if (
      (isSpecial(type) && !isPlainSymlink) ||
      isLinked ||
      entry.isSparse ||
      entry.holeBytes !== undefined ||
      namespaces.size > known ||
      Math.abs(meta.mtime.seconds) > SECONDS_MAX ||
      meta.xattrs.some(({ name }) => !isUtf8(name))
    )
      emit(`${JSON.stringify(entry)}\n`);
  };
  walk(rootFd, latin1(directory), visit);
}

/** Completes the restored `directory`. Returns the first thing that its file system cannot store. */
export async function applySupplement(
  rootFd: number,
  directory: string,
  lines: AsyncIterable<string>,
): Promise<string> {
  const sparse = new Set<unknown>();
  const isRestored = (path: string): boolean => `${path}/`.startsWith(`${latin1(directory)}/`);
  let unsupported = "";
  for await (const line of lines) {
    const entry = SupplementEntry.parse(JSON.parse(line));
    if (!isRestored(entry.path)) continue;
    if (!isRestored(entry.linkTo ?? entry.path)) entry.linkTo = undefined;
    if (entry.isSparse) sparse.add(withPath(rootFd, entry.path, statusOf).inodeKey);
    try {
      applyEntry(rootFd, entry);
    } catch (error) {
      const text = `${showPath(bytesOf(entry.path))}: ${describeFailure(error)}`;
      if (!(error instanceof FileFailure && error.errno === ERRNO.EOPNOTSUPP))
        throw new Error(text);
      unsupported ||= text;
    }
  }
  // restic turns all zeros into holes, also those with which a database has reserved space.
  walk(rootFd, "", (fd, path) => {
    if (hasHoles(fd) && !sparse.has(statusOf(fd).inodeKey))
      withPath(rootFd, path, fillHoles, OPEN_TO_CHANGE);
  });
  return unsupported;
}

function applyEntry(rootFd: number, entry: Entry): void {
  const { path, mode, isSparse } = entry;
  if (isSparse) withPath(rootFd, path, punchHoles, OPEN_TO_CHANGE);
  if (isSpecial(mode & file.S_IFMT))
    withPath(rootFd, dirname(path), (fd) => recreate(rootFd, fd, entry));
  const xattrs = entry.xattrs.map(([name, value]) => ({
    name: bytesOf(name),
    value: bytesOf(value),
  }));
  withPath(rootFd, path, (fd) => writeMeta(fd, { ...entry, xattrs }));
}

function recreate(rootFd: number, parentFd: number, entry: Entry): void {
  const { path, mode, rdev, target, linkTo } = entry;
  const nameOf = (fullPath: string): Uint8Array => withNul(bytesOf(basename(fullPath)));
  const name = nameOf(path);
  const { mtime } = statusOf(parentFd);
  // restic leaves sockets out, so the name may be free already.
  file.unlinkat(parentFd, name, 0);
  if (linkTo !== undefined) {
    withPath(rootFd, dirname(linkTo), (fd) =>
      checkCall(file.linkat(fd, nameOf(linkTo), parentFd, name, 0), "link"),
    );
  } else if (target === undefined) checkCall(file.mknodat(parentFd, name, mode, rdev), "mknod");
  else checkCall(file.symlinkat(withNul(bytesOf(target)), parentFd, name), "symlink");
  setMtime(parentFd, mtime, NO_PATH);
}

function allocate(fd: number, mode: number, offset: number, length: number): void {
  const result = length > 0 ? file.fallocate(fd, mode, offset, length) : 0;
  if (result !== -ERRNO.EOPNOTSUPP) checkCall(result, "fallocate");
}

function fillHoles(fd: number): void {
  const meta = readMeta(fd);
  allocate(fd, 0, 0, meta.sizeBytes);
  writeMeta(fd, meta);
}

function punchHoles(fd: number): void {
  let [holeStart, offset] = [0, 0];
  for (let length = 1; length > 0; offset += length) {
    length = checkCall(file.pread(fd, chunk, chunk.length, offset), "read");
    for (let at = 0; at < length; at += PAGE.length) {
      const page = chunk.subarray(at, Math.min(length, at + PAGE.length));
      if (page.equals(PAGE.subarray(0, page.length))) continue;
      allocate(fd, PUNCH_HOLE, holeStart, offset + at - holeStart);
      holeStart = offset + at + page.length;
    }
  }
  allocate(fd, PUNCH_HOLE, holeStart, offset - holeStart);
}
