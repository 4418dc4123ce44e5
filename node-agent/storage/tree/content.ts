import { hash } from "node:crypto";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { systemCall } from "../../platform/linux/library.ts";
import type { FileLocation } from "./tree.ts";
import { check, NO_PATH } from "./tree.ts";

export type Extent = {
  readonly offsetBytes: number;
  readonly lengthBytes: number;
  readonly isHole: boolean;
};

/** The unit in which a differing block is compared again: the smallest typical database write. */
export const PAGE_BYTES = 4096;
/** Content is hashed and sent in blocks of this size; files up to it are "small". */
export const BLOCK_BYTES = 128 * 1024;
const ZERO_PAGE = Buffer.alloc(PAGE_BYTES);
const SEEK_DATA = 3;
const SEEK_HOLE = 4;

/** SHA-256, one shot: no hash object per block. */
export const hashOf = (bytes: Uint8Array): Uint8Array => hash("sha256", bytes, "buffer");

/** Reads up to `buffer.length` bytes at `offset`; fewer only at the end of the file. */
export function readAt(
  fd: number,
  buffer: Uint8Array,
  offsetBytes: number,
  location: FileLocation,
): number {
  let filled = 0;
  while (filled < buffer.length) {
    const rest = filled === 0 ? buffer : buffer.subarray(filled);
    const count = file.pread(fd, rest, rest.length, offsetBytes + filled);
    if (count === -ERRNO.EINTR) continue;
    if (check(count, "read", location) === 0) break;
    filled += count;
  }
  return filled;
}

export function writeAt(
  fd: number,
  bytes: Uint8Array,
  offsetBytes: number,
  location: FileLocation,
): void {
  for (let written = 0; written < bytes.length;) {
    const rest = bytes.subarray(written);
    const count = file.pwrite(fd, rest, rest.length, offsetBytes + written);
    if (count === -ERRNO.EINTR) continue;
    written += check(count, "write", location);
  }
}

/**
 * Yields the data and holes of `[startBytes, endBytes)` in order, with data split at multiples of
 * `blockBytes`. Without SEEK_DATA support, everything is data. A file that changes meanwhile
 * becomes dirty and is compared again.
 */
export function* extentsOf(
  fd: number,
  startBytes: number,
  endBytes: number,
  location: FileLocation,
  blockBytes = BLOCK_BYTES,
): Generator<Extent> {
  let at = startBytes;
  while (at < endBytes) {
    const seekData = file.lseek(fd, at, SEEK_DATA);
    if (seekData === -ERRNO.EINVAL || seekData === -ERRNO.EOPNOTSUPP) {
      yield* blocks(at, endBytes, blockBytes);
      return;
    }
    // ENXIO means that the rest of the file is a hole.
    const isRestHole = seekData === -ERRNO.ENXIO;
    const data = isRestHole ? endBytes : check(seekData, "lseek", location);
    const dataStart = Math.min(data, endBytes);
    if (dataStart > at) {
      yield { offsetBytes: at, lengthBytes: dataStart - at, isHole: true };
    }
    if (dataStart >= endBytes) return;
    const hole = file.lseek(fd, dataStart, SEEK_HOLE);
    const dataEnd = hole < 0 ? endBytes : Math.min(hole, endBytes);
    yield* blocks(dataStart, dataEnd, blockBytes);
    // Always advance, in case the file was truncated between the two calls.
    at = Math.max(dataEnd, dataStart + 1);
  }
}

function* blocks(startBytes: number, endBytes: number, blockBytes: number): Generator<Extent> {
  for (let at = startBytes; at < endBytes;) {
    const next = Math.min((Math.floor(at / blockBytes) + 1) * blockBytes, endBytes);
    yield { offsetBytes: at, lengthBytes: next - at, isHole: false };
    at = next;
  }
}

const FALLOC_KEEP_SIZE = 1;
const FALLOC_PUNCH_HOLE = 2;

/** True when some of `[offset, offset + length)` holds data: allocated, even if it reads as zeros. */
export function hasData(fd: number, offsetBytes: number, lengthBytes: number): boolean {
  const data = file.lseek(fd, offsetBytes, SEEK_DATA);
  // ENXIO means a hole up to the end. After any other error, assume data.
  if (data === -ERRNO.ENXIO) return false;
  return data < 0 || data < offsetBytes + lengthBytes;
}

/** The offset of the next hole or the end of the file. Infinity without SEEK_HOLE support. */
export function nextHole(fd: number, offsetBytes: number): number {
  const hole = file.lseek(fd, offsetBytes, SEEK_HOLE);
  if (hole === -ERRNO.ENXIO) return offsetBytes;
  return hole < 0 ? Number.POSITIVE_INFINITY : hole;
}

/** Punches a hole, or writes zeros if that is unsupported. Never changes the size. */
export function punchHole(
  fd: number,
  offsetBytes: number,
  lengthBytes: number,
  sizeBytes: number,
  location: FileLocation,
): void {
  let end = Math.min(offsetBytes + lengthBytes, sizeBytes);
  if (end <= offsetBytes) return;
  const mode = FALLOC_KEEP_SIZE | FALLOC_PUNCH_HOLE;
  // Only whole blocks become holes, so include all of the file's last block.
  if (end === sizeBytes) end = Math.ceil(end / BLOCK_BYTES) * BLOCK_BYTES;
  const punched = file.fallocate(fd, mode, offsetBytes, end - offsetBytes);
  if (punched !== -ERRNO.EOPNOTSUPP) {
    check(punched, "fallocate", location);
    return;
  }
  const zeros = new Uint8Array(BLOCK_BYTES);
  end = Math.min(end, sizeBytes);
  for (let at = offsetBytes; at < end; at += BLOCK_BYTES) {
    writeAt(fd, zeros.subarray(0, Math.min(BLOCK_BYTES, end - at)), at, location);
  }
}

/** Pages of zeros become holes, so that the old state needs no more space than it had. */
export function writeSparsely(
  fd: number,
  bytes: Uint8Array,
  offsetBytes: number,
  sizeBytes: number,
): void {
  const isZero = (at: number): boolean => {
    const page = bytes.subarray(at, at + PAGE_BYTES);
    return ZERO_PAGE.subarray(0, page.length).equals(page);
  };
  for (let start = 0, end = 0; start < bytes.length; start = end) {
    const isHole = isZero(start);
    while (end < bytes.length && isZero(end) === isHole) end += PAGE_BYTES;
    const [run, at] = [bytes.subarray(start, end), offsetBytes + start];
    if (!isHole) writeAt(fd, run, at, NO_PATH);
    else if (hasData(fd, at, run.length)) punchHole(fd, at, run.length, sizeBytes, NO_PATH);
  }
}

const block = new Uint8Array(BLOCK_BYTES);
/** ioctl_ficlone(2); the same on x86-64 and arm64. */
const FICLONE = 0x40049409;
const ioctl = systemCall<[fd: number, request: number, argument: number]>(
  "int ioctl(int, ulong, long)",
);

/**
 * Copies the content of the open file `from` to the open, empty file `to`; holes stay holes.
 * `beforeCopy` is called if the files cannot share their blocks.
 */
export function copyContent(
  from: number,
  to: number,
  sizeBytes: number,
  location: FileLocation,
  beforeCopy?: () => void,
): void {
  if (ioctl(to, FICLONE, from) === 0) return;
  beforeCopy?.();
  for (const { offsetBytes, lengthBytes, isHole } of extentsOf(from, 0, sizeBytes, location)) {
    if (isHole) continue;
    const bytes = block.subarray(0, lengthBytes);
    const length = readAt(from, bytes, offsetBytes, location);
    writeAt(to, bytes.subarray(0, length), offsetBytes, location);
  }
  check(file.ftruncate(to, sizeBytes), "ftruncate", location);
}
