import { type Mount, mountsOf } from "../../platform/proc/mounts.ts";
import { type HeldFile, heldFiles } from "../../platform/proc/process-files.ts";
import { processIds } from "../../platform/proc/process-table.ts";
import { findOwnMount } from "../../storage/fuse/mount-table.ts";

export type MountUser = { readonly processId: number; readonly how: HeldFile["how"] };

/** `own` ignores other file systems: the disk beneath a directory has unrelated users. */
export type MountScope = "own" | "any";

/**
 * Finds the processes that have one of the mounts open, mapped, as root or as working directory.
 * Files are matched by device, so a process's root and mount namespace make no difference.
 */
export function findMountUsers(
  mountPoints: readonly string[],
  found: (user: MountUser) => void,
  scope: MountScope = "any",
): void {
  const mounted = (): ReadonlySet<string> => devicesOf(mountPoints, mountsOf("self"), scope);
  const devices = mounted();
  if (devices.size === 0) return;
  for (const processId of processIds()) {
    for (const { device, how } of heldFiles(processId)) {
      // After an unmount during the scan, the device number may belong to another file system.
      if (!devices.has(device) || !mounted().has(device)) continue;
      found({ processId, how });
      break;
    }
  }
}

/** `major:minor` of the mount at each path: Mirrorfarm's if there is one, otherwise the newest. */
export function devicesOf(
  mountPoints: readonly string[],
  table: readonly Mount[],
  scope: MountScope = "any",
): ReadonlySet<string> {
  const others = scope === "any" ? table : [];
  const mounts = mountPoints.flatMap(
    (path) => findOwnMount(table, path) ?? others.findLast((mount) => mount.path === path) ?? [],
  );
  return new Set(mounts.map(({ device }) => device));
}
