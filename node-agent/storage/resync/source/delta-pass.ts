/**
 * A delta pass, which compares only the changed paths. `sought` lists changed files that are known
 * only by inode. A link group is one file with all its hard links; its content is compared through
 * one of them, the *leader* (hard-links.ts).
 */
import type { Ranges } from "#model/replication/byte-ranges.ts";
import { type DirtyEntry, type DirtySnapshot, NOTHING } from "#model/replication/dirty-set.ts";
import { PathIndex } from "#model/replication/path-index.ts";
import * as file from "../../../platform/linux/file.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import { metaOf } from "../../tree/metadata.ts";
import { forEachEntry } from "../../tree/read-directory.ts";
import {
  check,
  depthOf,
  joinPath,
  OPEN_DIRECTORY,
  OPEN_ENTRY,
  pathKey,
  splitPath,
  type Tree,
} from "../../tree/tree.ts";
import { findNames, subtreeEntry } from "../find-names.ts";
import { COMPARE, NAMES_MAX, type TypedName, VERDICT } from "../wire.ts";
import type { LinkGroup } from "./hard-links.ts";
import { readEntry, type SourceEntry, type SourceRun, type TreePath } from "./run-state.ts";
import { verdictsOf } from "./send-file.ts";
import { count, sendPendingFiles, walk } from "./walk.ts";

const NAMES_BYTES_MAX = 128 * 1024;
const stat = new Stat();

/** `snapshot.everything` must be false. */
export function runDeltaPass(run: SourceRun, snapshot: DirtySnapshot): void {
  const pass = new DirtyPass(run);
  for (const { tree, from, to } of snapshot.moves) {
    run.outbox.post({ kind: "move", tree, path: from, to });
  }
  for (const { tree, inode } of snapshot.sought) run.links.searched(tree, inode);
  const found = findNames(run.trees, snapshot.sought);
  let depth = 0;
  for (const { entry, depth: at } of parentsFirst([...snapshot.entries, ...found])) {
    // Finish each level first, because it may create the directories of the next.
    if (at > depth) pass.finishPending();
    depth = at;
    pass.handle(entry);
  }
  pass.end();
}

function parentsFirst(
  entries: readonly DirtyEntry[],
): readonly { readonly entry: DirtyEntry; readonly depth: number }[] {
  const keyed = entries.map((entry) => ({ entry, depth: depthOf(entry.path) }));
  keyed.sort((a, b) => a.depth - b.depth || Buffer.compare(a.entry.path, b.entry.path));
  return keyed;
}

class DirtyPass {
  readonly #run: SourceRun;
  readonly #walked = new PathIndex();
  /** Directories whose entries this pass may have touched: their attributes come last. */
  readonly #touchedDirectories = new Map<string, TreePath>();

  constructor(run: SourceRun) {
    this.#run = run;
  }

  handle({ tree: index, path, listing, subtree, ranges, inodes }: DirtyEntry): void {
    const tree = this.#run.trees[index];
    if (tree === undefined || tree.isExcluded(path)) return;
    const type = this.#typeOf(tree, path);
    for (const inode of inodes) {
      if (type === null || inode !== stat.inodeKey) this.#run.links.recheck(index, inode);
    }
    if (this.#walked.covers(index, path)) return;
    if (type === null) {
      this.#touch(tree, splitPath(path).directory);
      this.#run.links.leave(index, path);
      this.#run.outbox.post({ kind: "remove", tree: index, path });
    } else if (type === file.S_IFDIR) {
      this.#handleDirectory(tree, path, listing, subtree);
    } else {
      this.#sendEntry(tree, path, subtree ? null : ranges);
    }
    sendPendingFiles(this.#run);
  }

  end(): void {
    const run = this.#run;
    this.finishPending();
    // Comparing one link group can reveal a removed name of another, so repeat.
    while (run.groupsToRelink.size + run.links.groupsToRecheck.size > 0) {
      this.#recheckGroups();
      this.#relink();
      this.finishPending();
    }
    for (const { tree, path } of this.#touchedDirectories.values()) {
      const location = { tree: tree.index, path };
      tree.with(path, OPEN_DIRECTORY, (fd) => {
        check(stat.of(fd), "statx", location);
        run.outbox.post({ kind: "directoryEnd", ...location, meta: metaOf(fd, stat, location) });
      });
    }
  }

  /** Handles responses until they produce no further work. */
  finishPending(): void {
    const { outbox, files, missingOnTarget } = this.#run;
    do {
      outbox.drain();
      sendPendingFiles(this.#run);
      for (let next = missingOnTarget.shift(); next !== undefined; next = missingOnTarget.shift()) {
        const { tree, path } = next;
        const dirty = { listing: false, subtree: true, ranges: [], inodes: [] };
        this.handle({ tree: tree.index, path, ...dirty });
      }
      outbox.drain();
    } while (files.length > 0 || missingOnTarget.length > 0);
  }

  #handleDirectory(tree: Tree, path: Uint8Array, listing: boolean, subtree: boolean): void {
    let isNew = false;
    if (path.length > 0) {
      this.#sendEntry(tree, path, [], () => {
        isNew = true;
      });
      if (!subtree) this.#run.outbox.drain();
    }
    this.#touch(tree, path);
    if (subtree || isNew) {
      this.#walked.add({ ...NOTHING, entries: [subtreeEntry(tree.index, path)] });
      walk(this.#run, tree, path);
    } else if (listing) {
      this.#compareNames(tree, path);
    }
  }

  #typeOf(tree: Tree, path: Uint8Array): number | null {
    return tree.with(path, OPEN_ENTRY, (fd) => {
      check(stat.of(fd), "statx", tree.location(path));
      return stat.type;
    });
  }

  /**
   * Compares one entry and, for a regular file, its `ranges` (null: all content). `onNew` runs
   * later if the target lacked the entry.
   */
  #sendEntry(tree: Tree, path: Uint8Array, ranges: Ranges | null, onNew?: () => void): void {
    const run = this.#run;
    const { directory, name } = splitPath(path);
    const parent = { tree, path: Uint8Array.from(directory) };
    const read = tree.with(directory, OPEN_DIRECTORY, (fd) =>
      readEntry(run, parent, fd, name, false),
    );
    // The entry was just removed, which a later pass handles.
    if (read === null) return;
    this.#touch(tree, parent.path);
    if (read.group !== null) run.groupsToRelink.add(read.group);
    const type = read.entry.meta.mode & file.S_IFMT;
    const compare = type === file.S_IFREG ? COMPARE.existence : COMPARE.content;
    const fields = { begins: false, ends: false, compare, entries: [read.entry] };
    run.outbox.request(
      { kind: "list", tree: tree.index, path: parent.path, ...fields },
      (response) => {
        const verdict = verdictsOf(response, 1)?.[0];
        if (verdict === undefined) run.nextPass.changedSubtree(tree.index, parent.path);
        const isNew = verdict === VERDICT.empty;
        if (isNew) onNew?.();
        if (type === file.S_IFREG && verdict !== undefined)
          this.#compare(read, tree, isNew, ranges);
      },
    );
    count(run, [read]);
  }

  #compare(source: SourceEntry, tree: Tree, isEmpty: boolean, ranges: Ranges | null): void {
    this.#run.files.push({ tree, source, ranges: isEmpty ? null : ranges, isEmpty });
  }

  /** Finds the names that only one side has, without a stat of each file in a large directory. */
  #compareNames(tree: Tree, path: Uint8Array): void {
    const run = this.#run;
    const location = { tree: tree.index, path };
    let [names, bytes, begins]: [TypedName[], number, boolean] = [[], 0, true];
    const sendBatch = (ends: boolean) => {
      const batch = names;
      run.outbox.request({ kind: "names", ...location, begins, ends, names: batch }, (response) => {
        const verdicts = verdictsOf(response, batch.length);
        if (verdicts === null) run.nextPass.changedSubtree(tree.index, path);
        batch.forEach(({ name }, at) => {
          if (verdicts === null || verdicts[at] === VERDICT.equal) return;
          run.missingOnTarget.push({ tree, path: joinPath(path, name) });
        });
      });
      [names, bytes, begins] = [[], 0, false];
    };
    tree.with(path, OPEN_DIRECTORY, (fd) => {
      forEachEntry(fd, location, ({ name, type }) => {
        if (tree.isExcluded(joinPath(path, name))) return;
        names.push({ type, name: Uint8Array.from(name) });
        bytes += name.length + 2;
        if (names.length >= NAMES_MAX || bytes >= NAMES_BYTES_MAX) sendBatch(false);
      });
      sendBatch(true);
    });
  }

  /** Compares each link group that lost a name, through one of its remaining names. */
  #recheckGroups(): void {
    const { links, trees } = this.#run;
    for (const group of links.groupsToRecheck) {
      links.groupsToRecheck.delete(group);
      const tree = trees[group.tree];
      const path = tree === undefined ? undefined : this.#namesOf(group, tree)[0];
      if (tree !== undefined && path !== undefined) this.#sendEntry(tree, path, null);
    }
  }

  /** Links each touched group's names again, as its leader may have a new inode on the target. */
  #relink(): void {
    const { groupsToRelink, trees } = this.#run;
    for (const group of [...groupsToRelink]) {
      const tree = trees[group.tree];
      const names = tree === undefined ? [] : this.#namesOf(group, tree);
      for (const path of names) {
        if (tree !== undefined && path !== group.leader) this.#sendEntry(tree, path, []);
      }
      groupsToRelink.delete(group);
    }
  }

  /** The names that still refer to the group's inode. */
  #namesOf(group: LinkGroup, tree: Tree): Uint8Array[] {
    return [...group.names.values()].filter((path) => {
      const type = this.#typeOf(tree, path);
      if (type !== null && stat.inodeKey === group.inodeKey) return true;
      this.#run.links.leave(group.tree, path);
      return false;
    });
  }

  #touch(tree: Tree, path: Uint8Array): void {
    this.#touchedDirectories.set(`${tree.index}/${pathKey(path)}`, {
      tree,
      path: Uint8Array.from(path),
    });
  }
}
