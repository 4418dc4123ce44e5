/** fallocate(2) on a secondary, whose file system may lack a mode that the primary's has. */
import { diskExtentsOf, hasOnlySpeculativeBlocks } from "../../platform/linux/allocation.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import { fallocate, ftruncate, lseek, pwrite } from "../../platform/linux/file.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { PIECE_BYTES } from "../../platform/linux/write-in-pieces.ts";

const KEEP_SIZE = 1;
const PUNCH_HOLE = 2;
const ZERO_RANGE = 16;
const PAGE_BYTES = 4096;
const SEEK_END = 2;

const stat = new Stat();

/** Without the mode, the file gets the same content and size, but no reserved space. 0 or -errno. */
export function allocate(
  fd: number,
  mode: number,
  offsetBytes: number,
  lengthBytes: number,
): number {
  const result = fallocate(fd, mode, offsetBytes, lengthBytes);
  const canEmulate = (mode & ~(KEEP_SIZE | PUNCH_HOLE | ZERO_RANGE)) === 0;
  if (result !== -ERRNO.EOPNOTSUPP || !canEmulate) return result;
  const statResult = stat.of(fd);
  if (statResult < 0) return statResult;
  const endBytes = offsetBytes + lengthBytes;
  if ((mode & (PUNCH_HOLE | ZERO_RANGE)) !== 0 && offsetBytes < stat.sizeBytes) {
    const zeroed = zero(fd, offsetBytes, Math.min(endBytes, stat.sizeBytes));
    if (zeroed < 0) return zeroed;
  }
  return (mode & KEEP_SIZE) === 0 && endBytes > stat.sizeBytes ? ftruncate(fd, endBytes) : 0;
}

/**
 * Call this before a file grows to or is written at `offsetBytes`. XFS allocates beyond the end of
 * a growing file, and cannot reclaim those blocks once they lie in a hole within the file.
 */
export function trimBeforeHole(fd: number, offsetBytes: number): void {
  const sizeBytes = offsetBytes === 0 ? 0 : lseek(fd, 0, SEEK_END);
  if (sizeBytes <= 0 || offsetBytes <= sizeBytes || !hasOnlySpeculativeBlocks(fd)) return;
  const startBytes = Math.ceil(sizeBytes / PAGE_BYTES) * PAGE_BYTES;
  const [speculative] = diskExtentsOf(fd, startBytes, offsetBytes);
  if (speculative) fallocate(fd, PUNCH_HOLE | KEEP_SIZE, startBytes, offsetBytes - startBytes);
}

function zero(fd: number, startBytes: number, endBytes: number): number {
  const punched = fallocate(fd, PUNCH_HOLE | KEEP_SIZE, startBytes, endBytes - startBytes);
  if (punched !== -ERRNO.EOPNOTSUPP) return punched;
  const zeros = new Uint8Array(PIECE_BYTES);
  for (let at = startBytes; at < endBytes;) {
    const written = pwrite(fd, zeros, Math.min(zeros.length, endBytes - at), at);
    if (written <= 0) return written || -ERRNO.EIO;
    at += written;
  }
  return 0;
}
