import { closeSync, fstatSync, openSync } from "node:fs";
import { assert } from "#model/shared/assert.ts";
import { FADV_RANDOM, fadvise, pageBytes } from "../../../platform/linux/file.ts";
import { systemCall } from "../../../platform/linux/library.ts";

const PROT_READ = 1;
const MAP_SHARED = 1;
const RUN_PAGES_MAX = 256;

const mmap = systemCall<[0, number, number, number, number, 0]>(
  "int64 mmap(ulong, ulong, int, int, int, int64)",
);
const mincore = systemCall<[number, number, Uint8Array]>("int mincore(ulong, ulong, void *)");
const munmap = systemCall<[number, number]>("int munmap(ulong, ulong)");
const sendfile = systemCall<[to: number, from: number, offset: Uint8Array, length: number]>(
  "long sendfile64(int, int, void *, ulong)",
);

/** One byte per page of the range: 1 if the page is cached. */
function residencyOf(fd: number, offsetBytes: number, lengthBytes: number): Uint8Array {
  const pages = new Uint8Array(Math.ceil(lengthBytes / pageBytes()));
  const address = mmap(0, offsetBytes + lengthBytes, PROT_READ, MAP_SHARED, fd, 0);
  assert(mincore(address + offsetBytes, lengthBytes, pages) === 0, "mincore failed");
  munmap(address, offsetBytes + lengthBytes);
  return pages.map((page) => page & 1);
}

export function cachedPages(path: string): number {
  const fd = openSync(path, "r");
  const pages = residencyOf(fd, 0, fstatSync(fd).size);
  closeSync(fd);
  return pages.reduce((sum, page) => sum + page, 0);
}

/** Reads only the cached pages of a file, because some hosts evict a page that is idle for seconds. */
export function touchCachedPages(path: string): void {
  const [fd, sink] = [openSync(path, "r"), openSync("/dev/null", "w")];
  fadvise(fd, 0, 0, FADV_RANDOM);
  const [{ size }, runBytes] = [fstatSync(fd), RUN_PAGES_MAX * pageBytes()];
  for (let at = 0; at < size; at += runBytes) {
    const pages = residencyOf(fd, at, Math.min(runBytes, size - at));
    for (let first = pages.indexOf(1); first >= 0;) {
      const end = pages.includes(0, first) ? pages.indexOf(0, first) : pages.length;
      const offset = new Uint8Array(BigInt64Array.of(BigInt(at + first * pageBytes())).buffer);
      sendfile(sink, fd, offset, (end - first) * pageBytes());
      first = pages.indexOf(1, end);
    }
  }
  for (const opened of [fd, sink]) closeSync(opened);
}
