/** What a truncation, fallocate(2) or rename destroys, for both the primary and the secondary. */
import { allocatedLength } from "./operation.ts";
import { RENAME_EXCHANGE } from "./rename-entry.ts";
import type { TreeUndo } from "./undo-port.ts";

const KEEP_SIZE = 1;
const PUNCH_OR_COLLAPSE = 2 | 8;

type Entry = readonly [directoryFd: number, name: Uint8Array];

export function beforeTruncate(undo: TreeUndo | null, fd: number, sizeBytes: number): void {
  undo?.beforeContent(fd, sizeBytes, Number.POSITIVE_INFINITY, 0);
}

/** How much existing content a fallocate(2) changes. */
export const destroyedBytes = (mode: number, lengthBytes: number): number =>
  (mode & ~KEEP_SIZE) === 0 ? 0 : allocatedLength(mode, lengthBytes);

export function beforeAllocate(
  undo: TreeUndo,
  fd: number,
  mode: number,
  offsetBytes: number,
  lengthBytes: number,
): void {
  const newBytes = (mode & PUNCH_OR_COLLAPSE) === 0 ? lengthBytes : 0;
  undo.beforeContent(fd, offsetBytes, destroyedBytes(mode, lengthBytes), newBytes);
}

export function beforeRename(undo: TreeUndo, from: Entry, to: Entry, flags: number): void {
  undo.beforeName(...from);
  if ((flags & RENAME_EXCHANGE) === 0) undo.beforeRemoval(...to);
  else undo.beforeName(...to);
}
