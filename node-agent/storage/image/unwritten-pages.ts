/**
 * SEEK_DATA reports an allocated but unwritten range as data once its zeros are in the page cache.
 * Reading that data starts a read-ahead, which turns the next range into data, up to the end of
 * the file. A resync would then send all of an empty image.
 */
import { diskExtentsOf } from "../../platform/linux/allocation.ts";
import { dropCachedPages, FADV_RANDOM, fadvise } from "../../platform/linux/file.ts";

/** Drops the cached zeros, and turns off the descriptor's read-ahead. Dirty pages stay data. */
export function exposeUnwritten(fd: number, startBytes?: number, endBytes?: number): void {
  fadvise(fd, 0, 0, FADV_RANDOM);
  for (const extent of diskExtentsOf(fd, startBytes, endBytes)) {
    if (extent.isUnwritten) dropCachedPages(fd, extent.startBytes, extent.endBytes);
  }
}
