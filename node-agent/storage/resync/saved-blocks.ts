/**
 * Saves the old content of a large file's recently flushed extents while a resync overwrites them.
 * Each page goes once to the same offset of a sparse file. This is only a precaution against a
 * restored snapshot that looks like a crash, so it stops when the disk is nearly full.
 */
import {
  type ByteRange,
  clipRanges,
  eachRange,
  type Ranges,
  rangeAt,
} from "#model/replication/byte-ranges.ts";
import { spareBytes } from "../../platform/linux/disk-space.ts";
import * as file from "../../platform/linux/file.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { allocatedLength, type FileId, type Operation } from "../operation.ts";
import { BLOCK_BYTES, hasData, PAGE_BYTES } from "../tree/content.ts";
import type { TreeUndo } from "../undo-port.ts";

/** The `ranges` of the open file `fromFd` are copied to `toFd` before they are overwritten. */
export type BlocksToSave = {
  readonly fromFd: number;
  readonly toFd: number;
  readonly ranges: Ranges;
};

const block = new Uint8Array(BLOCK_BYTES);
const stat = new Stat();

/**
 * Call before `changed` is overwritten. Returns false if the disk is full or fails. If space is
 * short, the resync's undo log is freed first, because these blocks may be the only copy of a
 * write.
 */
export function keepBlocks(
  blocks: BlocksToSave,
  changed: ByteRange,
  undo: TreeUndo | null,
): boolean {
  if (stat.of(blocks.fromFd) < 0) return false;
  const fromBytes = changed.startBytes - (changed.startBytes % PAGE_BYTES);
  const toBytes = Math.min(Math.ceil(changed.endBytes / PAGE_BYTES) * PAGE_BYTES, stat.sizeBytes);
  for (const { startBytes, endBytes } of eachRange(clipRanges(blocks.ranges, fromBytes, toBytes))) {
    for (let at = startBytes; at < endBytes; at += BLOCK_BYTES) {
      const lengthBytes = Math.min(BLOCK_BYTES, endBytes - at);
      undo?.makeRoom(lengthBytes);
      if (!savePages(blocks, at, lengthBytes)) return false;
    }
  }
  return true;
}

function savePages(blocks: BlocksToSave, offsetBytes: number, lengthBytes: number): boolean {
  const { fromFd, toFd } = blocks;
  if (!hasData(fromFd, offsetBytes, lengthBytes)) return true;
  if (hasData(toFd, offsetBytes, lengthBytes)) {
    if (lengthBytes <= PAGE_BYTES) return true;
    const restBytes = lengthBytes - PAGE_BYTES;
    return (
      savePages(blocks, offsetBytes, PAGE_BYTES) &&
      savePages(blocks, offsetBytes + PAGE_BYTES, restBytes)
    );
  }
  if (spareBytes(toFd) < lengthBytes) return false;
  const length = file.pread(fromFd, block, lengthBytes, offsetBytes);
  return length >= 0 && file.pwrite(toFd, block, length, offsetBytes) === length;
}

/** Saves blocks on the data thread, while the resync's content arrives through the live stream. */
export class SavedBlocks {
  readonly #files = new Map<string, BlocksToSave>();

  /** Reopens both files, because the resync thread closes its descriptors when its run ends. */
  add({ fromFd, toFd, ranges }: BlocksToSave, identity: string): boolean {
    const key = keyOf(fromFd);
    if (this.#files.has(key)) return true;
    const reopened = { fromFd: reopen(fromFd), toFd: reopen(toFd), ranges };
    const isOpen = reopened.fromFd >= 0 && reopened.toFd >= 0 && identityOf(reopened) === identity;
    if (isOpen) this.#files.set(key, reopened);
    else close(reopened);
    return isOpen;
  }

  before(
    operation: Operation,
    files: { descriptor(id: FileId): number },
    undo: TreeUndo | null,
  ): void {
    const changed = this.#files.size === 0 ? null : changedRange(operation);
    if (changed === null || !("id" in operation)) return;
    const blocks = this.#files.get(keyOf(files.descriptor(operation.id)));
    if (blocks !== undefined && !keepBlocks(blocks, changed, undo)) this.clear();
  }

  clear(): void {
    for (const blocks of this.#files.values()) close(blocks);
    this.#files.clear();
  }
}

function changedRange(operation: Operation): ByteRange | null {
  if (operation.kind === "write") return rangeAt(operation.offsetBytes, operation.data.length);
  if (operation.kind === "truncate") return rangeAt(operation.sizeBytes, Number.POSITIVE_INFINITY);
  if (operation.kind !== "fallocate" || operation.mode === 0) return null;
  return rangeAt(operation.offsetBytes, allocatedLength(operation.mode, operation.lengthBytes));
}

const keyOf = (fd: number): string => (stat.of(fd) < 0 ? "" : `${stat.device}/${stat.inodeKey}`);

/** Detects descriptors that were closed and reused before the data thread received them. */
export const identityOf = ({ fromFd, toFd }: BlocksToSave): string =>
  `${keyOf(fromFd)} ${keyOf(toFd)}`;

const reopen = (fd: number): number =>
  file.openat(file.AT_FDCWD, file.descriptorPath(fd), file.O_RDWR | file.O_CLOEXEC, 0);

function close({ fromFd, toFd }: BlocksToSave): void {
  for (const fd of [fromFd, toFd]) if (fd >= 0) file.close(fd);
}
