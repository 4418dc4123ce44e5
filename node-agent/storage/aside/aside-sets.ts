/**
 * Reads the *sets* that aside.ts writes: one folder per resync, with the files that it saved
 * instead of overwriting them. The CLI uses this file, so it loads no native code.
 */
import { createReadStream } from "node:fs";
import { readdir, readFile, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import * as z from "zod/mini";
import { Id } from "#model/contract/common.ts";
import type { AsideSet } from "#model/contract/status/aside.ts";
import { LOST_WRITES_FILE } from "#model/replication/lost-writes-file.ts";
import { readRecord } from "../../platform/atomic-file.ts";
import { fileOfStore } from "../../platform/file-stores.ts";

/** Suffix of the symlink from a set to its files on the data disk, as in `1.disk`. */
export const ON_DATA_DISK = ".disk";
/** Suffix of a folder that was moved from the data disk into its set, as in `1.evacuated`. */
export const EVACUATED = ".evacuated";
/** Suffix of a sparse file that has only some blocks of its original. */
export const BLOCKS_SUFFIX = ".blocks";
/** The origin of files from inside a machine. Their paths mean nothing on the node. */
export const IN_MACHINE = "";

/** Marks the set of a restore, whose parts only storage/restore/restore-sets.ts can read. */
export const RESTORE_SET = "restore.json";

const UndoableSet = z.object({ jobId: Id, isIncomplete: z.optional(z.literal(false)) });

export type StoredSet = Pick<AsideSet, "id" | "atMs" | "folder">;

/** For `catch`: a missing file gives null, and any other error is thrown. */
function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === "ENOENT" || error.code === "ENOTDIR") return null;
  throw error;
}

/** The sets in a module's folder of the state directory, newest first. */
export async function storedSets(moduleFolder: string): Promise<StoredSet[]> {
  const root = join(moduleFolder, "aside");
  const sets: StoredSet[] = [];
  for (const id of (await readdir(root).catch(nullIfMissing)) ?? []) {
    const folder = join(root, id);
    const list = await stat(join(folder, "LIST")).catch(nullIfMissing);
    if (list !== null) sets.push({ id, folder, atMs: Math.floor(list.mtimeMs) });
  }
  return sets.sort((a, b) => b.atMs - a.atMs);
}

export const isRestoreSet = async ({ folder }: StoredSet): Promise<boolean> =>
  (await stat(join(folder, RESTORE_SET)).catch(nullIfMissing)) !== null;

/** The id of the first set that may hold acknowledged writes which the primary lacks. */
export async function findLostWritesSet(sets: readonly StoredSet[]): Promise<string | null> {
  for (const { id, folder } of sets) {
    if ((await stat(join(folder, LOST_WRITES_FILE)).catch(nullIfMissing)) !== null) return id;
  }
  return null;
}

/** The replicated directory that each numbered folder came from; null if the set does not say. */
export async function originsOf({ folder }: StoredSet): Promise<Map<string, string | null>> {
  const origins = new Map<string, string | null>();
  for (const name of await readdir(folder)) {
    if (!/^\d+$/.test(name)) continue;
    const origin = await readFile(join(folder, `${name}.path`), "utf8").catch(nullIfMissing);
    const file = fileOfStore(join(folder, "..", ".."), origin ?? "");
    origins.set(name, file === null ? origin : dirname(file));
  }
  return origins;
}

export async function linksOf({ folder }: StoredSet): Promise<string[]> {
  const names = (await readdir(folder)).filter((name) => name.endsWith(ON_DATA_DISK));
  return names.map((name) => join(folder, name));
}

/** The folders and symlinks that hold the entries of one tree. */
export async function partsOf({ folder }: StoredSet, tree: string): Promise<string[]> {
  const names = await readdir(folder);
  const other = [tree + EVACUATED, tree + ON_DATA_DISK].find((name) => names.includes(name));
  return (other === undefined ? [tree] : [other, tree]).map((name) => join(folder, name));
}

/** The job whose undo can use the set. */
function restoreJobOf({ folder }: StoredSet): string | undefined {
  const record = readRecord(join(folder, RESTORE_SET));
  return UndoableSet.safeParse(record.kind === "read" ? record.value : null).data?.jobId;
}

export async function describeSet(set: StoredSet, pathsMax: number): Promise<AsideSet> {
  const origins = await originsOf(set);
  const paths: string[] = [];
  let entries = 0;
  for await (const line of createInterface(createReadStream(join(set.folder, "LIST")))) {
    const [, tree, path] = /^\w+ (\d+) (.*)$/s.exec(line) ?? [];
    if (tree === undefined) continue;
    entries += 1;
    if (paths.length < pathsMax) paths.push(`${origins.get(tree) ?? tree}/${path}`);
  }
  const restoreJobId = restoreJobOf(set);
  return { ...set, entries, paths, ...(restoreJobId && { restoreJobId }) };
}
