import type { SimTree } from "./sim-tree.ts";

/**
 * Records every application operation, with the locations that it changed and the values that it
 * wrote. A copy *holds* an operation if each of those locations has that value or a later one.
 */

/** A cell of a file, or a directory entry. */
export type Location =
  | { readonly kind: "cell"; readonly stamp: number; readonly cell: number }
  | { readonly kind: "name"; readonly name: string };

type Change = { readonly location: Location; readonly value: number };

export type Op = {
  readonly id: number;
  readonly description: string;
  readonly node: string;
  readonly epoch: number;
  readonly changes: readonly Change[];
  /** The file whose name a rename or unlink removes. */
  readonly stamp?: number;
  /** For an fsync, `changes` lists the file's values at the time of the call. */
  readonly isSync: boolean;
  /** Position of each change in its location's history. */
  readonly positions: readonly number[];
};

type Acked = { readonly position: number; readonly op: Op; isDurable: boolean };

/** All values written to one location, in order, and which of them were acknowledged. */
type History = {
  readonly location: Location;
  /** Operation ids by position. Position 0 is the initial state. */
  readonly values: number[];
  acked: Acked[];
};

const keyOf = (location: Location): string =>
  location.kind === "cell" ? `${location.stamp}.${location.cell}` : location.name;

export class Oracle {
  readonly #histories = new Map<string, History>();
  readonly #byOp = new Map<number, Op>();
  /** Files that have lost their last name. Their content no longer has to survive. */
  readonly #removed = new Set<number>();
  #last = 0;
  ackedCount = 0;

  nextId(): number {
    this.#last += 1;
    return this.#last;
  }

  op(id: number): Op | undefined {
    return this.#byOp.get(id);
  }

  newest(count: number): readonly Op[] {
    return [...this.#byOp.values()].slice(-count);
  }

  /** Records a call that the application's own node has executed. */
  issued(fields: Omit<Op, "positions">): Op {
    const positions = fields.changes.map(({ location, value }) => {
      const history = this.#history(location);
      // An fsync covers this copy's values, even if the other copy has later ones.
      if (fields.isSync) return history.values.lastIndexOf(value);
      history.values.push(value);
      return history.values.length - 1;
    });
    const op: Op = { ...fields, positions };
    this.#byOp.set(op.id, op);
    return op;
  }

  removed(stamp: number): void {
    this.#removed.add(stamp);
  }

  #isGone(location: Location): boolean {
    return location.kind === "cell" && this.#removed.has(location.stamp);
  }

  /** Records that the application received a success. */
  acknowledged(op: Op): void {
    this.ackedCount += 1;
    op.changes.forEach(({ location }, index) => {
      const position = op.positions[index] ?? 0;
      const history = this.#history(location);
      const isDurable = op.isSync;
      // Drop earlier acknowledgements that this one implies.
      history.acked = history.acked.filter(
        (ack) => ack.position > position || (ack.isDurable && !isDurable),
      );
      history.acked.push({ position, op, isDurable });
    });
  }

  holds(tree: SimTree, op: Op, isDurable = false): boolean {
    return op.changes.every(({ location }, index) => {
      if (this.#isGone(location)) return true;
      return this.#position(tree, location, isDurable) >= (op.positions[index] ?? 0);
    });
  }

  /** The first write acknowledged in or before `epoch` that this copy lacks, except those with these ids. */
  missing(
    tree: SimTree,
    epoch: number,
    except?: ReadonlySet<number>,
  ): { readonly op: Op; readonly where: string } | null {
    for (const history of this.#histories.values()) {
      if (history.acked.length === 0 || this.#isGone(history.location)) continue;
      const at = this.#position(tree, history.location, false);
      for (const { position, op } of history.acked) {
        if (position <= at || op.epoch > epoch || except?.has(op.id)) continue;
        const values = history.values.slice(-4).join(", ");
        return {
          op,
          where: `${keyOf(history.location)} (…, ${values}) is at ${at} of ${position}`,
        };
      }
    }
    return null;
  }

  /**
   * Stops requiring the acknowledged writes that none of these copies holds, and returns their
   * number. `scope` limits that to unflushed writes, or allows it for all.
   */
  waive(trees: readonly SimTree[], scope: "cached" | "all"): number {
    let count = 0;
    for (const history of this.#histories.values()) {
      if (history.acked.length === 0) continue;
      const best = Math.max(-1, ...trees.map((t) => this.#position(t, history.location, false)));
      history.acked = history.acked.filter((ack) => {
        if (ack.position <= best || (ack.isDurable && scope === "cached")) {
          // The disk that held the flushed write is gone, and these copies may only cache it.
          const onDisk = trees.some(
            (t) => this.#position(t, history.location, true) >= ack.position,
          );
          if (scope === "all" && !onDisk) ack.isDurable = false;
          return true;
        }
        count += 1;
        return false;
      });
    }
    return count;
  }

  /** This copy's position in a location's history. An unknown value gives -1. */
  #position(tree: SimTree, location: Location, isDurable: boolean): number {
    // A missing file holds no operation, not even a truncation.
    if (location.kind === "cell" && !tree.hasFile(location.stamp, isDurable)) return 0;
    const value =
      location.kind === "cell"
        ? tree.cellOf(location.stamp, location.cell, isDurable)
        : tree.stampOf(location.name, isDurable);
    return this.#history(location).values.lastIndexOf(value);
  }

  #history(location: Location): History {
    const key = keyOf(location);
    let history = this.#histories.get(key);
    if (history === undefined) {
      history = { location, values: [0], acked: [] };
      this.#histories.set(key, history);
    }
    return history;
  }
}
