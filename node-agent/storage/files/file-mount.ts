/** Finds and removes the bind mount of a single file. */
import { basename, dirname, join } from "node:path";
import { type Mount, readMounts } from "../../platform/proc/mounts.ts";
import { MOUNT_TYPE } from "../fuse/mount-table.ts";
import { resolveDirectory } from "../fuse/resolve-directory.ts";
import { unmountOwn } from "../fuse/unmount.ts";

export function findFileMount(path: string, table = readMounts()): Mount | undefined {
  const resolved = join(resolveDirectory(dirname(path), table), basename(path));
  return table.findLast(
    (one) => one.type === MOUNT_TYPE && one.path === resolved && one.root !== "/",
  );
}

export function unmountFile(path: string): void {
  const found = findFileMount(path);
  const failure = found === undefined ? null : unmountOwn(found, "detach");
  if (failure !== null) throw new Error(`cannot unmount it: ${failure}`);
}
