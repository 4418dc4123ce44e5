/**
 * Repairs hard links after a delta pass. A link group is one file with all its names; its content is
 * compared through one of them, the *leader* (hard-links.ts).
 */
import type { Tree } from "../../tree/tree.ts";
import { type EntrySender, inodeAt } from "./delta-entries.ts";
import type { LinkGroup } from "./hard-links.ts";
import type { SourceRun } from "./run-state.ts";

/** Compares each link group that lost a name, through one of its remaining names. */
export function recheckGroups(run: SourceRun, sender: EntrySender): void {
  const { links, trees } = run;
  for (const group of links.groupsToRecheck) {
    links.groupsToRecheck.delete(group);
    const tree = trees[group.tree];
    if (tree === undefined) continue;
    const [path] = pruneNames(run, group, tree);
    if (path !== undefined) sender.send(tree, path, null);
  }
}

/** Links each touched group's names again, as its leader may have a new inode on the target. */
export function relinkGroups(run: SourceRun, sender: EntrySender): void {
  const { groupsToRelink, trees } = run;
  for (const group of [...groupsToRelink]) {
    const tree = trees[group.tree];
    if (tree !== undefined) {
      for (const path of pruneNames(run, group, tree)) {
        if (path !== group.leader) sender.send(tree, path, []);
      }
    }
    // Last, because `send` adds the group again.
    groupsToRelink.delete(group);
  }
}

/** Removes the names that no longer refer to the group's inode, and returns the others. */
function pruneNames({ links }: SourceRun, group: LinkGroup, tree: Tree): Uint8Array[] {
  return [...group.names.values()].filter((path) => {
    if (inodeAt(tree, path)?.key === group.inodeKey) return true;
    links.leave(group.tree, path);
    return false;
  });
}
