/**
 * Stores set-aside files (aside.ts) on a data disk. One such *part* of a set is a folder in
 * `.mirrorfarm-aside` at the disk's mount point, and the set has a symlink to it. The application's
 * user may own the mount point, and a replication mount may cover it, so the folder is only used
 * through a descriptor.
 */

import * as fs from "node:fs";
import { open, readdir, readlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import * as file from "../../platform/linux/file.ts";
import { effectiveGid, effectiveUid } from "../../platform/linux/identity.ts";
import { cString } from "../../platform/linux/library.ts";
import { Stat, timespecs } from "../../platform/linux/stat.ts";
import { isShared } from "../../platform/path-walk.ts";
import { mountIdOf, scanDescriptors } from "../../platform/proc/descriptors.ts";
import { pathThrough } from "../../platform/proc/links.ts";
import { readMounts } from "../../platform/proc/mounts.ts";
import { readStatus } from "../../platform/proc/process-status.ts";
import { processIds } from "../../platform/proc/process-table.ts";
import { inDirectory, openSafely } from "../../platform/safe-path.ts";
import { ASIDE_FOLDER } from "../exclusions.ts";
import { OPEN_DIRECTORY } from "../tree/tree.ts";
import { withDirectory } from "../tree/with-directory.ts";

/** Calls `use` with the mount point of a replicated directory's disk. */
export function withDiskRoot<T>(rootFd: number, use: (diskFd: number) => T): T {
  const id = mountIdOf(rootFd);
  const mountPoint = readMounts().find((mount) => mount.id === id)?.path ?? "";
  if (mountPoint === fs.readlinkSync(pathThrough(rootFd))) return use(rootFd);
  return inDirectory(mountPoint, {}, (held) => withDirectory(held, use));
}

/** Creates and opens the part `name`. Null if the disk is not writable, or another account owns the part. */
export function createPart(rootFd: number, name: string): number | null {
  try {
    const fd = withDiskRoot(rootFd, openAsideFolder);
    try {
      file.mkdirat(fd, cString(name), 0o700);
      return withDirectory(join(pathThrough(fd), name), (part) =>
        isShared(fs.fstatSync(part)) ? null : fs.openSync(`${pathThrough(part)}/.`, OPEN_DIRECTORY),
      );
    } finally {
      fs.closeSync(fd);
    }
  } catch {
    return null;
  }
}

/** Creates the folder if it is missing. The caller closes it. */
export function openAsideFolder(diskFd: number): number {
  createAsideFolder(diskFd);
  return withDirectory(join(pathThrough(diskFd), ASIDE_FOLDER), (fd) => {
    // A recursive chown of the disk may have changed the folder's owner.
    fs.fchownSync(fd, effectiveUid(), effectiveGid());
    fs.fchmodSync(fd, 0o700);
    return fs.openSync(`${pathThrough(fd)}/.`, OPEN_DIRECTORY);
  });
}

/** Keeps the mount point's mtime, which may be replicated. */
function createAsideFolder(diskFd: number): void {
  const before = new Stat();
  if (before.of(diskFd) < 0 || file.mkdirat(diskFd, cString(ASIDE_FOLDER), 0o700) < 0) return;
  file.utimensat(diskFd, cString("."), timespecs(before.atime, before.mtime), 0);
}

/** Leaves no empty folder in a replicated directory. Nothing else may be changing its mtime. */
export function removeEmptyAsideFolder(rootFd: number): void {
  const before = new Stat();
  if (before.of(rootFd) < 0) return;
  if (file.unlinkat(rootFd, cString(ASIDE_FOLDER), file.AT_REMOVEDIR) < 0) return;
  file.utimensat(rootFd, cString("."), timespecs(before.atime, before.mtime), 0);
}

/** Calls `use` with a path to the part that `link` names. Null if no mounted disk has the part. */
export async function withPart<T>(
  link: string,
  use: (path: string) => Promise<T>,
): Promise<T | null> {
  const target = await readlink(link);
  for await (const disk of pathsTo(dirname(dirname(target)))) {
    await using root = await openSafely(disk, file.O_PATH).catch(() => null);
    if (root === null) continue;
    const folder = await open(join(pathThrough(root.fd), ASIDE_FOLDER), OPEN_DIRECTORY).catch(
      () => null,
    );
    if (folder === null) continue;
    try {
      const entries = await readdir(pathThrough(folder.fd), { withFileTypes: true });
      const part = entries.find((entry) => entry.name === basename(target) && entry.isDirectory());
      if (part !== undefined) return await use(join(pathThrough(folder.fd), part.name));
    } finally {
      await folder.close();
    }
  }
  return null;
}

/** Any account can give its process our command line, or pass a descriptor to a setuid program. */
export function isOwnProcess(id: number): boolean {
  const [real, effective] = readStatus(id)?.("Uid").map(Number) ?? [];
  return real === effectiveUid() && effective === real;
}

/**
 * Yields the mount point, then the /proc paths of our processes' descriptors of it. A data process
 * has a descriptor that reaches beneath its replication mount.
 */
export async function* pathsTo(mountPoint: string): AsyncGenerator<string> {
  yield mountPoint;
  for (const id of processIds()) {
    if (!isOwnProcess(id)) continue;
    for await (const { link, target } of scanDescriptors(id)) if (target === mountPoint) yield link;
  }
}
