/**
 * FUSE_INIT feature negotiation. These flags are deliberately not requested:
 *
 * - `POSIX_LOCKS`, `FLOCK_LOCKS`: locks stay in the primary's kernel and end with it.
 * - `WRITEBACK_CACHE`, unless configured: write(2) would return before we see the data.
 * - `ATOMIC_O_TRUNC`: without it, a truncation is a separate SETATTR, and so one operation.
 * - `AUTO_INVAL_DATA`: all writes go through this mount, so a primary's cache is never stale. A
 * secondary does not use the cache.
 * - `PASSTHROUGH` (Linux 6.9): one passthrough reader forces writers to use it too, or fail with
 * EIO. Shared mappings would then bypass replication (fs/fuse/iomode.c, passthrough.c).
 * - Opens without a request (ENOSYS to OPEN or OPENDIR): a fenced primary would serve its cache.
 * - `EXPORT_SUPPORT`: the mount is not exported over NFS.
 * - `HANDLE_KILLPRIV`: unlike V2, it does not say whether the caller may keep setuid and setgid.
 * Without V2 (Linux 5.10), the kernel clears them by a SETATTR before the write (fuse_setattr() in
 * fs/fuse/dir.c).
 */
import { DATA_BYTES_MAX, READ_AHEAD_BYTES } from "./opcodes.ts";
import type { Reply, Request } from "./request.ts";

const FLAGS = {
  ASYNC_READ: 1 << 0,
  BIG_WRITES: 1 << 5,
  DONT_MASK: 1 << 6,
  DO_READDIRPLUS: 1 << 13,
  READDIRPLUS_AUTO: 1 << 14,
  ASYNC_DIO: 1 << 15,
  WRITEBACK_CACHE: 1 << 16,
  PARALLEL_DIROPS: 1 << 18,
  POSIX_ACL: 1 << 20,
  MAX_PAGES: 1 << 22,
  CACHE_SYMLINKS: 1 << 23,
  HANDLE_KILLPRIV_V2: 1 << 28,
  SETXATTR_EXT: 1 << 29,
  INIT_EXT: 1 << 30,
} as const;
/** A bit of `flags2`, which holds flags 32 to 63. */
const DIRECT_IO_ALLOW_MMAP = 1 << 4;
/** Protocol 7.47, offered to root only: fuse_syncfs_enable() in fs/fuse/inode.c. */
const HAS_SYNCFS = 1 << 12;

const REQUESTED_FLAGS =
  FLAGS.ASYNC_READ |
  FLAGS.BIG_WRITES |
  FLAGS.DONT_MASK |
  FLAGS.DO_READDIRPLUS |
  FLAGS.READDIRPLUS_AUTO |
  FLAGS.ASYNC_DIO |
  FLAGS.PARALLEL_DIROPS |
  FLAGS.POSIX_ACL |
  FLAGS.MAX_PAGES |
  FLAGS.CACHE_SYMLINKS |
  FLAGS.HANDLE_KILLPRIV_V2 |
  FLAGS.SETXATTR_EXT |
  FLAGS.INIT_EXT;

const OWN_MAJOR = 7;
const OWN_MINOR = 45;
const MAX_BACKGROUND = 64;
const PAGE_BYTES = 4096;
const INIT_OUT_BYTES = 64;
/** Without MAX_PAGES (before 4.20) a request holds at most 32 pages. */
const OLD_DATA_BYTES_MAX = 32 * PAGE_BYTES;
/** Below 7.23 (Linux 3.15) the structures are shorter; such kernels are not supported. */
const MINOR_MIN = 23;

export type Agreement = {
  readonly minor: number;
  readonly flags: number;
  readonly flags2: number;
  /** SETXATTR requests carry the extra 8 bytes with `SETXATTR_ACL_KILL_SGID`. */
  readonly hasLongSetxattr: boolean;
  readonly dataBytesMax: number;
};

const NO_LIMIT: KernelLimit = { minorMax: OWN_MINOR, flagsMask: -1, flags2Mask: -1 };
export const WITHOUT_READDIRPLUS: KernelLimit = {
  ...NO_LIMIT,
  flagsMask: ~(FLAGS.DO_READDIRPLUS | FLAGS.READDIRPLUS_AUTO),
};
/** The kernel also applies the umask, and sends the short form of SETXATTR. */
export const PLAIN_REQUESTS: KernelLimit = {
  ...NO_LIMIT,
  flagsMask: WITHOUT_READDIRPLUS.flagsMask & ~(FLAGS.DONT_MASK | FLAGS.SETXATTR_EXT),
};

/** Writes the reply to INIT. Returns null if the kernel's protocol version is unsupported. */
export function negotiate(
  request: Request,
  reply: Reply,
  limit: KernelLimit = NO_LIMIT,
  cachesWrites = false,
): { readonly agreement: Agreement; readonly length: number } | null {
  const major = request.u32(40);
  const minor = Math.min(request.u32(44), limit.minorMax, OWN_MINOR);
  if (major !== OWN_MAJOR || minor < MINOR_MIN) return null;
  const offered = request.u32(52) & limit.flagsMask;
  const hasExtension = (offered & FLAGS.INIT_EXT) !== 0;
  const offered2 = hasExtension ? request.u32(56) & limit.flags2Mask : 0;
  const flags =
    offered & (cachesWrites ? REQUESTED_FLAGS | FLAGS.WRITEBACK_CACHE : REQUESTED_FLAGS);
  const flags2 = offered2 & (DIRECT_IO_ALLOW_MMAP | HAS_SYNCFS);
  const dataBytesMax = (flags & FLAGS.MAX_PAGES) !== 0 ? DATA_BYTES_MAX : OLD_DATA_BYTES_MAX;

  reply.clear(0, INIT_OUT_BYTES);
  reply.setU32(0, OWN_MAJOR);
  reply.setU32(4, minor);
  // The kernel uses the lower of this and the mount's own setting (mount-tree.ts).
  reply.setU32(8, READ_AHEAD_BYTES);
  reply.setU32(12, flags);
  reply.setU32(16, MAX_BACKGROUND | (((MAX_BACKGROUND * 3) / 4) << 16));
  reply.setU32(20, dataBytesMax);
  reply.setU32(24, 1);
  reply.setU32(28, dataBytesMax / PAGE_BYTES);
  reply.setU32(32, flags2);
  const hasLongSetxattr = (flags & FLAGS.SETXATTR_EXT) !== 0;
  return {
    agreement: { minor, flags, flags2, hasLongSetxattr, dataBytesMax },
    length: INIT_OUT_BYTES,
  };
}

export const hasWritebackCache = ({ flags }: Agreement): boolean =>
  (flags & FLAGS.WRITEBACK_CACHE) !== 0;

export type KernelLimit = {
  readonly minorMax: number;
  readonly flagsMask: number;
  readonly flags2Mask: number;
};
