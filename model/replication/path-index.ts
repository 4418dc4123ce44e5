import { type DirtySnapshot, keyOf, NOTHING } from "./dirty-set.ts";

const SLASH = 47;

/** Answers whether a path is affected by a set of changes. */
export class PathIndex {
  #isEverything = false;
  /** The paths of all entries and of their ancestors. */
  readonly #branches = new Set<string>();
  readonly #subtrees = new Set<string>();
  readonly #listings = new Set<string>();

  constructor(changes: DirtySnapshot = NOTHING) {
    this.add(changes);
  }

  add({ everything, entries }: DirtySnapshot): void {
    this.#isEverything ||= everything;
    for (const { tree, path, subtree, listing } of entries) {
      if (subtree) this.#subtrees.add(keyOf(tree, path));
      if (listing) this.#listings.add(keyOf(tree, path));
      for (const key of keysUpFrom(tree, path)) this.#branches.add(key);
    }
  }

  /** The path is a changed subtree, or is inside one. */
  covers(tree: number, path: Uint8Array): boolean {
    if (this.#isEverything || this.#subtrees.size === 0) return this.#isEverything;
    return keysUpFrom(tree, path).some((key) => this.#subtrees.has(key));
  }

  /** The path is in a changed subtree, contains a change, or its parent gained or lost entries. */
  affects(tree: number, path: Uint8Array): boolean {
    return (
      this.covers(tree, path) ||
      this.#branches.has(keyOf(tree, path)) ||
      this.#listings.has(keyOf(tree, parentOf(path)))
    );
  }
}

const parentOf = (path: Uint8Array): Uint8Array =>
  path.subarray(0, Math.max(path.lastIndexOf(SLASH), 0));

function keysUpFrom(tree: number, path: Uint8Array): string[] {
  const keys = [keyOf(tree, path)];
  for (let rest = path; rest.length > 0;) {
    rest = parentOf(rest);
    keys.push(keyOf(tree, rest));
  }
  return keys;
}
