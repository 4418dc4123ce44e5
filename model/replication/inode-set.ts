/** Sets of files by their numbers. A text for a key would take three times the memory. */

/** A file's number in its tree, whatever its names are: a bigint only where a number is not exact. */
export type InodeKey = number | bigint;

export class InodeSet {
  readonly #trees: (Set<InodeKey> | undefined)[] = [];
  #size = 0;

  get size(): number {
    return this.#size;
  }

  has(tree: number, inode: InodeKey): boolean {
    return this.#trees[tree]?.has(inode) === true;
  }

  add(tree: number, inode: InodeKey): void {
    if (this.has(tree, inode)) return;
    this.#trees[tree] ??= new Set();
    this.#trees[tree].add(inode);
    this.#size += 1;
  }
}

/** Holds the last `sizeLeast` files that were added or found in it, and at most twice as many. */
export class RecentInodes {
  readonly #sizeLeast: number;
  #young = new InodeSet();
  #old = new InodeSet();

  constructor(sizeLeast: number) {
    this.#sizeLeast = sizeLeast;
  }

  has(tree: number, inode: InodeKey): boolean {
    if (this.#young.has(tree, inode)) return true;
    if (!this.#old.has(tree, inode)) return false;
    this.add(tree, inode);
    return true;
  }

  add(tree: number, inode: InodeKey): void {
    if (this.#young.size >= this.#sizeLeast) {
      this.#old = this.#young;
      this.#young = new InodeSet();
    }
    this.#young.add(tree, inode);
  }
}
