/** Reads and atomically replaces a file. Asynchronous, because the agent also uses it on mounts. */
import { createHash } from "node:crypto";
import { type BigIntStats, constants } from "node:fs";
import { type FileHandle, lstat, mkdir, open, readdir, rename, rm, statfs } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { type Digest, FILE_BYTES_MAX } from "#model/directories/single-file.ts";
import { bytesText } from "#model/shared/quantity-text.ts";
import { getxattr, setxattr } from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import { pathThrough } from "../../platform/proc/links.ts";
import { DIRECTORY, openSafely } from "../../platform/safe-path.ts";

const { O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants;
const DIRECTORY_ITSELF = O_RDONLY | O_DIRECTORY | O_NOFOLLOW;
const READ_ATTEMPTS = 5;
const PIECE_BYTES = 1024 * 1024;
const LABEL = "security.selinux";
const LABEL_BYTES_MAX = 256;

export const ANY_SIZE = Number.POSITIVE_INFINITY;

export type FileVersion = {
  /** Only the beginning if `source` is set. */
  readonly content: Buffer;
  /** The path of a file above `FILE_BYTES_MAX`, valid while its directory is open. */
  readonly source?: string;
  readonly stats: BigIntStats;
  readonly digest: string;
};

/** The file cannot be replicated on its own. The message continues a sentence about its path. */
export class UnsuitableFile extends Error {
  /** Only copying it at each change is the obstacle, which a mount avoids. */
  readonly isTooCostly: boolean;

  constructor(message: string, { isTooCostly = false } = {}) {
    super(message);
    this.isTooCostly = isTooCostly;
  }
}

export const digestOf = (version: FileVersion | null): Digest => version?.digest ?? null;

export const pathIn = (directory: FileHandle, name: string): string =>
  `${pathThrough(directory.fd)}/${name}`;

export function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === "ENOENT") return null;
  throw error;
}

export const statOf = (path: string): Promise<BigIntStats | null> =>
  lstat(path, { bigint: true }).catch(nullIfMissing);

/** Changes with every write and every replacement, within the resolution of the ctime. */
export const signatureOf = (stats: BigIntStats | null | undefined): string =>
  stats == null ? "" : `${stats.ino} ${stats.size} ${stats.ctimeNs}`;

type Permissions = { readonly uid: number; readonly gid: number; readonly mode: number };

/**
 * Null if the directory does not exist. With `permissions`, which are listed by path, missing
 * directories are created.
 */
export async function openDirectory(
  path: string,
  permissions?: Readonly<Record<string, Permissions>>,
): Promise<FileHandle | null> {
  const found = await openSafely(path, DIRECTORY).catch(nullIfMissing);
  if (found !== null) return found;
  await using parent = await openDirectory(dirname(path), permissions);
  if (parent === null) return null;
  const name = basename(path);
  if ((await statOf(pathIn(parent, name)))?.isSymbolicLink() === true)
    throw new Error(`the symlink ${name} leads to no directory`);
  if (permissions === undefined) return null;
  await createDirectory(parent, name, permissions[path]);
  return await openSafely(path, DIRECTORY);
}

async function createDirectory(
  parent: FileHandle,
  name: string,
  permissions: Permissions | undefined,
): Promise<void> {
  await mkdir(pathIn(parent, name), permissions?.mode ?? 0o755);
  if (permissions !== undefined) {
    await using created = await open(pathIn(parent, name), DIRECTORY_ITSELF);
    if ((await readdir(pathIn(created, "."))).length > 0)
      throw new Error(`the new directory ${name} was replaced`);
    await created.chown(permissions.uid, permissions.gid);
    await created.chmod(permissions.mode);
    await created.sync();
  }
  await parent.sync();
}

export function requireSize(bytes: number, bytesMax: number): void {
  if (bytes > bytesMax)
    throw new UnsuitableFile(`is larger than ${bytesMax / 2 ** 20} MiB`, { isTooCostly: true });
}

/** Null if the file does not exist. Never returns content that was written to during the read. */
export async function readVersion(
  directory: FileHandle | null,
  name: string,
  bytesMax = FILE_BYTES_MAX,
): Promise<FileVersion | null> {
  if (directory === null) return null;
  const path = pathIn(directory, name);
  for (let attempt = 0; attempt < READ_ATTEMPTS; attempt += 1) {
    const stats = await statOf(path);
    if (stats === null) return null;
    if (!stats.isFile()) throw new UnsuitableFile("is not a regular file");
    requireSize(Number(stats.size), bytesMax);
    await using file = await open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK).catch(nullIfMissing);
    if (file === null) continue;
    const content = Buffer.alloc(Math.min(Number(stats.size), FILE_BYTES_MAX));
    const { bytesRead } = await file.read(content, 0, content.length, 0);
    const hash = createHash("sha256")
      .update(`${stats.uid} ${stats.gid} ${stats.mode}\n`)
      .update(content);
    for await (const piece of restOf(file, stats)) hash.update(piece);
    const after = await file.stat({ bigint: true });
    if (bytesRead < content.length || signatureOf(after) !== signatureOf(stats)) continue;
    return {
      content,
      stats,
      digest: hash.digest("hex"),
      ...(stats.size > FILE_BYTES_MAX && { source: path }),
    };
  }
  throw new UnsuitableFile("changes faster than it can be read", { isTooCostly: true });
}

/** The bytes after the first `FILE_BYTES_MAX`. */
function restOf(
  file: FileHandle,
  { size }: BigIntStats,
): AsyncIterable<Buffer> | readonly Buffer[] {
  if (size <= FILE_BYTES_MAX) return [];
  const range = { start: FILE_BYTES_MAX, end: Number(size) - 1 };
  return file.createReadStream({ ...range, highWaterMark: PIECE_BYTES, autoClose: false });
}

export async function flushFile(directory: FileHandle | null, name: string): Promise<void> {
  if (directory === null) return;
  const flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK;
  await using file = await open(pathIn(directory, name), flags).catch(nullIfMissing);
  await file?.sync();
  await directory.sync();
}

/**
 * Durably replaces the file, or deletes it if `version` is null. With `replaced`, the file is a
 * local one: it keeps its SELinux label, and the result is false if it is no longer that version.
 */
export async function writeVersion(
  directory: FileHandle,
  name: string,
  version: FileVersion | null,
  replaced?: FileVersion | null,
): Promise<boolean> {
  const path = pathIn(directory, name);
  const suffix = createHash("sha256").update(name).digest("hex").slice(0, 8);
  const temporary = pathIn(directory, `.mirrorfarm-${suffix}`);
  await rm(temporary, { force: true });
  try {
    if (version !== null) await create(temporary, version, replaced ? path : null);
    if (replaced !== undefined && signatureOf(await statOf(path)) !== signatureOf(replaced?.stats))
      return false;
    await (version === null ? rm(path, { force: true }) : rename(temporary, path));
    await directory.sync();
    return true;
  } finally {
    await rm(temporary, { force: true });
  }
}

async function create(
  path: string,
  { content, stats, source }: FileVersion,
  labelFrom: string | null,
): Promise<void> {
  if (source !== undefined) {
    // Each retry would otherwise fill a disk that other programs need.
    const { bfree, bsize } = await statfs(dirname(path));
    if (stats.size > bfree * bsize)
      throw new Error(`no space is left for a copy of ${bytesText(Number(stats.size))}`);
  }
  await using file = await open(path, "wx", 0o600);
  await file.writeFile(content);
  if (source !== undefined) {
    await using from = await open(source, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    const isSame = async (): Promise<boolean> =>
      signatureOf(await from.stat({ bigint: true })) === signatureOf(stats);
    if (await isSame()) for await (const piece of restOf(from, stats)) await file.writeFile(piece);
    if (!(await isSame())) throw new Error("it has changed during the copy");
  }
  if (labelFrom !== null) copyLabel(labelFrom, pathThrough(file.fd));
  await file.chown(Number(stats.uid), Number(stats.gid));
  await file.chmod(Number(stats.mode) & 0o7777);
  await file.utimes(stats.atime, stats.mtime);
  await file.sync();
}

/** If this fails, the file has its directory's default label. */
function copyLabel(from: string, to: string): void {
  const label = new Uint8Array(LABEL_BYTES_MAX);
  const length = getxattr(cString(from), cString(LABEL), label, label.length);
  if (length > 0) setxattr(cString(to), cString(LABEL), label, length, 0);
}
