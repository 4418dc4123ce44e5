/**
 * A pass follows the order of names, so it may add data before it reaches the deletion that made
 * room for that data on the source. A change that finds the disk full therefore waits for the next pass.
 */
import type { DirtySet } from "#model/replication/dirty-set.ts";
import { ERRNO } from "../../../platform/linux/errno.ts";
import { FileFailure, type Tree } from "../../tree/tree.ts";

/** Replacing a hard-linked file takes one pass to find its names, one to free it, and one to fill it. */
const SHORT_PASSES_MAX = 3;

export class SpaceShortage {
  /** This pass has postponed a change. */
  isShort = false;
  readonly #postponed: DirtySet;
  #passesLeft: number;

  /** The first pass into a new copy deletes nothing, so it fails at once. */
  constructor(postponed: DirtySet, isNewCopy: boolean) {
    this.#postponed = postponed;
    this.#passesLeft = isNewCopy ? 0 : SHORT_PASSES_MAX;
  }

  /** Null if the change was postponed. */
  attempt<T>(tree: Tree, path: Uint8Array, change: () => T): T | null {
    try {
      return change();
    } catch (error) {
      if (this.#passesLeft === 0 || !canPostpone(error)) throw error;
      tree.undo?.makeRoom(Number.POSITIVE_INFINITY);
      this.#postponed.changedSubtree(tree.index, path);
      this.isShort = true;
      return null;
    }
  }

  endPass(): void {
    this.#passesLeft = this.isShort ? this.#passesLeft - 1 : SHORT_PASSES_MAX;
    this.isShort = false;
  }
}

/** A failure to save a file before overwriting it is final: the next pass would not save it. */
const canPostpone = (error: unknown): boolean =>
  error instanceof FileFailure &&
  (error.errno === ERRNO.ENOSPC || error.errno === ERRNO.EDQUOT) &&
  error.operation !== "set aside";
