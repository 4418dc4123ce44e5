/** Recognises the requests that the kernel sends for its page cache, and not for a caller. */
import { FATTR, OPCODE, WRITE_CACHE } from "./opcodes.ts";
import type { Request } from "./request.ts";

/** What fuse_flush_times() sets; utimensat(2) of the mtime alone looks the same. */
export const FLUSHED_TIMES = FATTR.MTIME | FATTR.CTIME;

export const isCachedWrite = (request: Request): boolean =>
  request.opcode === OPCODE.WRITE && (request.u32(60) & WRITE_CACHE) !== 0;

/** The time of cached writes. Only these requests carry a handle; those of utimensat(2) never do. */
export const isWriteTime = (request: Request): boolean =>
  request.opcode === OPCODE.SETATTR && request.u32(40) === (FLUSHED_TIMES | FATTR.FH);
