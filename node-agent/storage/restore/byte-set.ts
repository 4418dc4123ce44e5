/** A set of a file's offsets, which tells what an addition has added. */
import { CHUNK_BYTES } from "../undo/undo-log.ts";

export type Part = readonly [startBytes: number, endBytes: number];

/** No part that it returns crosses a multiple of `CHUNK_BYTES`. */
export class ByteSet {
  /** For each chunk, the sorted starts and ends of its parts, relative to the chunk. */
  readonly #chunks = new Map<number, number[]>();

  /** Returns the parts that were missing, in ascending order. */
  add(startBytes: number, endBytes: number): Part[] {
    const added: Part[] = [];
    for (let at = startBytes; at < endBytes;) {
      const number = Math.floor(at / CHUNK_BYTES);
      const base = number * CHUNK_BYTES;
      const [start, end] = [at - base, Math.min(endBytes - base, CHUNK_BYTES)];
      const bounds = this.#chunks.get(number) ?? [];
      const bound = (index: number): number => bounds[index] ?? Number.POSITIVE_INFINITY;
      let first = 0;
      while (bound(first + 1) < start) first += 2;
      let [next, from] = [first, start];
      for (; bound(next) <= end; next += 2) {
        if (from < bound(next)) added.push([base + from, base + bound(next)]);
        from = Math.max(from, bound(next + 1));
      }
      if (from < end) added.push([base + from, base + end]);
      bounds.splice(first, next - first, Math.min(start, bound(first)), Math.max(from, end));
      this.#chunks.set(number, bounds);
      at = base + end;
    }
    return added;
  }

  /** The range must lie within one chunk. */
  overlaps(startBytes: number, endBytes: number): boolean {
    const start = startBytes % CHUNK_BYTES;
    const bounds = this.#chunks.get((startBytes - start) / CHUNK_BYTES) ?? [];
    const next = bounds.findIndex((bound) => bound > start);
    return next % 2 === 1 || (bounds[next] ?? CHUNK_BYTES) < start + endBytes - startBytes;
  }

  /** The parts of a range that the set lacks, in ascending order. */
  missing(startBytes: number, endBytes: number): Part[] {
    const copy = new ByteSet();
    for (let at = Math.floor(startBytes / CHUNK_BYTES); at * CHUNK_BYTES < endBytes; at += 1)
      copy.#chunks.set(at, [...(this.#chunks.get(at) ?? [])]);
    return copy.add(startBytes, endBytes);
  }

  /** In ascending order. */
  *parts(): Generator<Part> {
    for (const [number, bounds] of [...this.#chunks].sort(([a], [b]) => a - b)) {
      const base = number * CHUNK_BYTES;
      for (let at = 0; at < bounds.length; at += 2)
        yield [base + (bounds[at] ?? 0), base + (bounds[at + 1] ?? 0)];
    }
  }

  clear(): void {
    this.#chunks.clear();
  }
}
