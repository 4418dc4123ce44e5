/**
 * Applies a step through the primary's mount. The kernel's caches therefore stay coherent, and the
 * live stream makes the same change on the secondary.
 */

import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { withNul } from "../../platform/linux/library.ts";
import { GUARD_ATTRIBUTE, type GuardCommand } from "../fuse/server/repair-guard.ts";
import { BLOCK_BYTES, readAt, writeAt } from "../tree/content.ts";
import { TreeCopy } from "../tree/copy.ts";
import { isSameMeta, setMtime } from "../tree/metadata.ts";
import {
  check,
  FileFailure,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  OPEN_TO_CHANGE,
  OPEN_TO_READ,
  splitPath,
  type Tree,
} from "../tree/tree.ts";
import { flushBelow, forEachBelow } from "../tree/visit.ts";
import type { RepairStep } from "../verify/repair-round.ts";

type Patch = Extract<RepairStep, { kind: "patch" }>;
type Replacement = Extract<RepairStep, { kind: "replace" }>;

const RENAME_NOREPLACE = 1;
const PERMISSIONS = 0o7777;

/** Returns 0 or -errno. */
export function commandGuard(fd: number, command: GuardCommand): number {
  const value = Buffer.from(command);
  return file.setxattr(file.descriptorPath(fd), withNul(GUARD_ATTRIBUTE), value, value.length, 0);
}

/** Makes the kernel forget a cached name that has changed on the disk. The rename always fails. */
export function refreshName(mount: Tree, path: Uint8Array): void {
  const { directory, name } = splitPath(path);
  mount.with(directory, OPEN_DIRECTORY, (fd) =>
    file.renameat2(fd, withNul(name), fd, withNul(name), RENAME_NOREPLACE),
  );
}

/** Skips whatever the application has changed meanwhile, which the next round compares again. */
export function applyPatch(mount: Tree, stage: Tree, step: Patch): void {
  const { chosen, rejected } = step;
  const isDirectory = (chosen.mode & file.S_IFMT) === file.S_IFDIR;
  // A cached write would reach the guard later, and together with the application's bytes.
  mount.with(step.path, isDirectory ? OPEN_DIRECTORY : OPEN_TO_CHANGE | file.O_DIRECT, (fd) => {
    if (commandGuard(fd, `inode ${step.inode}`) < 0) return;
    stage.with(Buffer.from(step.staged), OPEN_TO_READ, (stagedFd) =>
      copyRanges(stagedFd, fd, step),
    );
    // The guard must see the application's cached writes before the size or the mtime is set.
    check(file.fsync(fd), "fsync", step);
    if (chosen.sizeBytes !== rejected.sizeBytes) {
      unlessChanged(() => check(file.ftruncate(fd, chosen.sizeBytes), "truncate", step));
    }
    // A write removes the attribute that holds file capabilities.
    if (chosen.xattrs.length > 0 || !isSameMeta(chosen, rejected, { withTime: false })) {
      unlessChanged(() => setAttributes(fd, step));
    }
    unlessChanged(() => setMtime(fd, chosen.mtime, step));
    check(file.fsync(fd), "fsync", step);
  });
}

function copyRanges(fromFd: number, toFd: number, step: Patch): void {
  const block = new Uint8Array(BLOCK_BYTES);
  for (const { startBytes, endBytes } of step.ranges) {
    for (let at = startBytes; at < endBytes; at += BLOCK_BYTES) {
      const length = readAt(fromFd, block.subarray(0, endBytes - at), at, step);
      unlessChanged(() => writeAt(toFd, block.subarray(0, length), at, step));
    }
  }
}

/** Also sets the values that the primary already has, because the secondary may lack them. */
function setAttributes(fd: number, step: Patch): void {
  const { chosen, rejected } = step;
  const path = Uint8Array.from(file.descriptorPath(fd));
  if (chosen.uid !== rejected.uid || chosen.gid !== rejected.gid) {
    check(
      file.fchownat(fd, file.EMPTY_PATH, chosen.uid, chosen.gid, file.AT_EMPTY_PATH),
      "chown",
      step,
    );
  }
  const extra = rejected.xattrs.filter(({ name }) =>
    chosen.xattrs.every((other) => Buffer.compare(other.name, name) !== 0),
  );
  // A removal fails unless both nodes have the attribute.
  for (const { name, value } of [...extra, ...chosen.xattrs]) {
    check(file.setxattr(path, withNul(name), value, value.length, 0), "setxattr", step);
  }
  for (const { name } of extra) check(file.removexattr(path, withNul(name)), "removexattr", step);
  check(file.chmod(path, chosen.mode & PERMISSIONS), "chmod", step);
}

function unlessChanged(change: () => void): void {
  try {
    change();
  } catch (error) {
    if (!(error instanceof FileFailure) || error.errno !== ERRNO.EBUSY) throw error;
  }
}

/** The new entry gets its name only when it is complete. Fails if the application has changed the old one. */
export function applyReplacement(mount: Tree, stage: Tree, step: Replacement): void {
  using copy = new TreeCopy(mount, { replaces: true });
  if (step.staged !== null) copy.addTree(stage, Buffer.from(step.staged), step.path);
  if (step.staged !== null && copy.counts.restored === 0) check(-ERRNO.ENOENT, "copy", step);
  copy.commit(() => step.inode !== null && removeUnchanged(mount, step));
  const flushed = mount.with(splitPath(step.path).directory, OPEN_DIRECTORY, file.fsync);
  check(flushed ?? -ERRNO.ENOENT, "fsync", step);
}

function removeUnchanged(mount: Tree, step: Replacement): void {
  const confirm = (path: Uint8Array, command: GuardCommand): number =>
    check(
      mount.with(path, OPEN_ENTRY, (fd) => commandGuard(fd, command)) ?? -ERRNO.EBUSY,
      "replace",
      step,
    );
  flushBelow(mount, step.path);
  confirm(step.path, `inode ${step.inode}`);
  const entries: [path: Uint8Array, flags: number][] = [];
  forEachBelow(mount, step.path, (path, { type }) => {
    confirm(path, "unchanged");
    entries.push([path, type === file.S_IFDIR ? file.AT_REMOVEDIR : 0]);
  });
  // The application can still add or write files while a large directory is removed.
  for (const [path, flags] of entries.reverse()) {
    const { directory, name } = splitPath(path);
    confirm(path, "unchanged");
    mount.with(directory, OPEN_DIRECTORY, (fd) =>
      check(file.unlinkat(fd, withNul(name), flags), "remove", step),
    );
  }
}
