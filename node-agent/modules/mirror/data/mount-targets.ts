import type { FenceTargets } from "../../../platform/fence-order.ts";
import type { Mount } from "../../../platform/proc/mounts.ts";
import { findOwnMount } from "../../../storage/fuse/mount-table.ts";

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
