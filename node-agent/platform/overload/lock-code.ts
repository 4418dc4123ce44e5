import { errnoName } from "../linux/errno.ts";
import { systemCall } from "../linux/library.ts";
import { ownMappings } from "../proc/process-files.ts";

/** mlock2(2): locks resident pages now and the others on first access, without reading ahead. */
const MLOCK_ONFAULT = 1;
const mlock2 = systemCall<[address: bigint, length: bigint, flags: number]>(
  "int mlock2(uintptr_t, size_t, uint)",
);

/**
 * Locks the code that this process has run in memory. Otherwise the kernel could evict it, and a
 * fence would wait for a hung disk to read it back. Only file-backed pages are locked: V8 frees its
 * own memory with madvise(2), which fails fatally on locked pages, so mlockall(2) is not an option.
 * Returns null, or the name of the error.
 */
export function lockCode(): string | null {
  for (const { range, permissions } of ownMappings()) {
    if (!/^r-.p$/.test(permissions)) continue;
    const [from, to] = range.split("-");
    const [start, end] = [BigInt(`0x${from}`), BigInt(`0x${to}`)];
    const result = mlock2(start, end - start, MLOCK_ONFAULT);
    if (result < 0) return errnoName(result);
  }
  return null;
}
