/**
 * Unmounts our own mounts and nothing else. A path does not identify a mount: once ours is gone,
 * the same path names the user's data disk.
 */
import { writeFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import { areEqual } from "#model/shared/equal.ts";
import { unmountAsUser } from "../../platform/fusermount.ts";
import { errnoName } from "../../platform/linux/errno.ts";
import {
  AT_FDCWD,
  close,
  descriptorPath,
  O_CLOEXEC,
  O_PATH,
  openat,
} from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import { MNT_DETACH, MNT_FORCE, UMOUNT_NOFOLLOW, umount2 } from "../../platform/linux/mount.ts";
import { mountIdOf } from "../../platform/proc/descriptors.ts";
import { type Mount, readMounts } from "../../platform/proc/mounts.ts";
import { inDirectory } from "../../platform/safe-path.ts";
import { coveredLocation, MOUNT_TYPE } from "./mount-table.ts";

/** The kernel reuses mount ids, so the device and the path must match too. */
export type OwnMount = Pick<Mount, "id" | "device" | "path">;

/**
 * `ifIdle` fails while the mount is in use. `detach` frees the path at once and leaves open files
 * working. `abort` also fails every pending and later operation.
 */
export type UnmountMode = "ifIdle" | "detach" | "abort";

/** Returns null once the mount is gone, or the cause of the failure. Safe to repeat. */
export function unmountOwn(own: OwnMount, mode: UnmountMode): string | null {
  const table = readMounts();
  const mount = table.find((entry) => isSame(entry, own));
  if (mount === undefined) return null;
  // Bind mounts give a directory several paths, and each of them is covered.
  const location = coveredLocation(table, mount);
  for (const alias of table) {
    if (alias === mount || alias.device !== mount.device || alias.path === mount.path) continue;
    if (location !== null && areEqual(coveredLocation(table, alias), location))
      unmount(alias, mode);
  }
  const failure = unmount(mount, mode);
  if (failure === null || !readMounts().some((entry) => isSame(entry, own))) return null;
  return mode === "abort" && abortConnection(mount) ? null : failure;
}

const isSame = (mount: Mount, own: OwnMount): boolean =>
  mount.type === MOUNT_TYPE &&
  mount.id === own.id &&
  mount.device === own.device &&
  mount.path === own.path;

function unmount({ id, path }: Mount, mode: UnmountMode): string | null {
  // O_PATH sends no request to the server, which may be dead or hung.
  const fd = openat(AT_FDCWD, cString(path), O_PATH | O_CLOEXEC, 0);
  if (fd < 0) return errnoName(fd);
  const isRoot = process.geteuid?.() === 0;
  try {
    if (mountIdOf(fd) !== id) return "another file system is mounted over it";
    if (isRoot && mode !== "ifIdle") {
      // By descriptor: if another process unmounts first, this call cannot hit the disk beneath.
      return failureOf(
        umount2(descriptorPath(fd), MNT_DETACH | (mode === "abort" ? MNT_FORCE : 0)),
      );
    }
  } finally {
    close(fd);
  }
  if (!isRoot) return unmountAsUser(path, mode !== "ifIdle");
  // A descriptor of the mount itself would keep it busy.
  try {
    return inDirectory(dirname(path), {}, (parent) =>
      failureOf(umount2(cString(parent + basename(path)), UMOUNT_NOFOLLOW)),
    );
  } catch (error) {
    return String(error);
  }
}

const failureOf = (result: number): string | null => (result < 0 ? errnoName(result) : null);

/** Works on a hidden mount too, where fusectl is mounted. The next start removes the dead mount. */
function abortConnection({ device }: Mount): boolean {
  try {
    writeFileSync(`/sys/fs/fuse/connections/${device.split(":")[1]}/abort`, "1");
    return true;
  } catch {
    return false;
  }
}
