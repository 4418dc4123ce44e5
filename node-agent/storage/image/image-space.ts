/** The blocks of a machine's *image*: a file that holds a file system, and stays fully allocated. */
import { type ByteRange, bytesIn } from "#model/replication/byte-ranges.ts";
import { ALLOCATE, diskSpaceOf, unallocatedRangesOf } from "../../platform/linux/allocation.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { Stat, timespecs } from "../../platform/linux/stat.ts";
import type { HeldSpace } from "../space/held-space.ts";

const STAT_BLOCK_BYTES = 512;
const stat = new Stat();

/** `result` is 0 or -errno. `missingBytes` were unallocated before the call. */
export type Reservation = { readonly result: number; readonly missingBytes: number };

/**
 * Allocates the holes of a file, and keeps its content and mtime. Call it on the data thread, where
 * no write can change the mtime meanwhile. If the holes cannot all fit, the disk is left as it is.
 */
export function reserve(
  fd: number,
  space: HeldSpace,
  onAllocated?: (range: ByteRange) => void,
): Reservation {
  const statResult = stat.of(fd);
  if (statResult < 0 || stat.type !== file.S_IFREG) return { result: statResult, missingBytes: 0 };
  const { sizeBytes, mtime, blocks } = stat;
  const holes = [...unallocatedRangesOf(fd, { startBytes: 0, endBytes: sizeBytes })];
  const holeBytes = bytesIn(holes);
  // Without FIEMAP, the whole file looks like a hole.
  const missingBytes =
    holeBytes === sizeBytes ? Math.max(0, sizeBytes - blocks * STAT_BLOCK_BYTES) : holeBytes;
  if (missingBytes === 0) return { result: 0, missingBytes };
  if (!hasRoom(fd, space, missingBytes)) return { result: -ERRNO.ENOSPC, missingBytes };
  let result = 0;
  for (const hole of holes) {
    const allocate = (): number =>
      file.fallocate(fd, ALLOCATE.keepSize, hole.startBytes, hole.endBytes - hole.startBytes);
    result = space.retry(allocate(), allocate);
    if (result < 0) break;
    onAllocated?.(hole);
  }
  const restored = file.utimensat(
    file.AT_FDCWD,
    file.descriptorPath(fd),
    timespecs(null, mtime),
    0,
  );
  // A file system without fallocate(2), such as ZFS, cannot reserve anything.
  return { result: result === -ERRNO.EOPNOTSUPP ? restored : result || restored, missingBytes };
}

function hasRoom(fd: number, space: HeldSpace, bytes: number): boolean {
  const disk = diskSpaceOf(fd);
  return disk === null || stat.of(fd) < 0 || bytes <= disk.freeBytes + space.undoBytes(stat.device);
}

/** After a failed growth, ext4 keeps all the blocks that it found, which leaves the disk full. */
export function allocateOrShrink(fd: number, allocate: () => number): number {
  const statResult = stat.of(fd);
  if (statResult < 0) return statResult;
  const { sizeBytes } = stat;
  const result = allocate();
  if (result < 0) file.ftruncate(fd, sizeBytes);
  return result;
}

const ZERO_IN_PLACE = ALLOCATE.zeroRange | ALLOCATE.keepSize;

/** The mode of fallocate(2) that has the effect of `mode` on the content, but frees no block. */
export const keepingBlocks = (mode: number): number =>
  mode === ALLOCATE.punchHole ? ZERO_IN_PLACE : mode;

/** Whether a call with `mode` changes content. A failed growth does not. */
export const changesContent = (mode: number): boolean => (mode & ~ALLOCATE.keepSize) !== 0;

/** XFS zeroes a range by freeing it and allocating it again, for which it needs spare blocks. */
const XFS_SPARE_BYTES_MIN = 16 * 1024 * 1024;

/** Whether zeroing a range could lose its blocks. */
export function isTooFullToZero(fd: number): boolean {
  const disk = diskSpaceOf(fd);
  return disk?.isXfs === true && disk.freeBytes < XFS_SPARE_BYTES_MIN;
}
