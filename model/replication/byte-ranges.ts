/**
 * Lists of byte ranges. A long list is packed into one typed array, because a million objects take
 * the data thread seconds to build, to merge and to pass to another thread.
 */

/** Bytes from `startBytes` up to, not including, `endBytes` (`Infinity`: to the end of the file). */
export type ByteRange = { readonly startBytes: number; readonly endBytes: number };
/** Alternating start and end offsets of sorted, disjoint ranges. */
export type PackedRanges = Float64Array;
export type Ranges = readonly ByteRange[] | PackedRanges;

const UNPACKED_MAX = 32;

export const isPacked = (ranges: Ranges): ranges is PackedRanges => ranges instanceof Float64Array;

export const countOf = (ranges: Ranges): number => ranges.length / (isPacked(ranges) ? 2 : 1);

export const rangeAt = (startBytes: number, lengthBytes: number): ByteRange => ({
  startBytes,
  endBytes: startBytes + lengthBytes,
});

export const eachRange = (ranges: Ranges): Iterable<ByteRange> =>
  isPacked(ranges) ? unpack(ranges) : ranges;

function* unpack(packed: PackedRanges): Generator<ByteRange> {
  for (let at = 0; at < packed.length; at += 2) {
    yield { startBytes: packed[at] ?? 0, endBytes: packed[at + 1] ?? 0 };
  }
}

/** A typed array costs more than a few objects do. */
export const unpackIfShort = (packed: PackedRanges): Ranges =>
  countOf(packed) > UNPACKED_MAX ? packed : [...unpack(packed)];

export function pack(ranges: Ranges): PackedRanges {
  if (isPacked(ranges)) return ranges;
  const sorted = ranges.toSorted((a, b) => a.startBytes - b.startBytes);
  const bounds = Float64Array.from(sorted.flatMap((range) => [range.startBytes, range.endBytes]));
  return mergeInto(bounds, bounds, new Float64Array());
}

/** The ranges with an index from `first` up to `end`. */
export const sliceRanges = (ranges: Ranges, first: number, end: number): Ranges =>
  isPacked(ranges) ? ranges.subarray(2 * first, 2 * end) : ranges.slice(first, end);

export function bytesIn(ranges: Ranges): number {
  let bytes = 0;
  for (const { startBytes, endBytes } of eachRange(ranges)) bytes += endBytes - startBytes;
  return bytes;
}

export function clipRanges(ranges: Ranges, fromBytes: number, toBytes: number): Ranges {
  if (fromBytes >= toBytes) return [];
  const packed = pack(ranges);
  const first = Math.floor(boundsBelow(packed, fromBytes + 1) / 2);
  const end = Math.ceil(boundsBelow(packed, toBytes) / 2);
  const touched = packed.subarray(2 * first, 2 * end);
  const isWithin = (touched[0] ?? 0) >= fromBytes && (touched.at(-1) ?? 0) <= toBytes;
  const clip = (bound: number): number => Math.min(Math.max(bound, fromBytes), toBytes);
  return unpackIfShort(isWithin ? touched : touched.map(clip));
}

function boundsBelow(packed: PackedRanges, bytes: number): number {
  let [low, high] = [0, packed.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((packed[middle] ?? 0) < bytes) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function mergeRanges(a: Ranges, b: Ranges): Ranges {
  const output = new Float64Array(2 * (countOf(a) + countOf(b)));
  return unpackIfShort(mergeInto(output, pack(a), pack(b)));
}

/**
 * Writes the union to the start of `output`, and returns that part. The lists need only be sorted by
 * their starts. `a` may lie in `output` itself, at an offset of at least the length of `b`.
 */
export function mergeInto(output: Float64Array, a: Float64Array, b: Float64Array): PackedRanges {
  let length = 0;
  for (let atA = 0, atB = 0; atA < a.length || atB < b.length;) {
    const takesA = atB === b.length || (atA < a.length && (a[atA] ?? 0) <= (b[atB] ?? 0));
    const startBytes = (takesA ? a[atA++] : b[atB++]) ?? 0;
    const endBytes = (takesA ? a[atA++] : b[atB++]) ?? 0;
    const lastBytes = length === 0 ? -1 : (output[length - 1] ?? 0);
    if (startBytes <= lastBytes) output[length - 1] = Math.max(lastBytes, endBytes);
    else if (startBytes < endBytes) {
      output[length++] = startBytes;
      output[length++] = endBytes;
    }
  }
  return output.subarray(0, length);
}
