/** Maps a module's `<replicated>` paths to the directories that the engine replicates. */
import { storeOf } from "../../platform/file-stores.ts";
import type { ReplicatedTree } from "../engine-port.ts";

export type FileCandidate = {
  /** The module's state folder. */
  readonly folder: string;
  readonly path: string;
  readonly isDeclared: boolean;
  readonly isFileOnPeer: boolean;
};

/** A single file's store takes its position in the list, so an index is the same on both nodes. */
export class ReplicatedPaths {
  /** Both lists are updated in place, and only while nothing is mounted. */
  readonly trees: ReplicatedTree[];
  readonly directories: string[];
  /** The single files, by index. */
  readonly files = new Map<number, string>();
  readonly #folder: string;
  readonly #declared: readonly string[];
  readonly #isFile: (candidate: FileCandidate) => boolean;

  constructor(
    folder: string,
    trees: readonly ReplicatedTree[],
    declared: readonly string[],
    isFile: (candidate: FileCandidate) => boolean,
  ) {
    this.#isFile = isFile;
    this.#folder = folder;
    this.#declared = declared;
    this.trees = [...trees];
    this.directories = trees.map(({ path }) => path);
  }

  get fileIndexes(): number[] {
    return [...this.files.keys()].sort((a, b) => a - b);
  }

  /** Returns true if it has found another file. `onPeer` are the peer's `fileIndexes`. */
  findFiles(onPeer: readonly number[]): boolean {
    const before = this.files.size;
    for (const [index, path] of this.directories.entries()) {
      const isDeclared = this.#declared.includes(path);
      const isFileOnPeer = onPeer.includes(index);
      const candidate = { folder: this.#folder, path, isDeclared, isFileOnPeer };
      if (this.files.has(index) || !this.#isFile(candidate)) continue;
      const store = storeOf(this.#folder, path);
      this.files.set(index, path);
      this.directories[index] = store;
      this.trees[index] = { path: store, toCheck: [], notReplicated: [] };
    }
    return this.files.size > before;
  }
}
