/** Estimates the work of a pass, for the progress and for the decision to pause the application. */
import { bytesIn, clipRanges } from "#model/replication/byte-ranges.ts";
import type { DirtySnapshot } from "#model/replication/dirty-set.ts";
import * as file from "../../../platform/linux/file.ts";
import { withNul } from "../../../platform/linux/library.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import { forEachEntry } from "../../tree/read-directory.ts";
import { check, joinPath, OPEN_DIRECTORY, OPEN_ENTRY, type Tree } from "../../tree/tree.ts";
import type { SourceRun } from "./run-state.ts";

/** Limits of the final pass, which pauses the application: a fraction of a second's work. */
const FINAL_ENTRIES_MAX = 1_000;
const FINAL_BYTES_MAX = 16 * 1024 * 1024;

const stat = new Stat();

/** Calls `visit` with the size of each entry below `path`, until it returns false. */
export function countTree(
  tree: Tree,
  path: Uint8Array,
  visit: (sizeBytes: number, path: Uint8Array) => boolean,
): void {
  const pending = [path];
  let shouldContinue = true;
  for (let next = pending.pop(); next !== undefined && shouldContinue; next = pending.pop()) {
    const directory = next;
    tree.with(directory, OPEN_DIRECTORY, (fd) => {
      forEachEntry(fd, tree.location(directory), ({ name }) => {
        if (!shouldContinue || stat.at(fd, withNul(name)) !== 0) return;
        const child = joinPath(directory, name);
        if (tree.isExcluded(child)) return;
        if (stat.type === file.S_IFDIR) pending.push(child);
        shouldContinue = visit(stat.type === file.S_IFREG ? stat.sizeBytes : 0, child);
      });
    });
  }
}

export function isSmallEnough(run: SourceRun, snapshot: DirtySnapshot): boolean {
  // Finding files by inode walks the whole tree, which is too slow for a pause.
  if (snapshot.everything || snapshot.sought.length > 0) return false;
  let [entriesLeft, bytesLeft] = [FINAL_ENTRIES_MAX, FINAL_BYTES_MAX];
  const spend = (bytes: number): boolean => {
    entriesLeft -= 1;
    bytesLeft -= bytes;
    return entriesLeft >= 0 && bytesLeft >= 0;
  };
  // Reads the shared `stat`. Content that goes on the backlog takes no time in the pause.
  const spendContent = (tree: Tree, bytes: number): boolean =>
    spend(run.backlog?.shouldDefer(tree, stat, bytes, false) ? 0 : bytes);
  for (const { tree: index, path, subtree, ranges } of snapshot.entries) {
    const tree = run.trees[index];
    if (tree === undefined || tree.isExcluded(path)) continue;
    const fits = tree.with(path, OPEN_ENTRY, (fd) => {
      check(stat.of(fd), "statx", tree.location(path));
      const { type, sizeBytes } = stat;
      if (type === file.S_IFDIR) {
        if (subtree) countTree(tree, path, (bytes) => spendContent(tree, bytes));
        // A directory's size approximates the cost of listing it.
        return spend(sizeBytes);
      }
      if (subtree) return spendContent(tree, type === file.S_IFREG ? sizeBytes : 0);
      return spendContent(tree, bytesIn(clipRanges(ranges, 0, sizeBytes)));
    });
    if (fits === false || entriesLeft < 0 || bytesLeft < 0) return false;
  }
  return true;
}
