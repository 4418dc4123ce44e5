/** Stores a module's state file in `.mirrorfarm-aside` on a data disk, which is not replicated. */
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { type ReadRecord, readRecord, recordText } from "../../platform/atomic-file.ts";
import { isShared } from "../../platform/path-walk.ts";
import { descriptorLinks, mountIdOf } from "../../platform/proc/descriptors.ts";
import { pathThrough, readLink } from "../../platform/proc/links.ts";
import { readMounts } from "../../platform/proc/mounts.ts";
import { commandLineOf, processIds } from "../../platform/proc/process-table.ts";
import { DIRECTORY, inDirectory, openSafelySync } from "../../platform/safe-path.ts";
import { isOwnProcess, openAsideFolder } from "../aside/aside-disk.ts";
import { mountPointOf } from "../directories/facts.ts";
import { readDirectoryRecords } from "../directories/records.ts";
import { ASIDE_FOLDER } from "../exclusions.ts";
import { type FlushSteps, flushed } from "../flush-steps.ts";
import { MOUNT_TYPE } from "../fuse/mount-table.ts";
import { readRootXattr, writeRootXattr } from "../root-xattrs.ts";
import { OPEN_ENTRY } from "../tree/tree.ts";
import { withDirectory } from "../tree/with-directory.ts";

/** Modules can share a data disk. */
const nameOf = (path: string): string =>
  `state-${createHash("sha256").update(resolve(path)).digest("hex").slice(0, 12)}-${basename(path)}`;

/** Only root can set it, so it vouches for a copy even after a recursive chown of the disk. */
const DIGEST_XATTR = Buffer.from("trusted.mirrorfarm.digest");
const digestOf = (copy: string, text: string): string =>
  createHash("sha256")
    .update(`${basename(copy)}\n${text}`)
    .digest("hex");

export function readCopies(path: string): ReadRecord[] {
  return withCopies(path, readCopy).flat();
}

/** The application may own the mount point, so a copy counts only if root wrote it. */
function readCopy(copy: string): ReadRecord[] {
  using handles = new DisposableStack();
  const fd = handles.adopt(fs.openSync(copy, OPEN_ENTRY), fs.closeSync);
  const stats = fs.fstatSync(fd);
  if (!stats.isFile()) return [];
  const isRoots = !isShared(stats) && !isShared(fs.statSync(dirname(copy)));
  const digest = readRootXattr(fd, DIGEST_XATTR);
  if (!isRoots && digest === null) return [];
  const found = readRecord(pathThrough(fd));
  if (isRoots || (found.kind === "read" && digest === digestOf(copy, recordText(found.value))))
    return [found];
  return [{ kind: "damaged", detail: `another account has changed ${basename(copy)}` }];
}

export function removeCopies(path: string): void {
  withCopies(path, (copy) => fs.unlinkSync(copy));
}

/** Throws if no data disk takes the copy. */
export function* writeCopy(path: string, text: string): FlushSteps {
  const errors: unknown[] = [];
  for (const root of diskRoots(dirname(path))) {
    try {
      return yield* writeToDisk(root, nameOf(path), text);
    } catch (error) {
      errors.push(error);
    }
  }
  throw new AggregateError(errors, "no data disk is writable");
}

function* writeToDisk(root: string, name: string, text: string): FlushSteps {
  using handles = new DisposableStack();
  const rootFd = handles.adopt(openSafelySync(root, DIRECTORY), fs.closeSync);
  const folderFd = openAsideFolder(rootFd);
  try {
    const copy = join(pathThrough(folderFd), name);
    fs.rmSync(`${copy}.new`, { force: true });
    yield rootFd;
    yield* flushed(`${copy}.new`, "wx", (fd) => {
      fs.writeFileSync(fd, text);
      writeRootXattr(fd, digestOf(copy, text), DIGEST_XATTR);
    });
    fs.renameSync(`${copy}.new`, copy);
    yield folderFd;
  } finally {
    fs.closeSync(folderFd);
  }
}

function withCopies<T>(path: string, use: (copy: string) => T): T[] {
  return diskRoots(dirname(path)).flatMap((root) =>
    unlessFailed(() => [
      inDirectory(root, {}, (held) =>
        withDirectory(held + ASIDE_FOLDER, (fd) => use(join(pathThrough(fd), nameOf(path)))),
      ),
    ]),
  );
}

/** Paths to the module's data disks. None passes through a replication mount, which may be fenced. */
function diskRoots(folder: string): string[] {
  const records = Object.values(readDirectoryRecords(folder) ?? {});
  return [...new Set(records.map(({ mountPoint }) => mountPoint))].flatMap((mountPoint) => {
    if (mountPoint === mountPointOf(resolve(folder))) return [];
    const top = readMounts().findLast(({ path }) => path === mountPoint);
    if (top === undefined) return [];
    return top.type === MOUNT_TYPE ? beneathMount(folder, mountPoint, top.parentId) : [mountPoint];
  });
}

/** The module's data process holds a descriptor of the directory that its mount covers. */
function beneathMount(folder: string, mountPoint: string, mountId: number): string[] {
  const holders = processIds().filter((id) => commandLineOf(id).includes(`${folder}/`));
  for (const id of [...holders.filter(isOwnProcess), process.pid]) {
    for (const link of descriptorLinks(id)) {
      if (readLink(link) !== mountPoint) continue;
      if (unlessFailed(() => [mountIdOf(link)]).includes(mountId)) return [`${link}/.`];
    }
  }
  return [];
}

/** For files and processes that need not exist. */
function unlessFailed<T>(read: () => T[]): T[] {
  try {
    return read();
  } catch {
    return [];
  }
}
