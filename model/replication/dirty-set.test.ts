import { describe, expect, test } from "vitest";
import { cases } from "../testing/length.ts";
import { fc } from "../testing/random-cases.ts";
import { bytesIn, eachRange } from "./byte-ranges.ts";
import { type ByteRange, DIRTY_LIMITS, DirtySet, EVERYTHING } from "./dirty-set.ts";
import { PathIndex } from "./path-index.ts";

const bytes = (text: string): Uint8Array => Uint8Array.from(text, (c) => c.charCodeAt(0));
const FILE = { inode: 7 };
const rangesOfOnlyEntry = (set: DirtySet): readonly ByteRange[] => {
  const { entries } = set.take();
  expect(entries).toHaveLength(1);
  return [...eachRange(entries[0]?.ranges ?? [])];
};

describe("dirty set", () => {
  test("merges several reports of one path into one entry", () => {
    const set = new DirtySet();
    set.changedFile(0, bytes("a"), { ...FILE, offsetBytes: 0, lengthBytes: 10 });
    set.changedDirectory(0, bytes("a"));
    set.changedSubtree(0, bytes("a"));
    expect(set.take().entries).toEqual([
      {
        tree: 0,
        path: bytes("a"),
        listing: true,
        subtree: true,
        ranges: [{ startBytes: 0, endBytes: 4096 }],
        inodes: [7],
      },
    ]);
    expect(set.isEmpty).toBe(true);
  });

  test("the same path in two trees is two entries", () => {
    const set = new DirtySet();
    set.changedFile(0, bytes("a"), FILE);
    set.changedFile(1, bytes("a"), FILE);
    expect(set.take().entries.map((entry) => entry.tree)).toEqual([0, 1]);
  });

  test("names that are not UTF-8 stay distinct", () => {
    const set = new DirtySet();
    set.changedFile(0, Uint8Array.of(0xff), FILE);
    set.changedFile(0, Uint8Array.of(0xfe), FILE);
    set.changedFile(0, Uint8Array.of(0xc3, 0xbf), FILE);
    expect(set.size).toBe(3);
  });

  test("lists every inode changed under a name, also after a snapshot is added back", () => {
    const set = new DirtySet({ ...DIRTY_LIMITS, inodesMax: 2 });
    for (const inode of [7, 8n, 7]) set.changedFile(0, bytes("a"), { inode, lengthBytes: 0 });
    set.add(set.take());
    expect(set.take().entries[0]?.inodes).toEqual([7, 8n]);
    for (const inode of [1, 2, 3, 4]) set.changedFile(0, bytes("a"), { inode, lengthBytes: 0 });
    set.add(set.take());
    set.lostName(0, 4);
    expect(set.take()).toMatchObject({ everything: false, sought: [{ tree: 0, inode: 4 }] });
  });

  test("returns paths of any length unchanged, with their trees", () => {
    const set = new DirtySet();
    const paths = [0, 1024, 1025, 200_000].map((length) =>
      Uint8Array.from({ length }, (_, at) => at),
    );
    const entries = paths.flatMap((path) => [0, 47].map((tree) => ({ tree, path })));
    for (const { tree, path } of entries) set.changedDirectory(tree, path);
    expect(set.take().entries.map(({ tree, path }) => ({ tree, path }))).toEqual(entries);
  });

  test("coarsens the files with the most ranges when the range limit is exceeded", () => {
    const set = new DirtySet({ ...DIRTY_LIMITS, allRangesMax: 100, grainBytes: 1 });
    const offsets = Array.from({ length: 50 }, (_, at) => at * at * 10);
    const change = (name: string, offsetBytes: number): void =>
      set.changedFile(0, bytes(name), { ...FILE, offsetBytes, lengthBytes: 1 });
    change("quiet", 5);
    for (const name of "abcdef") for (const offset of offsets) change(name, offset);
    const [quiet, ...busy] = set.take().entries;
    expect(quiet?.ranges).toEqual([{ startBytes: 5, endBytes: 6 }]);
    expect(busy.flatMap(({ ranges }) => [...eachRange(ranges)]).length).toBeLessThanOrEqual(100);
    for (const { ranges } of busy) {
      const isCovered = (at: number) =>
        [...eachRange(ranges)].some((range) => range.startBytes <= at && at < range.endBytes);
      expect(offsets.every(isCovered)).toBe(true);
    }
  });

  test("keeps its own copy of a path", () => {
    const set = new DirtySet();
    const path = bytes("a");
    set.changedFile(0, path, FILE);
    path[0] = 0x62;
    expect(set.take().entries[0]?.path).toEqual(bytes("a"));
  });

  test("a change of length 0 adds no range, and one without a length covers the whole file", () => {
    const set = new DirtySet();
    set.changedFile(0, bytes("a"), { ...FILE, offsetBytes: 0, lengthBytes: 0 });
    expect(rangesOfOnlyEntry(set)).toEqual([]);
    set.changedFile(0, bytes("a"), FILE);
    expect(rangesOfOnlyEntry(set)).toEqual([{ startBytes: 0, endBytes: Number.POSITIVE_INFINITY }]);
  });

  test.each([
    { limit: { entriesMax: 100 }, pathOf: (at: number) => `var/spool/${at}` },
    { limit: { entriesMax: 100 }, pathOf: (at: number) => `var/spool/${at}/out/file` },
    { limit: { pathBytesMax: 1000 }, pathOf: (at: number) => `var/spool/${at}` },
  ])(
    "collapses only the busiest directory when a limit is exceeded: $limit",
    ({ limit, pathOf }) => {
      const set = new DirtySet({ ...DIRTY_LIMITS, ...limit });
      set.changedFile(0, bytes("var/table"), { ...FILE, lengthBytes: 1 });
      for (let at = 0; at < 1000; at += 1)
        set.changedFile(0, bytes(pathOf(at)), { inode: 100 + at });
      expect(set.knows(0, 1099)).toBe(true);
      expect(set.take().entries).toMatchObject([
        { path: bytes("var/table"), subtree: false, ranges: [{ startBytes: 0, endBytes: 4096 }] },
        { path: bytes("var/spool"), subtree: true },
      ]);
    },
  );

  test("covers every reported path within its bound", async () => {
    const path = fc.array(fc.nat(4), { minLength: 1, maxLength: 4 }).map((all) => all.join("/"));
    await fc.assert(
      fc.property(fc.array(path, { maxLength: 100, size: "max" }), (paths) => {
        const set = new DirtySet({ ...DIRTY_LIMITS, entriesMax: 16 });
        for (const path of paths) set.changedSubtree(0, bytes(path));
        expect(set.size).toBeLessThanOrEqual(16);
        expect(set.isEverything).toBe(false);
        const index = new PathIndex(set.take());
        expect(paths.filter((path) => !index.covers(0, bytes(path)))).toEqual([]);
      }),
      { numRuns: cases(100) },
    );
  });

  test("a million scattered writes to 2 TiB stay exact, and more lose precision gradually", () => {
    const set = new DirtySet();
    let block = 1;
    const dirtyBytesAfter = (writes: number): number => {
      for (let left = writes; left > 0; left -= 1) {
        block = (Math.imul(block, 1_664_525) + 1_013_904_223) & (2 ** 29 - 1);
        set.changedFile(0, Uint8Array.of(97), {
          inode: 7,
          offsetBytes: block * 4096,
          lengthBytes: 4096,
        });
      }
      // A range takes at most one entry of a Map, which is 56 bytes just after the Map has grown.
      expect(set.rangeCount * 56).toBeLessThan(64e6);
      const ranges = set.snapshot().entries[0]?.ranges ?? [];
      return bytesIn(ranges);
    };
    expect(dirtyBytesAfter(1_000_000)).toBe(1_000_000 * 4096);
    expect(dirtyBytesAfter(60_000)).toBeLessThanOrEqual(1_060_000 * 8 * 4096);
  }, 120_000);

  test("merges a snapshot that is added back with newer changes", () => {
    const set = new DirtySet();
    set.changedFile(0, bytes("a"), { ...FILE, offsetBytes: 0, lengthBytes: 16384 });
    const before = set.take();
    set.changedFile(0, bytes("a"), { ...FILE, offsetBytes: 16384, lengthBytes: 16384 });
    set.changedDirectory(0, bytes("b"));
    set.add(before);
    expect(set.take().entries[0]?.ranges).toEqual([{ startBytes: 0, endBytes: 32768 }]);
    set.add(EVERYTHING);
    expect(set.isEverything).toBe(true);
  });

  test("ranges are sorted, disjoint, within the bound, and cover every reported byte", async () => {
    const report = fc.record({
      offset: fc.nat({ max: 1 << 26 }),
      length: fc.oneof(
        { arbitrary: fc.integer({ min: 1, max: 1 << 18 }), weight: 100 },
        fc.constant(Number.POSITIVE_INFINITY),
      ),
    });
    await fc.assert(
      fc.property(fc.array(report, { minLength: 1, maxLength: 200, size: "max" }), (reports) => {
        const set = new DirtySet({ ...DIRTY_LIMITS, allRangesMax: 24 });
        for (const { offset, length } of reports)
          set.changedFile(0, bytes("a"), { ...FILE, offsetBytes: offset, lengthBytes: length });
        const ranges = rangesOfOnlyEntry(set);
        expect(ranges.length).toBeLessThanOrEqual(24);
        ranges.forEach((range, index) => {
          expect(range.startBytes).toBeLessThan(range.endBytes);
          const before = ranges[index - 1];
          if (before !== undefined) expect(before.endBytes).toBeLessThan(range.startBytes);
        });
        for (const { offset, length } of reports) {
          const covering = ranges.find(
            (range) => range.startBytes <= offset && range.endBytes >= offset + length,
          );
          expect(covering).toBeDefined();
        }
      }),
      { numRuns: cases(200) },
    );
  });
});
