/** Removes entries from the target, except those excluded from replication. */
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { effectiveUid } from "../../platform/linux/identity.ts";
import { withNul } from "../../platform/linux/library.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { clearImmutable } from "./metadata.ts";
import { forEachEntry } from "./read-directory.ts";
import { check, isGone, joinPath, OPEN_DIRECTORY, splitPath, type Tree } from "./tree.ts";

const stat = new Stat();
const isRoot = effectiveUid() === 0;

/** Root may change any entry. Another user needs the owner's permissions. */
export const isUsable = (mode: number): boolean => isRoot || (mode & 0o700) === 0o700;

export function makeUsable(fd: number, mode: number): void {
  if (!isUsable(mode)) file.chmod(file.descriptorPath(fd), (mode & 0o7777) | 0o700);
}

/** Removes the entry `path` of the directory `directoryFd`, with everything below it. */
export function remove(tree: Tree, directoryFd: number, path: Uint8Array): void {
  const name = withNul(splitPath(path).name);
  const unlinked = unlink(tree, directoryFd, name);
  if (isGone(unlinked)) return;
  if (unlinked === -ERRNO.EISDIR) removeDirectory(tree, path);
  else check(unlinked, "unlink", tree.location(path));
}

export function prepareRemovals(
  tree: Tree,
  fd: number,
  directory: Uint8Array,
  names: Iterable<Uint8Array>,
): void {
  tree.undo?.prepare(() => {
    for (const name of names) {
      if (!tree.isExcluded(joinPath(directory, name))) tree.undo?.beforeName(fd, name);
    }
  });
}

/** 0, or -errno: -EISDIR for a directory. */
function unlink(tree: Tree, directoryFd: number, name: Uint8Array): number {
  tree.undo?.beforeRemoval(directoryFd, name.subarray(0, -1));
  const unlinked = file.unlinkat(directoryFd, name, 0);
  // EPERM can mean a directory (POSIX) or an immutable file.
  if (unlinked !== -ERRNO.EPERM) return unlinked;
  if (stat.at(directoryFd, name) !== 0) return unlinked;
  if (stat.type === file.S_IFDIR) return -ERRNO.EISDIR;
  clearImmutable(directoryFd, name, stat);
  return file.unlinkat(directoryFd, name, 0);
}

/** Iterative, because a tree may be deeper than the stack allows. */
function removeDirectory(tree: Tree, path: Uint8Array): void {
  const pending = [{ path, isEmptied: false }];
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    if (tree.isExcluded(next.path)) continue;
    if (next.isEmptied) {
      removeEmptied(tree, next.path);
      continue;
    }
    const directory = next.path;
    pending.push({ path: directory, isEmptied: true });
    tree.with(directory, OPEN_DIRECTORY, (fd) => {
      if (stat.of(fd) === 0) makeUsable(fd, stat.mode);
      clearDirectoryFlags(tree, directory);
      const names: Uint8Array[] = [];
      forEachEntry(fd, tree.location(directory), ({ name }) => {
        names.push(Uint8Array.from(name));
      });
      prepareRemovals(tree, fd, directory, names);
      for (const name of names) {
        const child = joinPath(directory, name);
        if (tree.isExcluded(child)) continue;
        const unlinked = unlink(tree, fd, withNul(name));
        if (unlinked === -ERRNO.EISDIR) pending.push({ path: child, isEmptied: false });
        else if (!isGone(unlinked)) check(unlinked, "unlink", tree.location(child));
      }
    });
  }
}

function withParent<T>(tree: Tree, path: Uint8Array, use: (fd: number, name: Uint8Array) => T) {
  const { directory, name } = splitPath(path);
  return tree.with(directory, OPEN_DIRECTORY, (fd) => use(fd, withNul(name)));
}

function clearDirectoryFlags(tree: Tree, path: Uint8Array): void {
  withParent(tree, path, (fd, name) => {
    if (stat.at(fd, name) === 0) clearImmutable(fd, name, stat);
  });
}

export function removeEmptied(tree: Tree, path: Uint8Array): void {
  withParent(tree, path, (fd, name) => {
    tree.undo?.beforeRemoval(fd, splitPath(path).name);
    const removed = file.unlinkat(fd, name, file.AT_REMOVEDIR);
    // The directory still holds excluded entries.
    const isKept = removed === -ERRNO.ENOTEMPTY && tree.hasExcludedBelow(path);
    if (!isKept && !isGone(removed)) check(removed, "rmdir", tree.location(path));
  });
}

/** Removes the entry `path`, if it exists, with everything below it. */
export function removeEntry(tree: Tree, path: Uint8Array): void {
  tree.with(splitPath(path).directory, OPEN_DIRECTORY, (fd) => remove(tree, fd, path));
}
