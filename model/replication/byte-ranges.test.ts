import { expect, test } from "vitest";
import { cases } from "../testing/length.ts";
import { fc } from "../testing/random-cases.ts";
import { BlockBitmap } from "./block-bitmap.ts";
import {
  clipRanges,
  countOf,
  eachRange,
  isPacked,
  mergeRanges,
  pack,
  type Ranges,
  rangeAt,
} from "./byte-ranges.ts";

const SIZE = 40_000;
const list = fc.array(
  fc.tuple(fc.nat(SIZE - 100), fc.nat(40)).map(([start, length]) => rangeAt(start, length)),
  { maxLength: 900, size: "max" },
);

/** The union, found byte by byte. */
function modelOf(ranges: Ranges, fromBytes = 0, toBytes = SIZE) {
  const bytes = new Uint8Array(SIZE);
  for (const range of eachRange(ranges)) bytes.fill(1, range.startBytes, range.endBytes);
  const text = bytes.fill(0, 0, fromBytes).fill(0, toBytes).join("");
  return [...text.matchAll(/1+/g)].map((run) => rangeAt(run.index, run[0].length));
}

test("merging, clipping and the bitmap agree with a list of bytes", async () => {
  const property = fc.property(list, list, fc.nat(SIZE), fc.nat(SIZE), (a, b, from, to) => {
    expect([...eachRange(clipRanges(a, from, to))]).toEqual(modelOf(a, from, to));
    const union = modelOf([...a, ...b]);
    expect([...eachRange(mergeRanges(a, b))]).toEqual(union);
    const bitmap = new BlockBitmap(1);
    bitmap.addAll(a);
    const snapshot = bitmap.ranges();
    bitmap.addAll(pack(b));
    expect([...eachRange(bitmap.ranges())]).toEqual(union);
    expect(bitmap.runs).toBeGreaterThanOrEqual(union.length);
    bitmap.coarsen();
    const rounded = union.map(({ startBytes, endBytes }) => ({
      startBytes: startBytes - (startBytes % 2),
      endBytes: endBytes + (endBytes % 2),
    }));
    expect([...eachRange(bitmap.ranges())]).toEqual(modelOf(rounded));
    expect([...eachRange(snapshot)]).toEqual(modelOf(a));
  });
  await fc.assert(property, { numRuns: cases(20) });
});

test("a snapshot of many scattered writes is one array", () => {
  const bitmap = new BlockBitmap(4096);
  for (let at = 10_000; at > 0; at -= 1) bitmap.add(at * 2 ** 24, at * 2 ** 24 + 1);
  expect(isPacked(bitmap.ranges())).toBe(true);
  expect(countOf(bitmap.ranges())).toBe(10_000);
});
