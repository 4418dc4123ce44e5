/**
 * All names of a hard-linked file share its ctime, but a change record has only the name that the
 * application used. After a crash, the other names would look like unmounted changes.
 */
import { type DirtyEntry, type DirtySnapshot, keyOf } from "#model/replication/dirty-set.ts";
import { PathIndex } from "#model/replication/path-index.ts";
import { S_IFDIR } from "../../../platform/linux/file.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import { OPEN_ENTRY, type Tree } from "../../tree/tree.ts";

const stat = new Stat();

/**
 * Removes the files from `untracked` that a change record explains under another name. `possible`
 * lists the entries of this copy that changed around the end of its last mount. The source lists
 * its certain offline changes twice, and those stay.
 */
export function withoutRecordedLinks(
  trees: readonly Tree[],
  untracked: DirtySnapshot,
  possible: DirtySnapshot,
): DirtySnapshot {
  if (untracked.entries.length === 0) return untracked;
  const linkedInodeOf = ({ tree, path }: DirtyEntry): string | null =>
    trees[tree]?.with(path, OPEN_ENTRY, (fd) =>
      stat.of(fd) === 0 && stat.type !== S_IFDIR && stat.linkCount > 1
        ? `${tree}/${stat.inodeKey}`
        : null,
    ) ?? null;
  const index = new PathIndex(untracked);
  const recorded = new Set(
    possible.entries.filter(({ tree, path }) => !index.affects(tree, path)).map(linkedInodeOf),
  );
  recorded.delete(null);
  if (recorded.size === 0) return untracked;
  const byPath = Map.groupBy(untracked.entries, ({ tree, path }) => keyOf(tree, path));
  const entries = [...byPath.values()].flatMap((listed) =>
    listed.filter((entry) => listed.length > 1 || !recorded.has(linkedInodeOf(entry))),
  );
  return { ...untracked, entries };
}
