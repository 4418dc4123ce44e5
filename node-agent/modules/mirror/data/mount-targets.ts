import type { FenceTargets } from "../../../platform/fence-order.ts";
import type { Mount } from "../../../platform/proc/mounts.ts";
import { findOwnMount } from "../../../storage/fuse/mount-table.ts";

/** The mounts that the guard removes for a module with these configured directories. */
export function mountTargets(
  table: readonly Mount[],
  directories: readonly string[],
): Pick<FenceTargets, "ownMounts"> {
  const own = directories.flatMap((directory) => findOwnMount(table, directory) ?? []);
  return { ownMounts: own.map(({ id, device, path }) => ({ id, device, path })) };
}
