/**
 * A delta pass, which compares only the changed paths. It has four steps:
 *
 * 1. Repeat the recorded renames on the target.
 * 2. Compare each dirty path, level by level from the root (delta-entries.ts, delta-names.ts).
 * 3. Repair the hard links that step 2 has disturbed (delta-links.ts).
 * 4. Set the attributes of the touched directories, which the earlier steps would change again.
 *
 * Requests are pipelined. A response only queues further work in the run, which `finishPending` does.
 */
import { type DirtyEntry, type DirtySnapshot, NOTHING } from "#model/replication/dirty-set.ts";
import { PathIndex } from "#model/replication/path-index.ts";
import * as file from "../../../platform/linux/file.ts";
import { depthOf, splitPath, type Tree } from "../../tree/tree.ts";
import { findNames, subtreeEntry } from "../find-names.ts";
import { EntrySender, inodeAt } from "./delta-entries.ts";
import { recheckGroups, relinkGroups } from "./delta-links.ts";
import { compareNames } from "./delta-names.ts";
import type { SourceRun } from "./run-state.ts";
import { sendPendingFiles, walk } from "./walk.ts";

/** `snapshot.everything` must be false. `sought` lists changed files that are known only by inode. */
export function runDeltaPass(run: SourceRun, snapshot: DirtySnapshot): void {
  const pass = new DeltaPass(run);
  for (const { tree, from, to } of snapshot.moves) {
    run.outbox.post({ kind: "move", tree, path: from, to });
  }
  for (const { tree, inode } of snapshot.sought) run.links.searched(tree, inode);
  const found = findNames(run.trees, snapshot.sought);
  pass.comparePaths([...snapshot.entries, ...found]);
  pass.repairLinks();
  pass.endDirectories();
}

function parentsFirst(
  entries: readonly DirtyEntry[],
): readonly { readonly entry: DirtyEntry; readonly depth: number }[] {
  const keyed = entries.map((entry) => ({ entry, depth: depthOf(entry.path) }));
  keyed.sort((a, b) => a.depth - b.depth || Buffer.compare(a.entry.path, b.entry.path));
  return keyed;
}

class DeltaPass {
  readonly #run: SourceRun;
  readonly #sender: EntrySender;
  /** The subtrees that this pass has compared whole. */
  readonly #walked = new PathIndex();

  constructor(run: SourceRun) {
    this.#run = run;
    this.#sender = new EntrySender(run);
  }

  comparePaths(entries: readonly DirtyEntry[]): void {
    let level = 0;
    for (const { entry, depth } of parentsFirst(entries)) {
      // Finish each level first, because it may create the directories of the next.
      if (depth > level) this.#finishPending();
      level = depth;
      this.#comparePath(entry);
    }
    this.#finishPending();
  }

  repairLinks(): void {
    const run = this.#run;
    // Comparing one link group can reveal a removed name of another, so repeat.
    while (run.groupsToRelink.size + run.links.groupsToRecheck.size > 0) {
      recheckGroups(run, this.#sender);
      relinkGroups(run, this.#sender);
      this.#finishPending();
    }
  }

  endDirectories(): void {
    this.#sender.endDirectories();
  }

  #comparePath({ tree: index, path, listing, subtree, ranges, inodes }: DirtyEntry): void {
    const tree = this.#run.trees[index];
    if (tree === undefined || tree.isExcluded(path)) return;
    const current = inodeAt(tree, path);
    for (const inode of inodes) {
      if (inode !== current?.key) this.#run.links.recheck(index, inode);
    }
    if (this.#walked.covers(index, path)) return;
    if (current === null) {
      this.#sender.touch(tree, splitPath(path).directory);
      this.#run.links.leave(index, path);
      this.#run.outbox.post({ kind: "remove", tree: index, path });
    } else if (current.type === file.S_IFDIR) {
      this.#compareDirectory(tree, path, listing, subtree);
    } else {
      this.#sender.send(tree, path, subtree ? null : ranges);
    }
    sendPendingFiles(this.#run);
  }

  #compareDirectory(tree: Tree, path: Uint8Array, listing: boolean, subtree: boolean): void {
    let isNew = false;
    if (path.length > 0) {
      this.#sender.send(tree, path, [], () => {
        isNew = true;
      });
      // Wait for the response, which decides whether to walk.
      if (!subtree) this.#run.outbox.drain();
    }
    this.#sender.touch(tree, path);
    if (subtree || isNew) {
      this.#walked.add({ ...NOTHING, entries: [subtreeEntry(tree.index, path)] });
      walk(this.#run, tree, path);
    } else if (listing) {
      compareNames(this.#run, tree, path);
    }
  }

  /** Handles responses until they produce no further work. */
  #finishPending(): void {
    const { outbox, files, missingOnTarget } = this.#run;
    do {
      outbox.drain();
      sendPendingFiles(this.#run);
      for (let next = missingOnTarget.shift(); next !== undefined; next = missingOnTarget.shift()) {
        const { tree, path } = next;
        const dirty = { listing: false, subtree: true, ranges: [], inodes: [] };
        this.#comparePath({ tree: tree.index, path, ...dirty });
      }
      outbox.drain();
    } while (files.length > 0 || missingOnTarget.length > 0);
  }
}
