import { cString } from "../../../../node-agent/platform/linux/library.ts";
import { MNT_DETACH, umount2 } from "../../../../node-agent/platform/linux/mount.ts";
import { readMounts } from "../../../../node-agent/platform/proc/mounts.ts";

const IS_PRIVATE = "MIRRORFARM_PRIVATE_MOUNTS";

/**
 * Restarts this program in its own mount namespace. A namespace that another test creates would
 * otherwise copy our mounts, and keep their caches across an unmount.
 */
export function usePrivateMounts(): void {
  if (process.env[IS_PRIVATE] === undefined) {
    const command = ["--mount", process.execPath, ...process.execArgv, ...process.argv.slice(1)];
    process.execve?.("/usr/bin/unshare", ["unshare", ...command], {
      ...process.env,
      [IS_PRIVATE]: "1",
    });
    throw new Error("cannot create a mount namespace");
  }
  // This namespace must not keep the mounts of other tests alive either.
  for (const { path } of readMounts()) {
    const isForeign = /^(\/var)?\/tmp\//.test(path) && !import.meta.dirname.startsWith(path);
    if (isForeign) umount2(cString(path), MNT_DETACH);
  }
}
