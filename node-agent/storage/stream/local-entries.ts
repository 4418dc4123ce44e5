/**
 * A secondary may have `<notreplicated>` files that the primary lacks. If they are in the way of an
 * operation, such as the removal of their directory, they are moved to a folder that is local too.
 */
import { randomUUID } from "node:crypto";
import { listDirectory } from "../../platform/linux/directory.ts";
import * as file from "../../platform/linux/file.ts";
import { cString, withNul } from "../../platform/linux/library.ts";
import { openBeneath } from "../../platform/linux/open-beneath.ts";
import { Stat, timespecs } from "../../platform/linux/stat.ts";
import { DISPLACED_FOLDER, type Exclusions } from "../exclusions.ts";
import { joinPath, splitPath } from "../tree/tree.ts";
import type { TreeUndo } from "../undo-port.ts";

const DISPLACED = cString(DISPLACED_FOLDER);
const DIRECTORY_FLAGS = file.O_PATH | file.O_DIRECTORY | file.O_NOFOLLOW | file.O_CLOEXEC;
/** The search holds up the stream. */
const ENTRIES_MAX = 10_000;
const DEPTH_MAX = 64;

const stat = new Stat();

/** Whether the entry `path` of the directory `parent` is excluded, or exists only for excluded entries. */
export function isLocalEntry(exclusions: Exclusions, parent: number, path: Uint8Array): boolean {
  let entries = 0;
  const isLocal = (directory: number, entry: Uint8Array, depth: number): boolean => {
    const name = withNul(splitPath(entry).name);
    entries += 1;
    if (entries > ENTRIES_MAX || depth > DEPTH_MAX || stat.at(directory, name) < 0) return false;
    if (exclusions.excludes(entry, () => stat.type === file.S_IFDIR)) return true;
    const fd = openBeneath(directory, name, DIRECTORY_FLAGS, 0);
    if (fd < 0) return false;
    const children = listDirectory(fd);
    const result =
      typeof children !== "number" &&
      children.length > 0 &&
      children.every((child) => isLocal(fd, joinPath(entry, child.name), depth + 1));
    file.close(fd);
    return result;
  };
  return isLocal(parent, path, 0);
}

/** 0 or -errno. `undo` has saved the old name, and needs the new one to move the entry back. */
export function displace(
  root: number,
  parent: number,
  name: Uint8Array,
  undo: TreeUndo | undefined,
): number {
  if (stat.of(root) === 0 && file.mkdirat(root, DISPLACED, 0o700) === 0) {
    // An application may expect to be able to read all of its directory.
    file.fchownat(root, DISPLACED, stat.uid, stat.gid, file.AT_SYMLINK_NOFOLLOW);
    file.utimensat(file.AT_FDCWD, file.descriptorPath(root), timespecs(null, stat.mtime), 0);
  }
  const target = openBeneath(root, DISPLACED, DIRECTORY_FLAGS, 0);
  if (target < 0) return target;
  const newName = Buffer.from(randomUUID());
  try {
    undo?.beforeName(target, newName);
    return file.renameat2(parent, withNul(name), target, withNul(newName), 0);
  } finally {
    file.close(target);
  }
}
