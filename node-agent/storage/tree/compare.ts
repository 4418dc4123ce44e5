/** Compares content within one node. Between the nodes, resyncs and verifications compare hashes. */
import { BLOCK_BYTES, PAGE_BYTES, readAt } from "./content.ts";
import { isSameMeta, readEntry } from "./entries.ts";
import { NO_PATH } from "./tree.ts";

const [first, second] = [Buffer.alloc(BLOCK_BYTES), Buffer.alloc(BLOCK_BYTES)];

/** Pages beyond `knownBytes` always differ, because the application may append to the file. */
export function* differingRuns(
  want: Buffer,
  have: Buffer,
  knownBytes: number,
): Generator<[number, number]> {
  if (knownBytes >= want.length && want.equals(have)) return;
  const endOf = (at: number): number => Math.min(want.length, at + PAGE_BYTES);
  const differs = (at: number): boolean =>
    endOf(at) > knownBytes || want.compare(have, at, endOf(at), at, endOf(at)) !== 0;
  for (let start = 0; start < want.length; start += PAGE_BYTES) {
    let end = start;
    while (end < want.length && differs(end)) end = endOf(end);
    if (end > start) yield [start, end];
    start = end;
  }
}

/** Whether two open files have the same attributes and content. */
export function isSameFile(a: number, b: number): boolean {
  const { meta } = readEntry(a, "");
  if (!isSameMeta(meta, readEntry(b, "").meta)) return false;
  for (let offset = 0; offset < meta.sizeBytes; offset += BLOCK_BYTES) {
    const read = (fd: number, into: Buffer): Buffer =>
      into.subarray(0, readAt(fd, into, offset, NO_PATH));
    if (!read(a, first).equals(read(b, second))) return false;
  }
  return true;
}
