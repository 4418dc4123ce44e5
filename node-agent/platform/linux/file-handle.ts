/**
 * File handles (open_by_handle_at(2)): a few bytes that name an inode for as long as it exists, so
 * that a file can be remembered without keeping it open. Opening one needs CAP_DAC_READ_SEARCH.
 */
import { ERRNO } from "./errno.ts";
import { systemCall } from "./library.ts";

const nameToHandleAt = systemCall<
  [directory: number, path: Uint8Array, handle: Uint8Array, mountId: Uint8Array, flags: number]
>("int name_to_handle_at(int, const void *, void *, void *, int)");
const openByHandleAt = systemCall<[mount: number, handle: Uint8Array, flags: number]>(
  "int open_by_handle_at(int, const void *, int)",
);

/** struct file_handle: its length and its type, 32 bits each, then the file system's own bytes. */
const HEAD_BYTES = 8;
/** MAX_HANDLE_SZ in linux/fs.h. */
const OWN_BYTES_MAX = 128;
const TYPE_MAX = 0xff;
/** Handles are stored compactly, as there can be millions: one byte of type, then those bytes. */
export const HANDLE_BYTES_MAX = 1 + OWN_BYTES_MAX;
const AT_EMPTY_PATH = 0x1000;
/** Asks for a handle that identifies the file but may not open it (Linux 6.5). */
export const AT_HANDLE_FID = 0x200;
const EMPTY = new Uint8Array(1);
const RETRY_DELAYS_MS = [1, 2, 5, 10, 20, 50, 100, 200, 500];

const scratch = new Uint8Array(HEAD_BYTES + OWN_BYTES_MAX);
const scratchWords = new Uint32Array(scratch.buffer);
const mountId = new Uint8Array(4);
const neverNotified = new Int32Array(new SharedArrayBuffer(4));

/** The handle of a descriptor's file, which may be O_PATH. Null if the file system has none. */
export function handleOf(fd: number, flags = 0): Uint8Array | null {
  scratchWords[0] = OWN_BYTES_MAX;
  if (nameToHandleAt(fd, EMPTY, scratch, mountId, AT_EMPTY_PATH | flags) < 0) return null;
  const type = scratchWords[1] ?? 0;
  if (type > TYPE_MAX) return null;
  scratch[HEAD_BYTES - 1] = type;
  return scratch.slice(HEAD_BYTES - 1, HEAD_BYTES + (scratchWords[0] ?? 0));
}

/** Opens a handle's file; `mount` is any descriptor of its file system. -ESTALE once it is gone. */
export function openHandle(mount: number, handle: Uint8Array, flags: number): number {
  scratch.set(handle, HEAD_BYTES - 1);
  scratchWords[0] = handle.length - 1;
  scratchWords[1] = handle[0] ?? 0;
  for (const delayMs of RETRY_DELAYS_MS) {
    const fd = openByHandleAt(mount, scratch, flags);
    // ext4 returns ENOMEM while another process creates a file with the same inode number.
    if (fd !== -ERRNO.ENOMEM) return fd;
    Atomics.wait(neverNotified, 0, 0, delayMs);
  }
  return openByHandleAt(mount, scratch, flags);
}
