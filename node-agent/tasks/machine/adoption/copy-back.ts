/** Copies a machine's changes back to its source's own files. Safe to repeat. */

import { existsSync } from "node:fs";
import { REPLACED_FOLDER } from "#model/machine/adoption/divide-files.ts";
import { bootId } from "../../../platform/proc/host-state.ts";
import { awaitRelease } from "../../../storage/image/loop-devices.ts";
import { childOf, parentOf } from "../../../storage/tree/entries.ts";
import { bytesOf } from "../../../storage/tree/tree.ts";
import { batchesOf, Copier, type Wanted } from "../copier/copier.ts";
import { unlocked } from "../copier/file-flags.ts";
import { textFile } from "../copier/text-files.ts";
import { type AdoptionRecord, imageOf } from "../source/adoption.ts";
import type { Source } from "../source/source.ts";
import { adopt, closeImage, imageFiles, openImage } from "../source/views.ts";
import { loadFlags, saveFlags } from "./lists.ts";
import { byDisk, type Changes, findChanges, topOf } from "./machine-changes.ts";
import { requireRoom } from "./require-room.ts";

/** The flags that the source's files had before any attempt lifted them. */
const LIFTED = "lifted.flags";
const HELD_LIST = "not-copied.txt";

/** Links the originals into a folder on each disk, which takes no time, and lists what stays behind. */
async function keepOriginals(
  { disks, jobId }: AdoptionRecord,
  { writer }: Source,
  paths: readonly string[],
  held: readonly string[],
): Promise<void> {
  const folder = REPLACED_FOLDER + jobId;
  for (const [disk, some] of byDisk(disks, paths)) {
    const top = topOf(disk);
    const below = (path: string): string => `files/${path.slice(top.length).replace(/^\//u, "")}`;
    for (const batch of batchesOf(some))
      await writer.keep(
        childOf(top, folder),
        batch.map((path) => [path, below(path)]),
      );
  }
  if (held.length === 0) return;
  await writer.keep(folder, []);
  const list = bytesOf(held.map((path) => `/${path}\n`).join(""));
  await writer.put([textFile(`/${folder}/${HELD_LIST}`, list)]);
}

/** The machine may have linked files that lie on different disks. */
function filesOf({ disks }: AdoptionRecord, { changed }: Changes): Wanted[] {
  return [...byDisk(disks, [...changed.keys()]).values()].flatMap((paths) => {
    const stamps = paths
      .flatMap((path) => changed.get(path) ?? [])
      .filter(({ type }) => type !== "d");
    return [...Map.groupBy(stamps, ({ key }) => key)].map(([key, all]) => {
      return { key, type: all[0]?.type ?? "", names: all.map(({ path }) => path), isSame: false };
    });
  });
}

/** Needs both views. Returns the text of the result. */
export async function applyChanges(
  record: AdoptionRecord,
  source: Source,
  copier: Copier,
  changes: Changes,
): Promise<string> {
  const [{ changed, deleted, held }, { reader, writer }] = [changes, source];
  // A repetition would count the copies that it replaces.
  if (!existsSync(LIFTED)) await requireRoom(record, source, changes, 0);
  const touched = [...changed.keys(), ...deleted];
  const parents = [...new Set(touched.map(parentOf))];
  const around = new Set([...touched, ...parents, ...record.disks.map(topOf)]);
  const lifted = new Map([...(await reader.flags([...around])), ...loadFlags(LIFTED)]);
  const directories = [...changed.keys()].filter((path) => changed.get(path)?.type === "d").sort();
  const flags = new Map(lifted);
  saveFlags(LIFTED, lifted);
  try {
    await writer.setFlags(unlocked(lifted));
    await writer.removeDrafts(parents);
    await keepOriginals(record, source, touched, held);
    await source.system.flush(record.disks);
    const isInTheWay = (path: string): boolean =>
      path !== "" && ((changed.get(path)?.type ?? "d") !== "d" || isInTheWay(parentOf(path)));
    await writer.removeIfEmpty(deleted.filter(isInTheWay));
    await writer.makeDirectories(directories);
    const copied = await copier.copy(filesOf(record, changes), []);
    // These deletions come last, so that a renamed file always exists under one of its names.
    await writer.removeIfEmpty(deleted);
    const finished = await copier.copy([], directories);
    for (const path of changed.keys()) if (flags.has(path)) flags.set(path, 0);
    for (const [path, one] of [...copied.flags, ...finished.flags]) flags.set(path, one);
  } catch (error) {
    // They may have filled the disk.
    await writer.removeDrafts(parents);
    throw error;
  } finally {
    await writer.setFlags(flags);
  }
  await source.system.flush(record.disks);
  const note =
    held.length > 0 ? `. System files that were skipped: ${held.length}, see ${HELD_LIST}` : "";
  return `Copied back: ${changed.size - directories.length} changed, ${deleted.length} deleted${note}.`;
}

export async function copyBack(record: AdoptionRecord, source: Source): Promise<string> {
  await source.system.view("rw", record.disks);
  await awaitRelease(imageOf(record));
  const isClean =
    (await adopt("state", imageOf(record))).trim() === "clean" && record.bootId === bootId();
  await openImage(imageOf(record));
  await adopt("trim");
  const copier = await Copier.open(imageFiles, source);
  const changes = await findChanges(record, source, isClean);
  const result = await applyChanges(record, source, copier, changes);
  await closeImage(imageOf(record));
  return result;
}
