/**
 * The set-aside set of a restore (storage/aside/set-writer.ts has the format of sets). Its parts are the
 * restore's working folders, and describe the previous files relative to *bases*:
 *
 * - `backup:ID`: a backup in the module's repository.
 * - `log:ID`: a log of the archive in the same repository.
 * - `set:ID-N`: a part of this set, or of the set that an undo has restored.
 * - `directory:PATH`: the source of `--from-directory`, if the disk had no room for a copy of it.
 */

import { join } from "node:path";
import * as z from "zod/mini";
import { readRecord, writeRecordAsync } from "../../platform/atomic-file.ts";
import { EVACUATED, RESTORE_SET, storedSets } from "../aside/aside-sets.ts";
import { SetWriter } from "../aside/set-writer.ts";
import { ASIDE_FOLDER } from "../exclusions.ts";
import { NO_PATH } from "../tree/tree.ts";
import type { Bases } from "./delta-source.ts";
import { exists, openDirectories, openRestoreFolder, resolved, runTool } from "./restore-disk.ts";

const SetRecord = z.object({
  jobId: z.string(),
  paths: z.array(z.string()),
  bases: z.array(z.string()),
  /** The files were in the middle of a resync or a restore, so no application has had them. */
  isIncomplete: z.optional(z.boolean()),
});
export type RestoreSet = z.infer<typeof SetRecord> & { readonly id: string };

export const partName = (setId: string, index: number): string => `${setId}-${index + 1}`;
export const partBase = (setId: string, index: number): string => `set:${partName(setId, index)}`;

export const backupIdsOf = (bases: readonly string[]): string[] =>
  bases.flatMap((base) => /^backup:(.*)/.exec(base)?.[1] ?? []);

export const logIdsOf = (bases: readonly string[]): string[] =>
  bases.flatMap((base) => /^log:(.*)/.exec(base)?.[1] ?? []);

/** The set builds on a backup or a directory, and not only on sets. */
export const needsSource = ({ bases }: RestoreSet): boolean =>
  bases.some((base) => !base.startsWith("set:"));

export function readChecked<T>(path: string, schema: z.ZodMiniType<T>): T | undefined {
  const record = readRecord(path);
  return schema.safeParse(record.kind === "read" ? record.value : null).data;
}

/** Newest first. `folder` is the module's folder in the state directory. */
export async function restoreSets(folder: string): Promise<RestoreSet[]> {
  return (await storedSets(folder)).flatMap(({ id, folder: setFolder }) => {
    const record = readChecked(join(setFolder, RESTORE_SET), SetRecord);
    return record === undefined ? [] : { ...record, id };
  });
}

/** Safe to repeat. The set exists once its `LIST` does. */
export async function registerSet(folder: string, { id, ...record }: RestoreSet): Promise<void> {
  const { paths } = record;
  const set = new SetWriter(join(folder, "aside", id));
  for (const [index, path] of paths.entries()) {
    set.addTree(index, path);
    set.linkPart(index, join(resolved(path), ASIDE_FOLDER, partName(id, index)));
  }
  await writeRecordAsync(join(set.folder, RESTORE_SET), record);
  set.complete(paths.map((_, index) => ["moved", index, NO_PATH.path]));
  await runTool("sync", "-f", set.folder);
}

/** Opens the set's parts and all of its bases, except those in the repository and those of paths that are not needed. */
export async function openBases(
  folder: string,
  set: RestoreSet,
  handles: AsyncDisposableStack,
  isNeeded: (path: string) => boolean = () => true,
): Promise<Bases> {
  const sets = await restoreSets(folder);
  const bases: Record<string, string> = {};
  for (const base of new Set([...set.bases, ...set.paths.map((_, at) => partBase(set.id, at))])) {
    if (base.startsWith("directory:")) bases[base] = base.slice("directory:".length);
    const [, id, number] = /^set:(\w+)-(\d+)$/.exec(base) ?? [];
    if (id === undefined) continue;
    const index = Number(number) - 1;
    const path = sets.find((one) => one.id === id)?.paths[index];
    if (path === undefined)
      throw new Error(
        `set ${set.id.slice(0, 8)} builds on set ${id.slice(0, 8)}, which was purged`,
      );
    if (!isNeeded(path) && !(await exists(path))) continue;
    let part = join(folder, "aside", id, number + EVACUATED);
    if (!(await exists(part)))
      part = join((await openDirectories([path], handles))[0]?.hidden ?? "", partName(id, index));
    if (!isNeeded(path) && !(await exists(part))) continue;
    if (!(await exists(part)))
      throw new Error(`set ${id.slice(0, 8)} is not in ${path}: mount its disk`);
    bases[base] = await openRestoreFolder(part, handles);
  }
  return bases;
}
