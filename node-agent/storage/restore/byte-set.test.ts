import { expect, test } from "vitest";
import { randomOf } from "../resync/testing/random-writer.ts";
import { CHUNK_BYTES } from "../undo/undo-log.ts";
import { ByteSet, type Part } from "./byte-set.ts";

const FIRST = CHUNK_BYTES - 100;

const offsetsOf = (parts: Iterable<Part>): number[] =>
  [...parts].flatMap(([start, end]) => Array.from({ length: end - start }, (_, at) => start + at));

test("random additions around a chunk's end return exactly the missing bytes", () => {
  const random = randomOf(1);
  for (let round = 0; round < 300; round += 1) {
    const [set, model] = [new ByteSet(), new Set<number>()];
    for (let step = 0; step < 25; step += 1) {
      const start = FIRST + Math.floor(random() * 200);
      const part: Part = [start, start + Math.floor(random() ** 4 * 120)];
      if (part[0] < part[1] && (part[0] >= CHUNK_BYTES || part[1] <= CHUNK_BYTES))
        expect(set.overlaps(...part)).toBe(offsetsOf([part]).some((at) => model.has(at)));
      const missing = set.missing(...part);
      const added = set.add(...part);
      expect(missing).toEqual(added);
      expect(offsetsOf(added)).toEqual(offsetsOf([part]).filter((at) => !model.has(at)));
      expect(added.filter(([from, to]) => from < CHUNK_BYTES && to > CHUNK_BYTES)).toEqual([]);
      for (const at of offsetsOf(added)) model.add(at);
    }
    expect(offsetsOf(set.parts())).toEqual([...model].sort((a, b) => a - b));
  }
});
