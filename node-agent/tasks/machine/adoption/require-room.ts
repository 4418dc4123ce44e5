/** Checks that a machine's changes can be copied back, before a rollback changes anything. */

import { accessSync, constants, fstatSync, statfsSync } from "node:fs";
import { bytesText } from "#model/shared/quantity-text.ts";
import { findRunningMachine } from "../../../modules/machine/running-machine.ts";
import { readMounts } from "../../../platform/proc/mounts.ts";
import { bytesOf, OPEN_ENTRY } from "../../../storage/tree/tree.ts";
import { type AdoptionRecord, diskOfData } from "./adoption.ts";
import { byDisk, type Changes, findChanges } from "./machine-changes.ts";
import { adopt, IMAGE_VIEW, NODE_VIEW, shareImage, withTree } from "./views.ts";

/** For the records, and for the services' start. */
const SPARE_BYTES = 8 * 2 ** 20;
const SECTOR_BYTES = 512;

/** The files would otherwise land below the mount point of a missing disk. */
export function requireDisks({ disks }: AdoptionRecord): void {
  const mounted = readMounts().map(({ path }) => path);
  const missing = disks.find((disk) => !mounted.includes(disk));
  if (missing !== undefined) throw new Error(`${missing} is not mounted`);
}

function isReadOnly(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return false;
  } catch (error) {
    return error instanceof Error && "code" in error && error.code === "EROFS";
  }
}

/** The replaced files are kept, so they free nothing. A trim of the image will free `trimBytes`. */
export function requireRoom(record: AdoptionRecord, changes: Changes, trimBytes: number): void {
  const { changed, deleted } = changes;
  for (const [disk, paths] of byDisk(record.disks, [...changed.keys(), ...deleted])) {
    if (isReadOnly(NODE_VIEW + disk)) throw new Error(`${disk} is read-only`);
    const sizes = new Map<number, number>();
    withTree(IMAGE_VIEW, (image) => {
      for (const path of paths)
        image.with(bytesOf(path), OPEN_ENTRY, (fd) => {
          const { ino, blocks } = fstatSync(fd);
          sizes.set(ino, blocks * SECTOR_BYTES);
        });
    });
    const needed = [...sizes.values()].reduce((sum, bytes) => sum + bytes, SPARE_BYTES);
    const { bfree, bsize, files, ffree } = statfsSync(NODE_VIEW + disk);
    const free = bfree * bsize + (disk === diskOfData(record) ? trimBytes : 0);
    if (needed > free)
      throw new Error(
        `the changes need ${bytesText(needed)} on ${disk}, which has ${bytesText(free)} free`,
      );
    // btrfs reports no inodes.
    if (files > 0 && sizes.size > ffree)
      throw new Error(`the changes need ${sizes.size} inodes on ${disk}, which has ${ffree} free`);
  }
}

export async function checkRunningMachine(record: AdoptionRecord): Promise<string> {
  const machine = findRunningMachine(record.moduleId);
  if (machine === null) return "No machine serves.";
  await shareImage(machine);
  requireDisks(record);
  await adopt("view", "rw", ...record.disks);
  const { bfree, bsize } = statfsSync(IMAGE_VIEW);
  requireRoom(record, await findChanges(record, true), bfree * bsize);
  return "The changes fit.";
}
