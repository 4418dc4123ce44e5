/** Keeps both copies equal when fallocate(2) runs out of space halfway. */
import { rangeAt } from "#model/replication/byte-ranges.ts";
import { ALLOCATE, unallocatedRangesOf } from "../../../platform/linux/allocation.ts";
import { ERRNO, isSpaceError } from "../../../platform/linux/errno.ts";
import { fallocate, ftruncate, lseek, pread } from "../../../platform/linux/file.ts";
import type { Operation } from "../../operation.ts";
import type { Node } from "../inode-table.ts";
import type { TreeContext } from "../tree-context.ts";

type Allocation = Extract<Operation, { kind: "fallocate" }>;

const SECTOR_BYTES = 512;
const SEEK_DATA = 3;
const block = new Uint8Array(128 * 1024);

/**
 * XFS zeroes a range by freeing it and allocating it again. Filling the range's holes first lets a
 * full disk refuse the call before any content has changed. Returns 0, -ENOSPC or -EDQUOT.
 */
export function reserveForZeroing(fd: number, allocation: Allocation): number {
  if ((allocation.mode & ALLOCATE.zeroRange) === 0) return 0;
  for (const hole of unallocatedRangesOf(
    fd,
    rangeAt(allocation.offsetBytes, allocation.lengthBytes),
  )) {
    const lengthBytes = hole.endBytes - hole.startBytes;
    // A range without blocks has no content to lose.
    if (lengthBytes === allocation.lengthBytes) break;
    const result = fallocate(fd, allocation.mode & ALLOCATE.keepSize, hole.startBytes, lengthBytes);
    if (isSpaceError(result)) return result;
  }
  return 0;
}

/** ext4 may leave the file longer than the kernel and the secondary believe. Returns 0 or -errno. */
export function restoreSize(
  tree: TreeContext,
  fd: number,
  allocation: Allocation,
  sizeBytes: number,
): number {
  const statResult = tree.stat.of(fd);
  if (statResult < 0 || tree.stat.sizeBytes === sizeBytes) return statResult;
  const truncated = ftruncate(fd, sizeBytes);
  if (!isSpaceError(truncated)) return truncated;
  if (allocation.id > 0)
    tree.submit({ kind: "truncate", id: allocation.id, sizeBytes: tree.stat.sizeBytes });
  tree.replies.invalidateAttributes();
  return 0;
}

/** A failed call can only have turned sectors into zeros, so the secondary clears those that are zero here. */
export function replicateCleared(
  tree: Pick<TreeContext, "submit" | "fault">,
  { fd, node }: { readonly fd: number; readonly node: Pick<Node, "hasTrustedPages"> },
  allocation: Allocation,
  sizeBytes: number,
): void {
  if ((allocation.mode & ~ALLOCATE.keepSize) === 0) return;
  node.hasTrustedPages = false;
  if (allocation.id === 0) return;
  const endBytes = Math.min(allocation.offsetBytes + allocation.lengthBytes, sizeBytes);
  let zerosFrom = allocation.offsetBytes;
  const clearUpTo = (to: number): void => {
    const range = { offsetBytes: zerosFrom, lengthBytes: to - zerosFrom };
    if (to > zerosFrom) tree.submit({ ...allocation, mode: ALLOCATE.punchHole, ...range });
  };
  for (let at = zerosFrom; at < endBytes;) {
    const dataAt = lseek(fd, at, SEEK_DATA);
    if (dataAt === -ERRNO.ENXIO || dataAt >= endBytes) break;
    at = Math.max(at, dataAt);
    const length = pread(fd, block, Math.min(block.length, endBytes - at), at);
    if (length <= 0) {
      tree.fault("fallocate", length);
      return;
    }
    for (const [from, to] of nonZeroSectors(block.subarray(0, length), at)) {
      clearUpTo(from);
      zerosFrom = to;
    }
    at += length;
  }
  clearUpTo(endBytes);
}

function* nonZeroSectors(bytes: Uint8Array, offsetBytes: number): Generator<[number, number]> {
  for (let at = 0; at < bytes.length;) {
    const next = Math.min(bytes.length, at + SECTOR_BYTES - ((offsetBytes + at) % SECTOR_BYTES));
    if (bytes.subarray(at, next).some(Boolean)) yield [offsetBytes + at, offsetBytes + next];
    at = next;
  }
}
