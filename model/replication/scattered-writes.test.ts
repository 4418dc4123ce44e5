import { expect, test } from "vitest";
import { cases } from "../testing/length.ts";
import { fc } from "../testing/random-cases.ts";
import { EXTENT_BYTES } from "./activity-log.ts";
import { bytesIn, clipRanges, mergeRanges, type Ranges, rangeAt } from "./byte-ranges.ts";
import type { DirtySnapshot } from "./dirty-set.ts";
import { ScatteredWrites, SPARSE_EXTENTS_MIN, SPARSE_WRITES_MAX } from "./scattered-writes.ts";
import { WriteIntents } from "./write-intents.ts";

const PAGE_BYTES = 16 * 1024;
const INTERVAL_MS = 10_000;

const rangesIn = ({ entries }: DirtySnapshot): Ranges =>
  entries.reduce<Ranges>((all, { ranges }) => mergeRanges(all, ranges), []);

/** A primary that writes to one file, and whose peer acknowledges each intent after `roundTripMs`. */
class Primary {
  roundTripMs: number;
  announced: Ranges = [];
  waits = 0;
  #nowMs = 0;
  #intervalEndMs = 0;
  readonly #scattered = new ScatteredWrites(() => this.#nowMs);
  readonly intents = new WriteIntents(() => false, this.#scattered);

  constructor(roundTripMs: number) {
    this.roundTripMs = roundTripMs;
    this.beginInterval();
  }

  beginInterval(): void {
    this.#nowMs = Math.max(this.#nowMs, this.#intervalEndMs);
    this.#intervalEndMs = this.#nowMs + INTERVAL_MS;
    this.intents.settle(this.intents.beginPoint());
    this.announced = [];
    this.waits = 0;
  }

  write(offsetBytes: number, lengthBytes = PAGE_BYTES): void {
    const range = rangeAt(offsetBytes, lengthBytes);
    this.intents.touch({ kind: "content", tree: 0, inode: 1, ...range, path: () => Buffer.of(1) });
    const batch = this.intents.takeNewIntents();
    if (batch === null) return;
    this.announced = mergeRanges(this.announced, rangesIn(batch));
    this.waits += 1;
    this.#scattered.beginWait();
    this.#nowMs += this.roundTripMs;
    this.#scattered.onAcknowledged();
  }

  /** Begins an interval with `writesEach` separate writes to each of `extents`. */
  scatter(extents: number, writesEach: number): void {
    this.beginInterval();
    for (let write = 0; write < writesEach; write += 1) {
      for (let extent = 0; extent < extents; extent += 1) {
        const offsetBytes = extent * EXTENT_BYTES + (1 + 2 * write) * PAGE_BYTES;
        // A request that has waited is announced a second time.
        this.write(offsetBytes);
        this.write(offsetBytes);
      }
    }
  }
}

test("scattered writes announce only their own pages, from the second interval on", () => {
  const primary = new Primary(0.2);
  primary.scatter(500, 3);
  expect(bytesIn(primary.announced)).toBe(500 * EXTENT_BYTES);
  primary.scatter(500, 3);
  expect(bytesIn(primary.announced)).toBe(500 * 3 * PAGE_BYTES);
  expect(bytesIn(rangesIn(primary.intents.snapshot()))).toBe(500 * 3 * PAGE_BYTES);
});

test.each([
  { why: "the round trip is long", roundTripMs: 1.1, extents: 500, writesEach: 3 },
  { why: "few are written", roundTripMs: 0.1, extents: SPARSE_EXTENTS_MIN - 1, writesEach: 3 },
  { why: "each is busy", roundTripMs: 0.1, extents: 100, writesEach: SPARSE_WRITES_MAX + 1 },
])("writes wait only once for each extent if $why", ({ roundTripMs, extents, writesEach }) => {
  const primary = new Primary(roundTripMs);
  for (let interval = 0; interval < 3; interval += 1) primary.scatter(extents, writesEach);
  expect(primary.waits).toBe(extents);
});

test.each([
  { writers: "one writer", isConcurrent: false, roundTripMs: 0.5, isExact: false },
  { writers: "independent writers", isConcurrent: true, roundTripMs: 0.5, isExact: true },
  { writers: "independent writers", isConcurrent: true, roundTripMs: 2, isExact: false },
])(
  "700 scattered writes a second by $writers, with a round trip of $roundTripMs ms, are exact: $isExact",
  ({ isConcurrent, roundTripMs, isExact }) => {
    let nowMs = 0;
    const scattered = new ScatteredWrites(() => nowMs);
    const observe = (write: number) => {
      const offsetBytes = (write % 2000) * EXTENT_BYTES + Math.floor(write / 2000) * 2 * PAGE_BYTES;
      return scattered.observe("file", rangeAt(offsetBytes, PAGE_BYTES));
    };
    scattered.beginInterval();
    for (let write = 0, waits = 0; write < 7000; write += 1) {
      const isFirstInExtent = write < 2000;
      observe(write);
      if (!isFirstInExtent) continue;
      scattered.beginWait();
      waits += 1;
      // Independent writers keep their rate during a wait.
      const due = isConcurrent ? Math.floor(waits * roundTripMs * 0.7) : 0;
      for (; write + 1 - waits < due; write += 1) observe(write + 1);
      nowMs += roundTripMs;
      scattered.onAcknowledged();
    }
    nowMs = INTERVAL_MS;
    scattered.beginInterval();
    expect(observe(0)).toBe(isExact);
  },
);

test("intents return to whole extents within the interval in which the peer becomes slow", () => {
  const primary = new Primary(0.1);
  primary.scatter(200, 8);
  primary.roundTripMs = 20;
  primary.scatter(200, 8);
  expect(primary.waits).toBeLessThan(2.5 * 200);
});

test("a sequential writer among scattered ones waits once more than otherwise", () => {
  const primary = new Primary(0.1);
  primary.scatter(200, 1);
  primary.beginInterval();
  for (let at = 0; at < 2 * EXTENT_BYTES; at += PAGE_BYTES) primary.write(at);
  expect(primary.waits).toBe(3);
});

test("a primary without a peer announces whole extents", () => {
  const primary = new Primary(0.1);
  primary.scatter(200, 1);
  primary.intents.isWriteThrough = true;
  primary.scatter(200, 1);
  expect(bytesIn(primary.announced)).toBe(200 * EXTENT_BYTES);
});

test("every written byte is announced, and stays in a rewritten log", async () => {
  const nearBoundary = fc
    .tuple(fc.integer({ min: 1, max: 4 }), fc.integer({ min: -30_000, max: 30_000 }))
    .map(([extent, shift]) => extent * EXTENT_BYTES + shift);
  const length = fc.oneof(fc.nat(9000), fc.nat(9000), fc.nat(100_000));
  const property = fc.property(fc.array(fc.tuple(nearBoundary, length)), (writes) => {
    const primary = new Primary(0.1);
    primary.scatter(SPARSE_EXTENTS_MIN, 1);
    primary.beginInterval();
    for (const [offsetBytes, lengthBytes] of writes) {
      primary.write(offsetBytes, lengthBytes);
      for (const ranges of [primary.announced, rangesIn(primary.intents.snapshot())]) {
        const covered = clipRanges(ranges, offsetBytes, offsetBytes + lengthBytes);
        expect(bytesIn(covered)).toBe(lengthBytes);
      }
    }
  });
  await fc.assert(property, { numRuns: cases(300) });
});
