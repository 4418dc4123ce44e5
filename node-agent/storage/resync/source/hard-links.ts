/**
 * Tracks the source's hard links, so that the target gets the same ones. A *group* is one inode
 * with its paths (`names`). The first path that a pass visits is the group's *leader*: the content
 * is compared through it, and the other paths are linked to it. Groups last for the whole run,
 * because a later pass may touch only one path.
 *
 * A group is *incomplete* if a pass saw fewer paths than the highest link count that it observed.
 * The missing ones are outside the tree, in an unvisited directory, or were removed before the pass
 * reached them.
 *
 * A change is reported with a path and an inode. If that path is then removed or replaced,
 * `recheck` queues the file to be compared through its other paths.
 */
import type { InodeKey } from "#model/replication/inode-set.ts";
import { pathKey } from "../../tree/tree.ts";

export type LinkGroup = {
  /** Its number on the wire; from 1. */
  readonly id: number;
  readonly tree: number;
  readonly inodeKey: InodeKey;
  readonly names: Map<string, Uint8Array>;
  leader: Uint8Array | null;
  /** All of its content has been (or will be) compared in this pass, through whichever name. */
  isCompared: boolean;
  linkCount: number;
  /** How many of its names this pass has visited, and how many it found deleted or replaced. */
  visited: number;
  removed: number;
};

const nameKey = (tree: number, path: Uint8Array): string => `${tree}/${pathKey(path)}`;

export class Links {
  readonly #groups = new Map<string, LinkGroup>();
  readonly #byName = new Map<string, LinkGroup>();
  #touched = new Set<LinkGroup>();
  readonly #searched = new Set<string>();
  #visited = new Set<string>();
  /** How many names of each group a complete search has failed to find. */
  readonly #knownMissing = new Map<LinkGroup, number>();
  /** Groups to compare in full, because a change may have been reported under a removed link. */
  readonly groupsToRecheck = new Set<LinkGroup>();
  #nextId = 1;

  /** Leaders are chosen again in each pass, because names may have moved since. */
  beginPass(): void {
    for (const group of this.#groups.values()) {
      group.leader = null;
      group.isCompared = false;
      [group.linkCount, group.visited, group.removed] = [0, 0, 0];
    }
    this.#touched = new Set();
    this.#visited = new Set();
    this.#searched.clear();
  }

  /** Records that this pass visits all current names of the inode. */
  searched(tree: number, inodeKey: InodeKey): void {
    this.#searched.add(`${tree}/${inodeKey}`);
  }

  knows(tree: number, inodeKey: InodeKey): boolean {
    return this.#groups.size > 0 && this.#groups.has(`${tree}/${inodeKey}`);
  }

  visit(tree: number, inodeKey: InodeKey, linkCount: number, path: Uint8Array): LinkGroup {
    const key = `${tree}/${inodeKey}`;
    let group = this.#groups.get(key);
    if (group === undefined) {
      const names = new Map<string, Uint8Array>();
      const id = this.#nextId;
      const counts = { linkCount, visited: 0, removed: 0 };
      group = { id, tree, inodeKey, names, leader: null, isCompared: false, ...counts };
      this.#nextId += 1;
      this.#groups.set(key, group);
    }
    group.linkCount = Math.max(group.linkCount, linkCount);
    const name = nameKey(tree, path);
    if (this.#byName.get(name) !== group) this.leave(tree, path);
    if (!this.#visited.has(name)) group.visited += 1;
    this.#visited.add(name);
    this.#byName.set(name, group);
    group.names.set(pathKey(path), path);
    group.leader ??= path;
    this.#touched.add(group);
    return group;
  }

  /**
   * Queues the file for a full comparison, because it changed under a path that it no longer has.
   */
  recheck(tree: number, inodeKey: InodeKey): void {
    const group = this.#groups.get(`${tree}/${inodeKey}`);
    if (group !== undefined) this.groupsToRecheck.add(group);
  }

  /** Removes `path` from its group, because it was deleted or replaced. */
  leave(tree: number, path: Uint8Array): void {
    if (this.#byName.size === 0) return;
    const group = this.#byName.get(nameKey(tree, path));
    if (group === undefined) return;
    this.#byName.delete(nameKey(tree, path));
    group.names.delete(pathKey(path));
    group.removed += 1;
    this.groupsToRecheck.add(group);
  }

  /**
   * Ends a pass, and returns the incomplete groups that still need a search of the tree. After a
   * full pass or a search, missing names are outside the tree or removed, and are not sought again.
   */
  incompleteGroups(wasFullPass: boolean): readonly LinkGroup[] {
    const incomplete: LinkGroup[] = [];
    for (const group of this.#touched) {
      const wasSearched = wasFullPass || this.#searched.has(`${group.tree}/${group.inodeKey}`);
      // A full pass does not detect the removal of known names, so count only its visits.
      const foundNames = wasFullPass ? group.visited : group.names.size + group.removed;
      const missing = group.linkCount - foundNames;
      const knownMissing = this.#knownMissing.get(group) ?? 0;
      if (missing <= 0) this.#knownMissing.delete(group);
      else if (wasSearched) this.#knownMissing.set(group, missing);
      if (missing <= knownMissing) continue;
      // A change may have been made through the name that has not been found: compare once more.
      if (wasSearched) this.groupsToRecheck.add(group);
      else incomplete.push(group);
    }
    return incomplete;
  }

  takeGroupsToRecheck(): readonly LinkGroup[] {
    const taken = [...this.groupsToRecheck];
    this.groupsToRecheck.clear();
    return taken;
  }
}
