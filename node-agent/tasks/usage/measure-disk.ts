import { realpath, statfs } from "node:fs/promises";
import { parse, resolve } from "node:path";
import type { DiskSpace } from "#model/contract/status/usage.ts";
import { type Mount, readMounts } from "../../platform/proc/mounts.ts";
import { findOwnMount, isWithin, MOUNT_TYPE } from "../../storage/fuse/mount-table.ts";

export type Measurement = {
  /** The same for all directories of one file system. */
  readonly device: string;
  readonly mountPoint: string;
  readonly space: DiskSpace;
};

/** Some network file systems report sizes that a report cannot carry. */
const count = (value: number): number => Math.min(Math.max(0, value), Number.MAX_SAFE_INTEGER);

/** On a replicated mount, `statfs` reports the underlying file system as the application sees it. */
export async function measureDisk(directory: string): Promise<Measurement> {
  const { bsize, blocks, bavail, files, ffree } = await statfs(directory);
  const space = {
    totalBytes: count(blocks * bsize),
    freeBytes: count(bavail * bsize),
    totalInodes: count(files),
    freeInodes: count(ffree),
  };
  if (process.platform === "win32") {
    const { root } = parse(resolve(directory));
    return { device: root, mountPoint: root, space };
  }
  const table = readMounts();
  const path = findOwnMount(table, directory)?.path ?? (await realpath(directory));
  const mount = diskMountOf(table, path);
  return { device: mount?.device ?? path, mountPoint: mount?.path ?? path, space };
}

/** The mount that holds a path without symlinks, beneath any replicated mount. */
export const diskMountOf = (table: readonly Mount[], path: string): Mount | undefined =>
  table
    .filter((mount) => mount.type !== MOUNT_TYPE && isWithin(path, mount.path))
    .sort((a, b) => a.path.length - b.path.length)
    .at(-1);
