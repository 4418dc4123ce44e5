/** Finds and removes the bind mounts of a single file. */
import { basename, dirname, join } from "node:path";
import { type Mount, readMounts } from "../../platform/proc/mounts.ts";
import { findOwnMount, MOUNT_TYPE } from "../fuse/mount-table.ts";
import { resolveDirectory } from "../fuse/resolve-directory.ts";
import { unmountOwn } from "../fuse/unmount.ts";

export type FileMounts = {
  /** Of the mounted store, wherever a renamed parent has taken them. */
  readonly live: readonly Mount[];
  /** At the file's path, and of a store that is no longer mounted. */
  readonly dead: readonly Mount[];
  /** The file's path leads to the store's file. */
  readonly isInPlace: boolean;
};

const fileMountsAt = (path: string, table: readonly Mount[]): Mount[] => {
  const resolved = join(resolveDirectory(dirname(path), table), basename(path));
  return table.filter(
    (one) => one.type === MOUNT_TYPE && one.root !== "/" && one.path === resolved,
  );
};

export const isFileMounted = (path: string): boolean => fileMountsAt(path, readMounts()).length > 0;

/** A path alone never selects a live mount, because a link may lead to another module's file. */
export function findFileMounts(path: string, store: string): FileMounts {
  const table = readMounts();
  const device = findOwnMount(table, store)?.device;
  const atPath = fileMountsAt(path, table);
  return {
    live: table.filter((one) => one.device === device && one.root !== "/"),
    dead: atPath.filter(
      (one) => !table.some((other) => other.device === one.device && other.root === "/"),
    ),
    isInPlace: atPath.some((one) => one.device === device && one.root === `/${basename(path)}`),
  };
}

export function unmountAll({ live, dead }: FileMounts): void {
  for (const mount of [...live, ...dead].toReversed()) {
    const failure = unmountOwn(mount, "detach");
    if (failure !== null) throw new Error(`cannot unmount it: ${failure}`);
  }
}
