/** How much space a file system has, and which blocks a file occupies. */
import type { ByteRange } from "#model/replication/byte-ranges.ts";
import { fstatfs } from "./file.ts";
import { systemCall } from "./library.ts";

const ioctl = systemCall<[fd: number, request: number, argument: Uint8Array]>(
  "int ioctl(int, ulong, void *)",
);

/** Modes of fallocate(2). The kernel accepts PUNCH_HOLE only together with KEEP_SIZE. */
export const ALLOCATE = { keepSize: 1, punchHole: 3, zeroRange: 16 } as const;

export type DiskSpace = {
  readonly totalBytes: number;
  /** Includes the blocks that are reserved for root. */
  readonly freeBytes: number;
  readonly isXfs: boolean;
  readonly hasReflinks: boolean;
};

const XFS_SUPER_MAGIC = 0x58465342;
const BTRFS_SUPER_MAGIC = 0x9123683e;
const statfs = Buffer.alloc(120);
const u64 = (bytes: Buffer, at: number): number => Number(bytes.readBigUInt64LE(at));

export function diskSpaceOf(fd: number): DiskSpace | null {
  if (fstatfs(fd, statfs) < 0) return null;
  const blockBytes = u64(statfs, 8);
  return {
    totalBytes: blockBytes * u64(statfs, 16),
    freeBytes: blockBytes * u64(statfs, 24),
    isXfs: u64(statfs, 0) === XFS_SUPER_MAGIC,
    hasReflinks: [XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC].includes(u64(statfs, 0)),
  };
}

export type DiskExtent = {
  readonly startBytes: number;
  readonly endBytes: number;
  /** Allocated and never written on disk. The page cache may hold data for it. */
  readonly isUnwritten: boolean;
  readonly diskAtBytes: number;
  /** The extent has several owners. */
  readonly isShared: boolean;
};

const FS_IOC_FIEMAP = 0xc020660b;
const FIEMAP = { headBytes: 32, extentBytes: 56, extentsMax: 256 } as const;
/** `unaddressed` is UNKNOWN, ENCODED or NOT_ALIGNED. */
const EXTENT = { unaddressed: 0x10a, unwritten: 0x800, shared: 0x2000 } as const;
const fiemap = Buffer.alloc(FIEMAP.headBytes + FIEMAP.extentsMax * FIEMAP.extentBytes);

/** The allocated parts of a range, also beyond the end of the file. Nothing without FIEMAP. */
export function* diskExtentsOf(
  fd: number,
  startBytes = 0,
  endBytes = Number.MAX_SAFE_INTEGER,
): Generator<DiskExtent> {
  for (let at = startBytes; at < endBytes;) {
    fiemap.fill(0, 0, FIEMAP.headBytes);
    fiemap.writeBigUInt64LE(BigInt(at), 0);
    fiemap.writeBigUInt64LE(BigInt(endBytes - at), 8);
    fiemap.writeUInt32LE(FIEMAP.extentsMax, 24);
    if (ioctl(fd, FS_IOC_FIEMAP, fiemap) < 0) return;
    const length = fiemap.readUInt32LE(20);
    const batch = Array.from({ length }, (_, index) => readExtent(index, at, endBytes));
    yield* batch;
    at = batch[FIEMAP.extentsMax - 1]?.endBytes ?? endBytes;
  }
}

function readExtent(index: number, fromBytes: number, toBytes: number): DiskExtent {
  const at = FIEMAP.headBytes + index * FIEMAP.extentBytes;
  const logical = u64(fiemap, at);
  const flags = fiemap.readUInt32LE(at + 40);
  const startBytes = Math.max(logical, fromBytes);
  const isShared = (flags & (EXTENT.shared | EXTENT.unaddressed)) === EXTENT.shared;
  return {
    startBytes,
    endBytes: Math.min(logical + u64(fiemap, at + 16), toBytes),
    isUnwritten: (flags & EXTENT.unwritten) !== 0,
    diskAtBytes: u64(fiemap, at + 8) + startBytes - logical,
    isShared,
  };
}

const FS_IOC_FSGETXATTR = 0x801c581f;
const FS_XFLAG_PREALLOC = 2;
const fsxattr = Buffer.alloc(28);

/** True for a file on XFS that never saw fallocate(2): any blocks beyond its end are speculative. */
export const hasOnlySpeculativeBlocks = (fd: number): boolean =>
  diskSpaceOf(fd)?.isXfs === true &&
  ioctl(fd, FS_IOC_FSGETXATTR, fsxattr) === 0 &&
  (fsxattr.readUInt32LE(0) & FS_XFLAG_PREALLOC) === 0;

/** The parts of a range that have no blocks. Without FIEMAP, that is the whole range. */
export function* unallocatedRangesOf(fd: number, range: ByteRange): Generator<ByteRange> {
  let startBytes = range.startBytes;
  for (const extent of diskExtentsOf(fd, startBytes, range.endBytes)) {
    if (startBytes < extent.startBytes) yield { startBytes, endBytes: extent.startBytes };
    startBytes = extent.endBytes;
  }
  if (startBytes < range.endBytes) yield { startBytes, endBytes: range.endBytes };
}

const FIDEDUPERANGE = 0xc0189436;

export type FileOffset = { readonly fd: number; readonly offsetBytes: number };

/** Makes `to` share the blocks of `from`, if the kernel finds their content equal. */
export function deduplicate(from: FileOffset, to: FileOffset, lengthBytes: number): void {
  // struct file_dedupe_range with one destination.
  const fields = [from.offsetBytes, lengthBytes, 1, to.fd, to.offsetBytes, 0, 0];
  ioctl(from.fd, FIDEDUPERANGE, new Uint8Array(BigUint64Array.from(fields, BigInt).buffer));
}
