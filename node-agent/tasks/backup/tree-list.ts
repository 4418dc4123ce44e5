/** Describes a tree as a list of entries, and stores such lists compressed, in constant memory. */
import { closeSync, openSync, readSync, writeFileSync } from "node:fs";
import { gunzipSync, gzipSync } from "node:zlib";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { withNul } from "../../platform/linux/library.ts";
import type { FileTime } from "../../platform/linux/stat.ts";
import type { Position } from "../../storage/archive/replay.ts";
import { isWithin } from "../../storage/fuse/mount-table.ts";
import type { FileId } from "../../storage/operation.ts";
import { metaOf, symlinkTarget } from "../../storage/resync/metadata.ts";
import { entriesOf } from "../../storage/resync/read-directory.ts";
import { FileFailure, pathKey, showPath } from "../../storage/resync/tree.ts";
import { bytesOf, describeFailure, type InodeId, NO_PATH } from "../../storage/undo/inodes.ts";
import { hasHoles, statusOf, writeMeta } from "./file-attributes.ts";

const BATCH_LENGTH = 256 * 1024;

/** All strings of an entry are Latin-1, so that they keep their bytes. */
export type EntryMeta = {
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly rdev: number;
  readonly sizeBytes: number;
  readonly mtime: FileTime;
  readonly xattrs: readonly (readonly [string, string])[];
  readonly target?: string | undefined;
};

/** The records of a log that change one file under one id. */
export type Span = {
  readonly log: string;
  /** The log's number on the way from the base. */
  readonly order: number;
  readonly fileId: FileId;
  readonly first: Position;
  readonly last: Position;
};

/** A file in a *base* (restore-sets.ts), overlaid with the pages that undo logs have saved. */
export type Content = {
  readonly base: string;
  readonly path: string;
  /** Detects a change of a file that is not ours. */
  readonly stamp?: string | undefined;
  /** The archive's changes, which precede `logs`. */
  readonly spans?: readonly Span[];
  /** With `spans`, the file in the base. Absent, with an empty `path`, if the archive has created it. */
  readonly original?: { readonly sizeBytes: number; readonly isSparse: boolean } | undefined;
  /** Oldest first. */
  readonly logs?: readonly (readonly [base: string, inode: InodeId])[];
};

/** A list has each directory before its entries. The root's path is empty. */
export type Entry = {
  readonly path: string;
  readonly meta: EntryMeta;
  readonly linkCount: number;
  /** An earlier name of the same file. */
  readonly linkTo?: string | undefined;
  readonly isSparse: boolean;
  readonly content?: Content | undefined;
};

export type FileEntry = Entry & { readonly content: Content };

export const logBase = (log: string): string => `log:${log}`;

/** All that is needed to read the content. */
export const basesOf = ({ base, spans = [], logs = [] }: Content): string[] => [
  base,
  ...spans.map(({ log }) => logBase(log)),
  ...logs.map(([other]) => other),
];

export const typeOf = ({ mode }: EntryMeta): number => mode & file.S_IFMT;
export const childOf = (directory: string, name: string): string =>
  directory === "" ? name : `${directory}/${name}`;
export const parentOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf("/")));
export const nameIn = (path: string): string => path.slice(path.lastIndexOf("/") + 1);
/** One absolute path is the other, or a folder above it. */
export const areNested = (a: string, b: string): boolean => isWithin(a, b) || isWithin(b, a);
export const cName = (path: string): Uint8Array => withNul(bytesOf(nameIn(path)));

export const namesIn = (directoryFd: number): string[] =>
  Array.from(entriesOf(directoryFd, NO_PATH), ({ name }) => pathKey(name));

/** Changes with every change of the file. */
export const stampOf = ({ inodeKey, ctime }: ReturnType<typeof statusOf>): string =>
  `${inodeKey} ${ctime.seconds}.${ctime.nanoseconds}`;

export function readEntry(fd: number, path: string): Entry {
  const isSparse = hasHoles(fd);
  const status = statusOf(fd);
  const { mode, uid, gid, rdev, sizeBytes, mtime, xattrs } = metaOf(fd, status, NO_PATH);
  const meta: EntryMeta = {
    ...{ mode, uid, gid, rdev, sizeBytes, mtime },
    xattrs: xattrs
      .map(({ name, value }) => [pathKey(name), pathKey(value)] as const)
      .filter(([name]) => name !== "security.selinux"),
    target: status.type === file.S_IFLNK ? pathKey(symlinkTarget(fd, NO_PATH)) : undefined,
  };
  return { path, meta, linkCount: status.type === file.S_IFDIR ? 1 : status.linkCount, isSparse };
}

const keyOf = ({ mode, uid, gid, rdev, sizeBytes, mtime, xattrs, target }: EntryMeta): string =>
  JSON.stringify([
    mode,
    uid,
    gid,
    rdev,
    sizeBytes,
    mtime.seconds,
    mtime.nanoseconds,
    xattrs,
    target,
  ]);
export const isSameMeta = (a: EntryMeta, b: EntryMeta): boolean => keyOf(a) === keyOf(b);

/** False if the file system cannot store the extended attributes. */
export function setMeta(fd: number, meta: EntryMeta): boolean {
  const xattrs = meta.xattrs.map(([name, value]) => ({
    name: bytesOf(name),
    value: bytesOf(value),
  }));
  try {
    writeMeta(fd, { ...meta, xattrs });
    return true;
  } catch (error) {
    if (!(error instanceof FileFailure && error.errno === ERRNO.EOPNOTSUPP)) throw error;
    writeMeta(fd, { ...meta, xattrs: [] });
    return false;
  }
}

/** Creates anything but a regular file. 0 or -errno. */
export function createEntry(directoryFd: number, name: Uint8Array, meta: EntryMeta): number {
  if (typeOf(meta) === file.S_IFDIR) return file.mkdirat(directoryFd, name, 0o700);
  if (meta.target === undefined) return file.mknodat(directoryFd, name, typeOf(meta), meta.rdev);
  return file.symlinkat(withNul(bytesOf(meta.target)), directoryFd, name);
}

/** Unlike AT_EMPTY_PATH, this needs no privilege. 0 or -errno. */
export const linkFile = (fd: number, directoryFd: number, name: Uint8Array): number =>
  file.linkat(file.AT_FDCWD, file.descriptorPath(fd), directoryFd, name, file.AT_SYMLINK_FOLLOW);

/** Adds the path to the failure of a system call. */
export function naming<T>(path: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof FileFailure)) throw error;
    throw new Error(`${showPath(bytesOf(path)) || "."}: ${describeFailure(error)}`);
  }
}

/** The file is a sequence of gzipped JSON arrays, each after its 32-bit length. */
export class ListWriter<T> implements Disposable {
  readonly #fd: number;
  #batch: string[] = [];
  #length = 0;

  constructor(path: string) {
    this.#fd = openSync(path, "w", 0o600);
  }

  add(item: T): void {
    const json = JSON.stringify(item);
    this.#batch.push(json);
    this.#length += json.length;
    if (this.#length >= BATCH_LENGTH) this.flush();
  }

  flush(): void {
    const block = Buffer.concat([Buffer.alloc(4), gzipSync(`[${this.#batch}]`, { level: 3 })]);
    block.writeUInt32LE(block.length - 4);
    writeFileSync(this.#fd, block);
    [this.#batch, this.#length] = [[], 0];
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }
}

export function* readList<T>(path: string): Generator<T> {
  const fd = openSync(path, "r");
  try {
    for (const header = Buffer.alloc(4); readSync(fd, header) > 0; ) {
      const block = Buffer.alloc(header.readUInt32LE());
      readSync(fd, block);
      yield* JSON.parse(String(gunzipSync(block)));
    }
  } finally {
    closeSync(fd);
  }
}
