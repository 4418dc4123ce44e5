/** Checks that a machine's changes can be copied back, before a rollback changes anything. */

import { fstatSync, statfsSync } from "node:fs";
import { findRunningMachine } from "../../../modules/machine/running-machine.ts";
import { bytesOf, OPEN_ENTRY } from "../../../storage/tree/tree.ts";
import { withTree } from "../copier/file-reader.ts";
import { type AdoptionRecord, diskOfData } from "../source/adoption.ts";
import { openSource, type Source } from "../source/source.ts";
import { IMAGE_VIEW, shareImage } from "../source/views.ts";
import { byDisk, type Changes, findChanges } from "./machine-changes.ts";

const SECTOR_BYTES = 512;

/** The replaced files are kept, so they free nothing. A trim of the image will free `trimBytes`. */
export async function requireRoom(
  record: AdoptionRecord,
  { system }: Source,
  { changed, deleted }: Changes,
  trimBytes: number,
): Promise<void> {
  for (const [disk, paths] of byDisk(record.disks, [...changed.keys(), ...deleted])) {
    const sizes = new Map<number, number>();
    withTree(IMAGE_VIEW, (image) => {
      for (const path of paths)
        image.with(bytesOf(path), OPEN_ENTRY, (fd) => {
          const { ino, blocks } = fstatSync(fd);
          sizes.set(ino, blocks * SECTOR_BYTES);
        });
    });
    const bytes = sizes.values().reduce((sum, one) => sum + one, 0);
    const freedBytes = disk === diskOfData(record) ? trimBytes : 0;
    await system.requireRoom({ disk, bytes, inodes: sizes.size, freedBytes });
  }
}

/** Only for this node's own system: another server has no address while the machine runs. */
export async function checkRunningMachine(record: AdoptionRecord): Promise<string> {
  const machine = findRunningMachine(record.moduleId);
  if (machine === null) return "No machine serves.";
  await shareImage(machine);
  const source = await openSource(record);
  await source.system.view("rw", record.disks);
  const { bfree, bsize } = statfsSync(IMAGE_VIEW);
  await requireRoom(record, source, await findChanges(record, source, true), bfree * bsize);
  return "The changes fit.";
}
