/** Lets a full pass skip the content that an interrupted one has already made equal. */
import type { Ranges } from "#model/replication/byte-ranges.ts";
import { type DirtySnapshot, keyOf } from "#model/replication/dirty-set.ts";
import { PathIndex } from "#model/replication/path-index.ts";
import type { FileLocation } from "../../tree/tree.ts";
import { pathKey, splitPath } from "../../tree/tree.ts";

/** The walk lists a directory's entries by name, and then enters its subdirectories by name. */
function walkOrder({ tree, path }: FileLocation): string {
  const { directory, name } = splitPath(path);
  return `${String.fromCharCode(tree)}${pathKey(directory).replaceAll("/", "\0")}\0\0${pathKey(name)}`;
}

export class WalkCursor {
  readonly #order: string;
  readonly #subtrees: PathIndex;
  readonly #ranges = new Map<string, Ranges>();

  /** The files up to `last` differ only in `changes`, which names each path once. */
  constructor(last: FileLocation, changes: DirtySnapshot) {
    this.#order = walkOrder(last);
    this.#subtrees = new PathIndex(changes);
    for (const { tree, path, ranges } of changes.entries) {
      this.#ranges.set(keyOf(tree, path), ranges);
    }
  }

  hasPassed(location: FileLocation): boolean {
    return walkOrder(location) <= this.#order;
  }

  /** Where a file with a single name may differ. Null: anywhere. */
  rangesOf(location: FileLocation): Ranges | null {
    if (!this.hasPassed(location) || this.#subtrees.covers(location.tree, location.path))
      return null;
    return this.#ranges.get(keyOf(location.tree, location.path)) ?? [];
  }
}
