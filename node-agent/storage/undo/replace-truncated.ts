/**
 * Truncates a secondary's file by replacing it with a new inode. A backup snapshot can then hold
 * the old inode open like a deleted file, whereas ftruncate(2) would force it to copy the content.
 */

import * as file from "../../platform/linux/file.ts";
import { cString, withNul } from "../../platform/linux/library.ts";
import { Stat, timespecs } from "../../platform/linux/stat.ts";
import { ASIDE_FOLDER } from "../exclusions.ts";
import { extentsOf, readAt, writeAt } from "../tree/content.ts";
import { applyMeta, metaOf } from "../tree/metadata.ts";
import { checkCall, FileFailure, NO_PATH, OPEN_DIRECTORY, withOpened } from "../tree/tree.ts";
import type { TreeUndo } from "../undo-port.ts";
import { reopen, reopenToRead } from "./inodes.ts";

/** The new file is staged in a hidden folder, so that a crash leaves nothing in the copy. */
const STAGING_FOLDER = cString(ASIDE_FOLDER);
const STAGED = cString("truncated-file");
const CURRENT_DIRECTORY = cString(".");

/** The stream waits while this much is copied and flushed. */
const REMAINING_BYTES_MAX = 16 * 1024 * 1024;

/** Whether copying what remains is much cheaper than copying what is cut off. */
export const isWorthReplacing = (oldBytes: number, newBytes: number): boolean =>
  newBytes <= REMAINING_BYTES_MAX && 4 * newBytes < oldBytes;

type Replaced = {
  readonly rootFd: number;
  readonly directoryFd: number;
  readonly name: Uint8Array;
  readonly oldFd: number;
  /** The content before this offset remains. */
  readonly sizeBytes: number;
};

const stat = new Stat();

/** Returns the new file's O_PATH descriptor, or null if the old file is still in place. */
export function replaceTruncated(undo: TreeUndo, replaced: Replaced): number | null {
  const { rootFd, directoryFd, name } = replaced;
  undo.beforeAttributes(rootFd);
  undo.beforeRemoval(directoryFd, name);
  const times = [rootFd, directoryFd].flatMap((fd) =>
    stat.of(fd) < 0 ? [] : [{ fd, before: timespecs(stat.atime, stat.mtime).slice() }],
  );
  const isNewFolder = file.mkdirat(rootFd, STAGING_FOLDER, 0o700) === 0;
  try {
    const folder = file.openat(rootFd, STAGING_FOLDER, OPEN_DIRECTORY, 0);
    const fd = withOpened(folder, (folderFd) => createAndRename(folderFd, replaced));
    if (fd !== null) undo.created(directoryFd, name);
    return fd;
  } catch (error) {
    if (error instanceof FileFailure) return null;
    throw error;
  } finally {
    if (isNewFolder) file.unlinkat(rootFd, STAGING_FOLDER, file.AT_REMOVEDIR);
    for (const { fd, before } of times) file.utimensat(fd, CURRENT_DIRECTORY, before, 0);
  }
}

function copyStart(fromFd: number, toFd: number, sizeBytes: number): void {
  checkCall(file.ftruncate(toFd, sizeBytes), "ftruncate");
  withOpened(checkCall(reopenToRead(fromFd), "open"), (fd) => {
    for (const { offsetBytes, lengthBytes, isHole } of extentsOf(fd, 0, sizeBytes, NO_PATH)) {
      if (isHole) continue;
      const block = new Uint8Array(lengthBytes);
      readAt(fd, block, offsetBytes, NO_PATH);
      writeAt(toFd, block, offsetBytes, NO_PATH);
    }
  });
}

function createAndRename(
  folderFd: number,
  { directoryFd, name, oldFd, sizeBytes }: Replaced,
): number | null {
  file.unlinkat(folderFd, STAGED, 0);
  const flags = file.O_RDWR | file.O_CREAT | file.O_EXCL | file.O_CLOEXEC;
  return withOpened(file.openat(folderFd, STAGED, flags, 0o600), (fd) => {
    const pathFd = reopen(fd, file.O_PATH);
    try {
      checkCall(pathFd, "open");
      copyStart(oldFd, fd, sizeBytes);
      checkCall(stat.of(oldFd), "statx");
      const meta = metaOf(oldFd, stat, NO_PATH);
      checkCall(stat.of(fd), "statx");
      applyMeta(fd, stat, meta, NO_PATH, () => undefined);
      checkCall(file.fsync(fd), "fsync");
      checkCall(file.renameat2(folderFd, STAGED, directoryFd, withNul(name), 0), "rename");
      return pathFd;
    } catch (error) {
      if (pathFd >= 0) file.close(pathFd);
      file.unlinkat(folderFd, STAGED, 0);
      throw error;
    }
  });
}
