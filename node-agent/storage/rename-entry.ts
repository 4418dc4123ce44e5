import { AT_SYMLINK_NOFOLLOW, renameat2, S_IFDIR, utimensat } from "../platform/linux/file.ts";
import { type FileTime, Stat, timespecs } from "../platform/linux/stat.ts";

export const RENAME_EXCHANGE = 2;
export const RENAME_WHITEOUT = 4;
/** Two timespecs of zero. */
const EPOCH = new Uint8Array(32);
const stat = new Stat();

/**
 * renameat2(2) with the same result on both nodes: a whiteout gets fixed times, and an exchanged
 * directory keeps its mtime, which XFS sets from the local clock if the parent changes.
 */
export const renameEntry: typeof renameat2 = (directory, name, newDirectory, newName, flags) => {
  const isExchange = (flags & RENAME_EXCHANGE) !== 0;
  const sourceMtime = isExchange ? directoryMtime(directory, name) : null;
  const targetMtime = isExchange ? directoryMtime(newDirectory, newName) : null;
  const result = renameat2(directory, name, newDirectory, newName, flags);
  if (result < 0) return result;
  if ((flags & RENAME_WHITEOUT) !== 0) utimensat(directory, name, EPOCH, AT_SYMLINK_NOFOLLOW);
  if (sourceMtime !== null) setMtime(newDirectory, newName, sourceMtime);
  if (targetMtime !== null) setMtime(directory, name, targetMtime);
  return result;
};

function directoryMtime(parent: number, name: Uint8Array): FileTime | null {
  return stat.at(parent, name) === 0 && stat.type === S_IFDIR ? stat.mtime : null;
}

function setMtime(parent: number, name: Uint8Array, mtime: FileTime): void {
  utimensat(parent, name, timespecs(null, mtime), AT_SYMLINK_NOFOLLOW);
}
