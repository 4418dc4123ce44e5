/** Finds the replication mounts in the mount table, and the paths that bypass them. */

import { join, relative } from "node:path";
import type { Mount } from "../../platform/proc/mounts.ts";

export const MOUNT_SUBTYPE = "mirrorfarm";
export const MOUNT_TYPE = `fuse.${MOUNT_SUBTYPE}`;

/** A directory by file system and path within it: the same in every namespace and bind mount. */
export type Location = { readonly device: string; readonly path: string };

export const isWithin = (path: string, directory: string): boolean =>
  path === directory || path.startsWith(directory === "/" ? "/" : `${directory}/`);

/**
 * The source of a mount whose configured path contains a symlink. Recording the path there lets any
 * agent find the mount without disk access, even after the symlink has changed.
 */
export const symlinkSource = (directory: string): string =>
  `${MOUNT_SUBTYPE}:${encodeURIComponent(directory).replaceAll("%2F", "/")}`;

/** Our newest mount of a configured directory; null if there is none. */
export function findOwnMount(table: readonly Mount[], directory: string): Mount | null {
  const own = table.filter((mount) => mount.type === MOUNT_TYPE && mount.root === "/");
  const source = symlinkSource(directory);
  const matching = own.filter((mount) => mount.path === directory || mount.source === source);
  // Later entries of the same device are bind mounts or propagated copies.
  return matching.find((mount) => mount.device === matching.at(-1)?.device) ?? null;
}

/** The directory that `mount` hides; null if its parent is outside this process's root. */
export function coveredLocation(table: readonly Mount[], mount: Mount): Location | null {
  const parent = table.find(({ id }) => id === mount.parentId);
  if (parent === undefined) return null;
  return { device: parent.device, path: join(parent.root, relative(parent.path, mount.path)) };
}

/** Whether a lookup of `path` ends in `mount`, rather than in a mount that hides it. */
export function isVisible(table: readonly Mount[], mount: Mount, path = mount.path): boolean {
  const chain = new Map<number, string>();
  let entry: Mount | undefined = mount;
  let exit = path;
  while (entry !== undefined && !chain.has(entry.id)) {
    chain.set(entry.id, exit);
    exit = entry.path;
    const parentId: number = entry.parentId;
    entry = table.find(({ id }) => id === parentId);
  }
  return !table.some((other) => {
    const passed = chain.get(other.parentId);
    // A mount over "/" hides nothing: lookups start beneath it.
    if (passed === undefined || chain.has(other.id) || other.path === "/") return false;
    return isWithin(passed, other.path);
  });
}

export type UncoveredPath = {
  readonly path: string;
  readonly mount: Mount;
  /** False for a bind mount of a file or subdirectory. */
  readonly isWholeDirectory: boolean;
};

/** The writable paths that lead to `location`, or into it, with nothing mounted over them. */
export function uncoveredPaths(table: readonly Mount[], location: Location): UncoveredPath[] {
  return table.flatMap((mount) => {
    if (mount.device !== location.device || mount.isReadOnly) return [];
    if (mount.root.endsWith("//deleted")) return [];
    const isWholeDirectory = isWithin(location.path, mount.root);
    if (!isWholeDirectory && !isWithin(mount.root, location.path)) return [];
    const path = isWholeDirectory
      ? join(mount.path, relative(mount.root, location.path))
      : mount.path;
    return isVisible(table, mount, path) ? [{ path, mount, isWholeDirectory }] : [];
  });
}

export const visibleMountAt = (table: readonly Mount[], path: string): Mount | undefined =>
  table.find((mount) => mount.path === path && isVisible(table, mount));
