/** Finds the files that cannot be replicated on their own, because a copy of them would be unsafe. */

import { type FileHandle, realpath, stat } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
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
  type FileVersion,
  openDirectory,
  pathIn,
  readVersion,
  statOf,
  UnsuitableFile,
} from "./file-version.ts";

const SQLITE_HEADER = "SQLite format 3\0";
/** A program that saves a file closes it sooner. */
const OPEN_MS_MAX = 2_000;

export const describeFileError = (path: string, error: unknown): string =>
  error instanceof UnsuitableFile
    ? `${path} ${error.message}, so it cannot be replicated as a single file: replicate a directory that contains it`
    : `cannot replicate ${path}: ${describeError(error)}`;

export function requireSuitable(directory: FileHandle, name: string, file: FileVersion): void {
  if (file.content.toString("latin1", 0, SQLITE_HEADER.length) === SQLITE_HEADER)
    throw new UnsuitableFile("is a database with a separate journal");
  // Without the ACL, its mask would become the permissions of the group.
  if (getxattr(cString(pathIn(directory, name)), cString("system.posix_acl_access"), null, 0) > 0)
    throw new UnsuitableFile("has an access control list");
}

/** A process that keeps a file open relies on the order of its writes and on fsync. */
export async function requireNoWriter(path: string): Promise<void> {
  const resolved = await realpath(path).catch(() => path);
  const writers = await findWriters(resolved, processIds());
  if (writers.length === 0) return;
  await sleep(OPEN_MS_MAX);
  const [writer] = await findWriters(resolved, writers);
  if (writer !== undefined)
    throw new UnsuitableFile(`is kept open for writing by process ${writer}, like a database`);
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

/** Why this node cannot replicate one of the module's paths as a single file; null if it can. */
export async function checkSingleFiles(config: ModuleConfig): Promise<string | null> {
  if (config.mode !== "mirror") return null;
  if ((config.rfs?.replicated.length ?? 0) > TREES_MAX)
    return `a module can replicate ${TREES_MAX} paths: replace some files with their directory`;
  const declared = settingOf(config, "REPLICATED_FILES");
  for (const { dir: path, toCheck, notReplicated } of config.rfs?.replicated ?? []) {
    if (findOwnMount(readMounts(), path) !== null || isFileMounted(path)) continue;
    const target = await stat(path).catch(() => null);
    if (!declared.includes(path) && (target === null || target.isDirectory())) continue;
    if (isNodeFile(path)) return `${path} belongs to the node, and cannot be replicated`;
    if (toCheck.length + notReplicated.length > 0)
      return `${path} is a file, so it cannot have <tocheck> or <notreplicated>`;
    try {
      if ((await statOf(path))?.isSymbolicLink() === true)
        return `${path} is a symlink: replicate ${await resolveSafely(path)} instead`;
      await using directory = await openDirectory(dirname(path));
      const isMounted = settingOf(config, "MOUNTED_FILES").includes(path);
      // A mounted file may be large, and the running application may be writing to it.
      const file = await readVersion(directory, basename(path)).catch((error: unknown) => {
        if (isMounted && error instanceof UnsuitableFile && error.isTooCostly) return null;
        throw error;
      });
      if (directory === null || file === null) continue;
      requireSuitable(directory, basename(path), file);
      if (!isMounted) await requireNoWriter(path);
    } catch (error) {
      return describeFileError(path, error);
    }
  }
  return null;
}
