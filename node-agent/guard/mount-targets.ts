import type { Mount } from "../adapters/linux/mount.ts";
import { findOwnMount } from "../fuse/mount-table.ts";
import type { FenceTargets } from "./fence-order.ts";

/** The mounts that the guard removes for a module with these configured directories. */
export function mountTargets(
  table: readonly Mount[],
  directories: readonly string[],
): Pick<FenceTargets, "mounts" | "ownMounts"> {
  const own = directories.flatMap((directory) => findOwnMount(table, directory) ?? []);
  const isStacked = (mount: Mount): boolean =>
    table.some(({ path, device }) => path === mount.path && device !== mount.device);
  return {
    mounts: own.filter((mount) => !isStacked(mount)).map(({ path }) => path),
    ownMounts: own.map(({ id, device, path }) => ({ id, device, path })),
  };
}
