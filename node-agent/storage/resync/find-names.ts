/** Finds all names of files by inode number. It reads only directories. */
import type { DirtyEntry, InodeRef } from "#model/replication/dirty-set.ts";
import { listedNumbersOf } from "#model/replication/inode-set.ts";
import * as file from "../../platform/linux/file.ts";
import { withNul } from "../../platform/linux/library.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { forEachEntry } from "../tree/read-directory.ts";
import { joinPath, OPEN_DIRECTORY, type Tree } from "../tree/tree.ts";

/** getdents64(2) reports a type as `mode >> 12`, or as 0 if it is unknown. */
const DIRECTORY_HINT = file.S_IFDIR >> 12;
const stat = new Stat();

/** Returns a subtree entry for each name. A reused inode number only costs an extra comparison. */
export function findNames(trees: readonly Tree[], sought: readonly InodeRef[]): DirtyEntry[] {
  const found: DirtyEntry[] = [];
  for (const tree of trees) {
    const inTree = sought.filter((entry) => entry.tree === tree.index);
    const inodes = new Set(inTree.flatMap(({ inode }) => listedNumbersOf(inode)));
    if (inodes.size === 0) continue;
    const pending: Uint8Array[] = [new Uint8Array()];
    for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
      const directory = next;
      tree.with(directory, OPEN_DIRECTORY, (fd) => {
        forEachEntry(fd, tree.location(directory), ({ name, type, inode }) => {
          const path = joinPath(directory, name);
          if (tree.isExcluded(path)) return;
          if (inodes.has(inode)) found.push(subtreeEntry(tree.index, path));
          if (type === DIRECTORY_HINT || (type === 0 && isDirectory(fd, name))) pending.push(path);
        });
      });
    }
  }
  return found;
}

const isDirectory = (fd: number, name: Uint8Array): boolean =>
  stat.at(fd, withNul(name)) === 0 && stat.type === file.S_IFDIR;

export const subtreeEntry = (tree: number, path: Uint8Array): DirtyEntry => {
  return { tree, path, listing: false, subtree: true, ranges: [], inodes: [] };
};
