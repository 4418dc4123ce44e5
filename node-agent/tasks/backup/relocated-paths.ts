/** A copy of a backup from a node whose environment gives the replicated directories other paths. */
import { lstat, mkdir, readdir, rename, rmdir } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import { areNested } from "#model/backup/match-paths.ts";
import { isWithin } from "../../storage/fuse/mount-table.ts";
import { exists, runTool } from "../../storage/restore/restore-disk.ts";
import type { BackupPath } from "./backup-paths.ts";

/** The directories that are stored under another path, and have anything of `only`. */
export const relocatedIn = (paths: readonly BackupPath[], only = "/"): BackupPath[] =>
  paths.filter(
    ({ kind, path, storedAt }) =>
      kind === "directory" && path !== storedAt && areNested(path, only),
  );

/** The part of the backup that has all of `only`. Undefined for the whole backup. */
export function storedPartOf(
  relocated: readonly BackupPath[],
  only: string | undefined,
): string | undefined {
  if (only === undefined || relocated.length === 0) return only;
  const outer = relocated.find(({ path }) => isWithin(only, path));
  return outer && join(outer.storedAt, relative(outer.path, only));
}

/** Creates the missing parents of `path` below `files`. They are private, because they may be what protects it. */
export async function makeParents(files: string, path: string): Promise<void> {
  let parent = files;
  for (const name of dirname(path).split("/")) {
    parent = join(parent, name);
    if (!(await exists(parent))) await mkdir(parent, 0o700);
    if (!(await lstat(parent)).isDirectory())
      throw new Error(`a parent of ${path} is no directory`);
  }
}

async function removeEmptyParents(files: string, path: string): Promise<void> {
  for (let parent = dirname(path); parent !== "/"; parent = dirname(parent)) {
    if ((await readdir(join(files, parent))).length > 0) return;
    await rmdir(join(files, parent));
  }
}

/** Moves the directories in the copy `files` to this node's paths. */
export async function relocate(files: string, relocated: readonly BackupPath[]): Promise<void> {
  const parked = new Map<string, string>();
  // All are moved out first, because one may take the path of another.
  for (const { path, storedAt } of relocated) {
    if (!(await exists(join(files, storedAt)))) continue;
    // A symlink among the parents would lead out of the copy.
    await makeParents(files, storedAt);
    const folder = join(files, `../relocated-${parked.size}`);
    await rename(join(files, storedAt), folder);
    await removeEmptyParents(files, storedAt);
    parked.set(path, folder);
  }
  for (const [path, folder] of parked) {
    await makeParents(files, path);
    await rename(folder, join(files, path));
  }
}

/** Puts a single file at its own path. */
export async function copySingleFile(
  { path, storedAt }: BackupPath,
  from: string,
  files: string,
): Promise<void> {
  const stored = join(storedAt, basename(storedAt));
  if (!(await exists(join(from, stored)))) return;
  // A symlink among the parents would lead out of the copy.
  await makeParents(from, stored);
  await makeParents(files, path);
  await runTool("cp", "-aT", "--", join(from, stored), join(files, path));
}
