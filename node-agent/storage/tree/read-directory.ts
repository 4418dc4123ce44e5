/** Reads a directory's entries in pieces, so that its size does not matter. */

import { type DirectoryEntry, getdents64, parseEntries } from "../../platform/linux/directory.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import type { FileLocation } from "./tree.ts";
import { check } from "./tree.ts";

const PIECE_BYTES = 32 * 1024;

/** Each `name` is valid until the next entry is requested. */
export function* entriesOf(fd: number, location: FileLocation): Generator<DirectoryEntry> {
  const piece = new Uint8Array(PIECE_BYTES);
  for (;;) {
    const filled = getdents64(fd, piece, piece.length);
    // A directory that was removed while it is read ends here (getdents64(2), ENOENT).
    if (filled === 0 || filled === -ERRNO.ENOENT) return;
    check(filled, "getdents64", location);
    yield* parseEntries(piece, filled);
  }
}

/** Each `name` is valid only during the call of `use`. */
export function forEachEntry(
  fd: number,
  location: FileLocation,
  use: (entry: DirectoryEntry) => void,
): void {
  for (const entry of entriesOf(fd, location)) use(entry);
}
