/** Decides when a machine's disk grows, and by how much. Its inodes grow in proportion. */
import type { DiskUse } from "../contract/status/machine.ts";
import { GIB, MIB } from "./disk-size.ts";

/** One block group of ext4. */
const STEP_BYTES = 128 * MIB;
/** The image also holds the inode tables. */
const OVERHEAD = 1.02;
const HEADROOM_BYTES_MAX = 100 * GIB;
const POLL_MS = { min: 1_000, max: 10_000 };
/** The fastest writer that a poll must not miss. */
const BYTES_PER_MS = GIB / 1_000;

/** Why a disk cannot grow by more than `roomBytes`. */
export type GrowthLimit = { readonly roomBytes: number; readonly cause: string };

export type NodeDisk = {
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** The space that the image takes now. */
  readonly allocatedBytes: number;
};

/** The largest image that leaves the node room for its logs, backups and set-aside files. */
export function largestImage({ totalBytes, freeBytes, allocatedBytes }: NodeDisk): number {
  const reserveBytes = Math.max(256 * MIB, Math.min(0.1 * totalBytes, 50 * GIB));
  const bytes = Math.max(0, allocatedBytes + freeBytes - reserveBytes);
  return Math.floor(bytes / STEP_BYTES) * STEP_BYTES;
}

/** The free space, or its equivalent in inodes if those end first. */
function leftBytes({ sizeBytes, freeBytes, inodes = 0, freeInodes = 0 }: DiskUse): number {
  return inodes === 0 ? freeBytes : Math.min(freeBytes, (sizeBytes * freeInodes) / inodes);
}

const marginBytes = (use: DiskUse): number =>
  leftBytes(use) - Math.min(use.sizeBytes / 4, HEADROOM_BYTES_MAX);

export const needsGrowth = (use: DiskUse): boolean => marginBytes(use) < 0;

export const nextPollMs = (use: DiskUse): number =>
  Math.min(Math.max(marginBytes(use) / BYTES_PER_MS, POLL_MS.min), POLL_MS.max);

/**
 * The size for a disk that needs to grow. If the other node's room is unknown, the disk grows only
 * when the service is about to fail, and in small steps, because that node must hold it too.
 */
export function wantedBytes(use: DiskUse, isPeerKnown: boolean): number {
  const usedBytes = use.sizeBytes - leftBytes(use);
  const isUrgent = leftBytes(use) < 0.1 * use.sizeBytes;
  if (!isPeerKnown && !isUrgent) return 0;
  const addedBytes = Math.min(isPeerKnown ? usedBytes : usedBytes / 4, 2 * HEADROOM_BYTES_MAX);
  return Math.ceil((OVERHEAD * (usedBytes + addedBytes)) / STEP_BYTES + 1) * STEP_BYTES;
}

/** The disk is almost full, or will be once it has grown as far as it can. */
export function isDiskLow(use: DiskUse, limit: GrowthLimit | undefined): boolean {
  const isBelow = (share: number, roomBytes: number): boolean =>
    leftBytes(use) + roomBytes < Math.min(share * (use.sizeBytes + roomBytes), HEADROOM_BYTES_MAX);
  return isBelow(0.05, 0) || (limit !== undefined && isBelow(0.15, limit.roomBytes));
}
