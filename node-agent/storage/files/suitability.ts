/** Finds the files that cannot be replicated on their own, because a copy of them would be unsafe. */
import { constants } from "node:fs";
import { type FileHandle, open, opendir, realpath, stat } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { CheckedPath } from "#model/contract/protect/added-paths.ts";
import { isNodeFile } from "#model/directories/single-file.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { settingOf } from "#model/module/variables.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { PROGRAM_MS_MAX } from "#model/shared/time-limits.ts";
import { getxattr } from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import { isOpenForWriting, scanDescriptors } from "../../platform/proc/descriptors.ts";
import { readMounts } from "../../platform/proc/mounts.ts";
import { processIds } from "../../platform/proc/process-table.ts";
import { resolveSafely } from "../../platform/safe-path.ts";
import { findOwnMount } from "../fuse/mount-table.ts";
import { TREES_MAX } from "../stream/operation-codec.ts";
import { isFileMounted } from "./file-mount.ts";
import {
  nullIfMissing,
  openDirectory,
  pathIn,
  readVersion,
  statOf,
  UnsuitableFile,
} from "./file-version.ts";

const { O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants;
const NAME_MAX = 255;
const DATABASE = "is a database with a separate journal";
const SQLITE_HEADER = "SQLite format 3\0";
/** A program that saves a file closes it sooner. */
const OPEN_MS_MAX = 2_000;
const MOUNT =
  "list it in the parameter mounted_files or the variable MOUNTED_FILES too, or replicate a directory that contains it";

/** The file cannot be copied at each change, but it can be mounted. */
export const needsMount = (error: unknown): boolean =>
  error instanceof UnsuitableFile && error.isTooCostly;

export function describeFileError(path: string, error: unknown): string {
  if (!(error instanceof UnsuitableFile))
    return `cannot replicate ${path}: ${describeError(error)}`;
  return needsMount(error)
    ? `${path} ${error.message}, so it cannot be copied at each change`
    : `${path} ${error.message}, so it cannot be replicated as a single file: replicate a directory that contains it`;
}

/** Reads only the header, so the result depends neither on the file's size nor on its writers. */
async function isDatabase(path: string): Promise<boolean> {
  if ((await statOf(path))?.isFile() !== true) return false;
  await using file = await open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK).catch(nullIfMissing);
  const header = Buffer.alloc(SQLITE_HEADER.length);
  await file?.read(header, 0, header.length, 0);
  return header.toString("latin1") === SQLITE_HEADER;
}

export async function requireNoDatabase(path: string): Promise<void> {
  if (await isDatabase(path)) throw new UnsuitableFile(DATABASE);
}

/** `isAtRest`: no process uses the file, so a database is complete unless its journal has data. */
export async function requireSuitable(
  directory: FileHandle | null,
  name: string,
  isAtRest = false,
): Promise<void> {
  if (directory === null) return;
  const path = pathIn(directory, name);
  if (!isAtRest) await requireNoDatabase(path);
  // A new or encrypted database has no header.
  for (const journal of [`${name}-wal`, `${name}-journal`]) {
    const stats =
      Buffer.byteLength(journal) > NAME_MAX ? null : await statOf(pathIn(directory, journal));
    if (stats?.isFile() === true && stats.size > 0) throw new UnsuitableFile(DATABASE);
  }
  const database = /^(.+)-(?:wal|shm|journal)$/s.exec(name)?.[1];
  if (database !== undefined && (await isDatabase(pathIn(directory, database))))
    throw new UnsuitableFile("is the journal of a database");
  // Without the ACL, its mask would become the permissions of the group.
  if (getxattr(cString(path), cString("system.posix_acl_access"), null, 0) > 0)
    throw new UnsuitableFile("has an access control list");
}

/** Why no module can replicate the file on its own. An installation reports any other error. */
export async function findUnsuitability(path: string): Promise<string | undefined> {
  try {
    await using directory = await openDirectory(dirname(path));
    await requireSuitable(directory, basename(path));
    return undefined;
  } catch (error) {
    return error instanceof UnsuitableFile ? error.message : undefined;
  }
}

/** A process that keeps a file open relies on the order of its writes and on fsync. */
export async function requireNoWriter(path: string): Promise<void> {
  const resolved = await realpath(path).catch(() => path);
  const writers = await findWriters(resolved, processIds());
  if (writers.length === 0) return;
  await sleep(OPEN_MS_MAX);
  const [writer] = await findWriters(resolved, writers);
  if (writer !== undefined)
    throw new UnsuitableFile(`is kept open for writing by process ${writer}, like a database`, {
      isTooCostly: true,
    });
}

/** Compares names only, because stat(2) on a descriptor of a fenced mount would block. */
async function findWriters(path: string, candidates: readonly number[]): Promise<number[]> {
  const deadline = AbortSignal.timeout(PROGRAM_MS_MAX);
  const writers: number[] = [];
  for (const id of candidates) {
    for await (const { link, target } of scanDescriptors(id)) {
      if (deadline.aborted) throw new Error("the search for its writers timed out");
      if (target === path && isOpenForWriting(link)) writers.push(id);
    }
  }
  return writers;
}

type FileLists = Readonly<Record<"paths" | "declared" | "mounted", readonly string[]>>;

/** Why this node cannot replicate one of the module's paths as a single file; null if it can. */
export async function checkSingleFiles(config: ModuleConfig): Promise<string | null> {
  if (config.mode !== "mirror") return null;
  const replicated = config.rfs?.replicated ?? [];
  const checked = await checkPaths({
    paths: replicated.map(({ dir }) => dir),
    declared: settingOf(config, "REPLICATED_FILES"),
    mounted: settingOf(config, "MOUNTED_FILES"),
  });
  for (const [index, { path, type, refusal, fix }] of checked.entries()) {
    const { toCheck = [], notReplicated = [] } = replicated[index] ?? {};
    if (type === "file" && toCheck.length + notReplicated.length > 0)
      return `${path} is a file, so it cannot have <tocheck> or <notreplicated>`;
    if (refusal !== undefined) return fix === "mount" ? `${refusal}: ${MOUNT}` : refusal;
  }
  return null;
}

/** `module path add` asks for this check too, so that no node refuses after another has stopped. */
export async function checkPaths(lists: FileLists): Promise<CheckedPath[]> {
  const refusal = `a module can replicate ${TREES_MAX} paths: replace some files with their directory`;
  const checked: CheckedPath[] = [];
  for (const [index, path] of lists.paths.entries())
    checked.push({ path, ...(index < TREES_MAX ? await checkPath(path, lists) : { refusal }) });
  return checked;
}

async function checkPath(
  path: string,
  { declared, mounted }: FileLists,
): Promise<Omit<CheckedPath, "path">> {
  if (findOwnMount(readMounts(), path) !== null || isFileMounted(path)) return {};
  const target = await stat(path).catch(() => null);
  if (!declared.includes(path) && (target === null || target.isDirectory()))
    return target !== null && (await hasEntries(path)) ? { type: "directory" } : {};
  const type = "file";
  if (isNodeFile(path))
    return { type, refusal: `${path} belongs to the node, and cannot be replicated` };
  try {
    const stats = await statOf(path);
    if (stats?.isSymbolicLink() === true) {
      const refusal = `${path} is a symlink: replicate ${await resolveSafely(path)} instead`;
      return { type, refusal };
    }
    await using directory = await openDirectory(dirname(path));
    if (stats?.isFile() === false) throw new UnsuitableFile("is not a regular file");
    await requireSuitable(directory, basename(path));
    // A mounted file may be large, and the running application may be writing to it.
    if (stats === null || mounted.includes(path)) return { type };
    await readVersion(directory, basename(path));
    await requireNoWriter(path);
    return { type };
  } catch (error) {
    const refusal = describeFileError(path, error);
    if (!(error instanceof UnsuitableFile)) return { type, refusal };
    return { type, refusal, fix: needsMount(error) ? "mount" : "move" };
  }
}

async function hasEntries(path: string): Promise<boolean> {
  await using directory = await opendir(path).catch(() => null);
  return (await directory?.read()) != null;
}
