/** Mounts and unmounts the read-only snapshots that a backup reads. */

import { mkdirSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { errnoName } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { effectiveGid, effectiveUid } from "../../platform/linux/identity.ts";
import { cString } from "../../platform/linux/library.ts";
import * as mounts from "../../platform/linux/mount.ts";
import { readMounts } from "../../platform/proc/mounts.ts";

const SOURCE = "mirrorfarm-view";
const TYPE = `fuse.${SOURCE}`;
const FLAGS = mounts.MS_RDONLY | mounts.MS_NOSUID | mounts.MS_NODEV | mounts.MS_NOEXEC;

export const snapshotRoot = (stateDirectory: string): string => join(stateDirectory, "view");

/** Returns the FUSE device. Without `allow_other`, only the agent's user can enter the mount. */
export function mountSnapshot(path: string): number {
  mkdirSync(path, { recursive: true, mode: 0o755 });
  const flags = file.O_RDWR | file.O_CLOEXEC | file.O_NONBLOCK;
  const device = file.openat(file.AT_FDCWD, cString("/dev/fuse"), flags, 0);
  if (device < 0) throw new Error(`cannot open /dev/fuse: ${errnoName(device)}`);
  const options = `fd=${device},rootmode=40000,user_id=${effectiveUid()},group_id=${effectiveGid()}`;
  const result = mounts.mount(
    cString(SOURCE),
    cString(path),
    cString(TYPE),
    FLAGS,
    cString(options),
  );
  if (result === 0) return device;
  file.close(device);
  throw new Error(`cannot mount ${path}: ${errnoName(result)}`);
}

/** Also removes the mounts that a killed data process has left. Never throws. */
export function unmountSnapshots(stateDirectory: string): void {
  try {
    const root = realpathSync(snapshotRoot(stateDirectory));
    for (const { type, path } of readMounts()) {
      if (type !== TYPE || !path.startsWith(`${root}/`)) continue;
      mounts.umount2(cString(path), mounts.MNT_FORCE | mounts.MNT_DETACH | mounts.UMOUNT_NOFOLLOW);
    }
  } catch {
    // No snapshot was ever mounted, or the next call removes it.
  }
}
