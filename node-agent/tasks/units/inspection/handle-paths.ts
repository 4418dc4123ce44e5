/** Finds a file's path on the host through its handle, without a lookup that could enter a FUSE mount. */
import {
  AT_FDCWD,
  close,
  fstatfs,
  O_CLOEXEC,
  O_DIRECTORY,
  O_PATH,
  openat,
} from "../../../platform/linux/file.ts";
import { handleOf, openHandle } from "../../../platform/linux/file-handle.ts";
import { cString } from "../../../platform/linux/library.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import { mountIdOf } from "../../../platform/proc/descriptors.ts";
import { pathThrough, readLink } from "../../../platform/proc/links.ts";
import type { Mount } from "../../../platform/proc/mounts.ts";

/** struct statfs on 64-bit systems, and its f_fsid. */
const STATFS_BYTES = 120;
const FSID_OFFSET = 56;

const stat = new Stat();

function deviceOf(fd: number): string {
  return stat.cached(AT_FDCWD, cString(pathThrough(fd))) < 0 ? "" : stat.deviceNumbers;
}

/** Negative if another mount covers this one: opening a FUSE mount could block the agent. */
export function openRoot({ path, device, type, id }: Mount): number {
  const visible = openat(AT_FDCWD, cString(path), O_PATH | O_CLOEXEC, 0);
  if (visible < 0) return visible;
  // Each btrfs subvolume has a device number of its own.
  const isSame = type === "btrfs" ? mountIdOf(visible) === id : deviceOf(visible) === device;
  const fd = isSame ? openat(visible, cString("."), O_DIRECTORY | O_CLOEXEC, 0) : -1;
  close(visible);
  return fd;
}

/** Null unless every handle of the file system has a path in this mount. */
export function fsidOf(mount: Mount): bigint | null {
  if (mount.root !== "/" || mount.type === "overlay" || mount.type === "btrfs") return null;
  const fd = openRoot(mount);
  if (fd < 0) return null;
  const result = Buffer.alloc(STATFS_BYTES);
  const status = fstatfs(fd, result);
  close(fd);
  return status < 0 ? null : result.readBigUInt64LE(FSID_OFFSET);
}

/** Null if the file is deleted, is outside the mount of `root`, or is not on `device`. */
export function pathOfHandle(root: number, handle: Uint8Array, device?: string): string | null {
  const fd = root < 0 ? root : openHandle(root, handle, O_PATH | O_CLOEXEC);
  if (fd < 0) return null;
  const path = device === undefined || deviceOf(fd) === device ? readLink(pathThrough(fd)) : "";
  close(fd);
  return /^\/./u.test(path) && !path.endsWith(" (deleted)") ? path : null;
}

/** For a descriptor from a mount namespace that is unknown, because its process has exited. */
export function hostPathOf(fd: number, mounts: readonly Mount[]): string | null {
  const handle = handleOf(fd);
  if (handle === null) return null;
  const device = deviceOf(fd);
  for (const mount of mounts.filter((one) => one.device === device || one.type === "btrfs")) {
    const root = openRoot(mount);
    const path = pathOfHandle(root, handle, device);
    if (root >= 0) close(root);
    if (path !== null) return path;
  }
  return null;
}
