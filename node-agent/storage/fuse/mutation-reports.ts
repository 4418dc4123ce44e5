/** Reports changed paths to a `MutationListener` (rules: model/replication/dirty-set.ts). */
import type { MutationListener } from "#model/replication/dirty-set.ts";
import type { Touch } from "#model/replication/write-intents.ts";
import { S_IFDIR } from "../../platform/linux/file.ts";
import { joinPath } from "../tree/tree.ts";
import type { Node } from "./inode-table.ts";
import type { FoundPath, PathFinder } from "./paths.ts";

export class MutationReports {
  listener: MutationListener | null = null;
  readonly #tree: number;
  readonly #paths: PathFinder;
  /** Incremented whenever a cached path may have become wrong. */
  #pathVersion = 0;

  constructor(tree: number, paths: PathFinder) {
    this.#tree = tree;
    this.#paths = paths;
  }

  /** Invalidates all cached paths, for example after a directory has moved. */
  namesChanged(): void {
    this.#pathVersion += 1;
  }

  /** Files that are about to lose a name and have others. */
  lostNames(touches: readonly Touch[]): void {
    for (const touch of touches) {
      if (touch.kind === "lostName") this.listener?.lostName(touch.tree, touch.inode);
    }
  }

  /** Call in addition to `removed` and `added`. */
  renamed(parent: Node, name: Uint8Array, newParent: Node, newName: Uint8Array): void {
    const { listener } = this;
    if (listener === null || parent.isLocal) return;
    const [from, to] = [this.pathOf(parent), this.pathOf(newParent)];
    if (!(from instanceof Uint8Array && to instanceof Uint8Array)) return;
    listener.renamed(this.#tree, joinPath(from, name), joinPath(to, newName));
  }

  /** A content change. The default range is the whole file, and length 0 means attributes only. */
  file(node: Node, offsetBytes = 0, lengthBytes = Number.POSITIVE_INFINITY): void {
    const listener = this.listener;
    if (listener === null || node.isLocal) return;
    const path = this.pathOf(node);
    // The file is unlinked.
    if (path === null) return;
    if (typeof path === "number") {
      listener.changedInode(this.#tree, node.key);
      return;
    }
    if (node.type === S_IFDIR) listener.changedDirectory(this.#tree, path);
    else listener.changedFile(this.#tree, path, { inode: node.key, offsetBytes, lengthBytes });
  }

  attributes(node: Node): void {
    this.file(node, 0, 0);
  }

  removed(parent: Node): void {
    this.attributes(parent);
  }

  /** A name was added or replaced. `created` is the new file, if one was created. */
  added(parent: Node, name: Uint8Array, created?: Node): void {
    const listener = this.listener;
    if (listener === null || parent.isLocal) return;
    const directory = this.pathOf(parent);
    if (!(directory instanceof Uint8Array)) {
      listener.changedEverything();
      return;
    }
    listener.changedDirectory(this.#tree, directory);
    const path = joinPath(directory, name);
    listener.changedSubtree(this.#tree, path);
    if (created === undefined) return;
    created.path = path;
    created.pathVersion = this.#pathVersion;
  }

  /** Like `PathFinder.of`, but cached. The caller must not change the result. */
  pathOf(node: Node): FoundPath {
    if (node.pathVersion === this.#pathVersion && node.path !== null) return node.path;
    const path = this.#paths.of(node);
    node.path = path instanceof Uint8Array ? path : null;
    node.pathVersion = this.#pathVersion;
    return path;
  }
}
