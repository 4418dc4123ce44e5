/**
 * The changed blocks of one file, as a run-length encoded bitmap, so memory follows the number of
 * changes and not the file's size. New changes are collected first: scattered blocks as bits of a
 * sparse bitmap; the first few ranges and all long ones in a list, which is all that most files need.
 */
import {
  type ByteRange,
  countOf,
  eachRange,
  isPacked,
  mergeInto,
  mergeRanges,
  type PackedRanges,
  pack,
  type Ranges,
} from "./byte-ranges.ts";

const WORD_BLOCKS = 32;
const SHORT_RANGES_MAX = 16;
const LONG_RANGE_BLOCKS = 64 * WORD_BLOCKS;
/**
 * Encoding moves every run, so it is batched: a minimum count, and a fraction of the encoded runs.
 */
const BATCH_RUNS_MIN = 32;
const BATCH_SHARE = 1 / 64;
const NO_RUNS = new Float64Array();

export class BlockBitmap {
  #blockBytes: number;
  /** Sorted and disjoint. They may overlap the bits in `#words`. */
  #ranges: ByteRange[] = [];
  #words: Map<number, number> | null = null;
  #wordRuns = 0;
  /** A view of the start of a larger buffer, so that it can grow without an allocation. */
  #encoded: PackedRanges = NO_RUNS;

  constructor(blockBytes: number) {
    this.#blockBytes = blockBytes;
  }

  /** Bounds both the memory in use and the length of `ranges()`. */
  get runs(): number {
    return countOf(this.#encoded) + this.#ranges.length + this.#wordRuns;
  }

  add(startBytes: number, endBytes: number): void {
    this.#collect(startBytes, endBytes);
    if (this.#isBatch(this.#ranges.length + this.#wordRuns)) this.#encodeCollected();
  }

  addAll(ranges: Ranges): void {
    if (isPacked(ranges) && this.#isBatch(countOf(ranges))) this.#encode(ranges);
    else for (const { startBytes, endBytes } of eachRange(ranges)) this.add(startBytes, endBytes);
  }

  coarsen(): void {
    this.#encodeCollected();
    this.#blockBytes *= 2;
    const [runs, blockBytes] = [this.#encoded, this.#blockBytes];
    for (let at = 0; at < runs.length; at += 2) {
      runs[at] = Math.floor((runs[at] ?? 0) / blockBytes) * blockBytes;
      runs[at + 1] = Math.ceil((runs[at + 1] ?? 0) / blockBytes) * blockBytes;
    }
    const isWhole = blockBytes > Number.MAX_SAFE_INTEGER;
    this.#encode(isWhole ? Float64Array.of(0, Number.POSITIVE_INFINITY) : NO_RUNS);
  }

  /** Sorted and disjoint. */
  ranges(): Ranges {
    if (this.runs === this.#ranges.length) return [...this.#ranges];
    return mergeRanges(this.#encoded, this.#collected());
  }

  #isBatch(runs: number): boolean {
    return runs > BATCH_RUNS_MIN && runs > countOf(this.#encoded) * BATCH_SHARE;
  }

  #collect(startBytes: number, endBytes: number): void {
    const first = Math.floor(startBytes / this.#blockBytes);
    const end = Math.ceil(endBytes / this.#blockBytes);
    if (end <= first) return;
    if (this.#ranges.length >= SHORT_RANGES_MAX && end - first < LONG_RANGE_BLOCKS) {
      this.#setBlocks(first, end);
      return;
    }
    const range = { startBytes: first * this.#blockBytes, endBytes: end * this.#blockBytes };
    // Most files have one range, and V8 allocates 17 slots when an empty array grows.
    if (this.#ranges.length === 0) this.#ranges = [range];
    else insertRange(this.#ranges, range);
  }

  #collected(): PackedRanges {
    const listed = pack(this.#ranges);
    const buffer = new Float64Array(listed.length + 2 * this.#wordRuns);
    let at = listed.length;
    for (const index of Float64Array.from(this.#words?.keys() ?? []).sort()) {
      const bits = this.#words?.get(index) ?? 0;
      // Each set bit of `edges` starts or ends a run.
      for (let edges = bits ^ (bits << 1); edges !== 0; edges &= edges - 1) {
        buffer[at++] = (index * WORD_BLOCKS + 31 - Math.clz32(edges & -edges)) * this.#blockBytes;
      }
      if (bits < 0) buffer[at++] = (index + 1) * WORD_BLOCKS * this.#blockBytes;
    }
    return mergeInto(buffer, buffer.subarray(listed.length), listed);
  }

  #encodeCollected(): void {
    this.#encode(this.#collected());
    this.#ranges = [];
    this.#words = null;
    this.#wordRuns = 0;
  }

  #encode(added: PackedRanges): void {
    const old = this.#encoded;
    const length = old.length + added.length;
    const storage = new Float64Array(old.buffer);
    const buffer = length <= storage.length ? storage : new Float64Array(2 * length);
    buffer.set(old, added.length);
    this.#encoded = mergeInto(buffer, buffer.subarray(added.length, length), added);
  }

  #setBlocks(first: number, end: number): void {
    for (let block = first; block < end;) {
      const bit = block % WORD_BLOCKS;
      const count = Math.min(WORD_BLOCKS - bit, end - block);
      this.#setBits(Math.floor(block / WORD_BLOCKS), (-1 >>> (WORD_BLOCKS - count)) << bit);
      block += count;
    }
  }

  #setBits(index: number, bits: number): void {
    this.#words ??= new Map();
    const before = this.#words.get(index) ?? 0;
    if ((before | bits) === before) return;
    this.#words.set(index, before | bits);
    this.#wordRuns += runsOf(before | bits) - runsOf(before);
  }
}

function runsOf(bits: number): number {
  let runs = 0;
  for (let starts = bits & ~(bits << 1); starts !== 0; starts &= starts - 1) runs += 1;
  return runs;
}

/** Inserts a range into a sorted list, merging it with overlapping and adjacent ranges. */
function insertRange(ranges: ByteRange[], added: ByteRange): void {
  // Binary search for the first range that ends at or after the start of `added`.
  let [low, high] = [0, ranges.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    const range = ranges[middle];
    if (range !== undefined && range.endBytes < added.startBytes) low = middle + 1;
    else high = middle;
  }
  let { startBytes, endBytes } = added;
  let after = low;
  for (; after < ranges.length; after += 1) {
    const range = ranges[after];
    if (range === undefined || range.startBytes > endBytes) break;
    // Fast path for repeated writes to one range.
    if (range.startBytes <= added.startBytes && range.endBytes >= added.endBytes) return;
    startBytes = Math.min(startBytes, range.startBytes);
    endBytes = Math.max(endBytes, range.endBytes);
  }
  ranges.splice(low, after - low, { startBytes, endBytes });
}
