/**
 * The state of a resync's target (the secondary) during one run: its open files, and which files it
 * must *set aside*, that is, save elsewhere before it deletes or overwrites them.
 */

import { type ByteRange, DirtySet, type DirtySnapshot } from "#model/replication/dirty-set.ts";
import { ERRNO } from "../../../platform/linux/errno.ts";
import * as file from "../../../platform/linux/file.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import type { Aside } from "../../aside/aside.ts";
import { check, isGone, OPEN_ENTRY, OPEN_TO_CHANGE, type Tree } from "../../tree/tree.ts";
import type { ResyncTargetOptions } from "../resync.ts";
import { type BlocksToSave, keepBlocks } from "../saved-blocks.ts";
import type { AsidePolicy } from "./aside-policy.ts";
import { SpaceShortage } from "./space-shortage.ts";
import { TargetWriter } from "./writer.ts";

export type OpenListing = {
  readonly kind: "list" | "names";
  readonly tree: Tree;
  readonly path: Uint8Array;
  /** Null when the target has no such directory: its entries are skipped, and the response says so. */
  readonly fd: number | null;
  /** Types of the local entries not listed yet, by Latin-1 name. Leftovers are removed. */
  readonly unlisted: Map<string, number>;
};

type OpenContent = {
  readonly tree: Tree;
  readonly path: Uint8Array;
  readonly fd: number;
  /** The start of the current run of adjacent blocks. */
  runFrom: number;
  /** The written range whose writeback has not started. */
  dirtyFrom: number;
  dirtyTo: number;
};

/** Starting writeback early shortens the flush at the end of the run. */
const WRITEBACK_BYTES = 8 * 1024 * 1024;
const SYNC_FILE_RANGE_WRITE = 2;

/** Copying a larger file after a crash would cost a full read, and as much space again. */
const WHOLE_COPY_BYTES_MAX = 64 * 1024 * 1024;

const stat = new Stat();

export class TargetRun {
  readonly trees: readonly Tree[];
  readonly writer: TargetWriter;
  readonly #aside: Aside | null;
  readonly policy: AsidePolicy;
  /**
   * For each local inode (`tree/inode`), the id of the source's hard-link group that it matches.
   */
  readonly claims = new Map<string, number>();
  /** A delta visits only changed paths, so it would not repair damage to any other. */
  isDelta = false;
  listing: OpenListing | null = null;
  #content: OpenContent | null = null;
  /** This pass visits every name. */
  isFullPass = false;
  /** Paths for which a message of this pass found no file or directory. */
  readonly dropped = new DirtySet();
  readonly shortage: SpaceShortage;
  filesChanged = 0;
  entriesRemoved = 0;

  constructor(
    trees: readonly Tree[],
    { marker, journal, wasReplicated }: ResyncTargetOptions,
    aside: Aside | null,
    policy: AsidePolicy,
  ) {
    this.trees = trees;
    this.writer = new TargetWriter(journal, marker);
    this.shortage = new SpaceShortage(this.dropped, !wasReplicated && !marker.isSet());
    this.#aside = aside;
    this.policy = policy;
  }

  /** Where the entry must be moved instead of being deleted; null if it may be deleted. */
  asideFor(tree: Tree, path: Uint8Array): Aside | null {
    return this.policy.mustSetAside(tree.index, path) ? this.#aside : null;
  }

  /**
   * Whether the entry has yet to be set aside. It must not be journaled before that: a retry would
   * assume that the resync caused its difference, and overwrite it.
   */
  awaitsSetAside(tree: Tree, path: Uint8Array): boolean {
    return this.isDelta && this.asideFor(tree, path) !== null;
  }

  endPass(): DirtySnapshot {
    this.isFullPass = false;
    this.shortage.endPass();
    this.policy.endPass();
    this.closeContent();
    return this.dropped.take();
  }

  flush(): void {
    this.#aside?.listBlockFiles();
    for (const tree of this.trees) {
      check(file.syncfs(tree.rootFd), "syncfs", tree.location(new Uint8Array()));
    }
  }

  closeContent(): void {
    if (this.#content !== null) file.close(this.#content.fd);
    this.#content = null;
  }

  closeListing(): void {
    if (this.listing !== null && this.listing.fd !== null) file.close(this.listing.fd);
    this.listing = null;
  }

  /** Opens a regular file, or returns null. The last file's descriptor is cached. */
  contentFd(tree: Tree, path: Uint8Array): number | null {
    const open = this.#content;
    if (open !== null && open.tree === tree && isSamePath(open.path, path)) return open.fd;
    this.closeContent();
    const fd = openToChange(this.writer, tree, path);
    if (fd !== null) this.adoptContent(tree, path, fd);
    return fd;
  }

  /** Counts a write to the open file, and starts writeback for a long sequential run. */
  written(offsetBytes: number, lengthBytes: number): void {
    const open = this.#content;
    if (open === null) return;
    if (offsetBytes !== open.dirtyTo) {
      open.runFrom = offsetBytes;
      open.dirtyFrom = offsetBytes;
    }
    open.dirtyTo = offsetBytes + lengthBytes;
    if (open.dirtyTo - open.dirtyFrom < WRITEBACK_BYTES) return;
    file.syncFileRange(
      open.fd,
      open.dirtyFrom,
      open.dirtyTo - open.dirtyFrom,
      SYNC_FILE_RANGE_WRITE,
    );
    // Reusing these pages is faster than allocating new ones, and preserves other programs' caches.
    file.dropCachedPages(open.fd, open.runFrom, open.dirtyFrom);
    open.dirtyFrom = open.dirtyTo;
  }

  /** Takes ownership of `fd` as the cached descriptor. */
  adoptContent(tree: Tree, path: Uint8Array, fd: number): void {
    this.closeContent();
    this.#content = {
      tree,
      path: Uint8Array.from(path),
      fd,
      runFrom: 0,
      dirtyFrom: 0,
      dirtyTo: 0,
    };
  }

  /** Prepares to save only the overwritten blocks of a large file. Null if it needs a full copy. */
  blocksToSaveOf(tree: Tree, path: Uint8Array, fd: number): BlocksToSave | null {
    check(stat.of(fd), "statx", tree.location(path));
    const isLarge = stat.sizeBytes > WHOLE_COPY_BYTES_MAX && stat.linkCount === 1;
    const ranges = isLarge ? this.policy.rangesToSave(tree.index, path) : null;
    if (ranges === null || this.#aside === null) return null;
    return { fromFd: fd, toFd: this.#aside.blocksFd(tree, path), ranges };
  }

  /** Call before a file's content is changed. Saves the old content if the policy requires it. */
  saveOldContent(tree: Tree, path: Uint8Array, fd: number, changed?: ByteRange): void {
    const aside = this.#aside;
    if (aside === null || !this.policy.mustSaveContent(tree.index, path)) return;
    check(stat.of(fd), "statx", tree.location(path));
    const blocks = changed && this.blocksToSaveOf(tree, path, fd);
    if (changed && blocks) {
      keepBlocks(blocks, changed, tree.undo);
      return;
    }
    if (stat.sizeBytes > 0) aside.keepCopy(tree, path, fd);
    this.policy.release(tree.index, path);
  }
}

const isSamePath = (a: Uint8Array, b: Uint8Array): boolean => Buffer.compare(a, b) === 0;

/** Null when there is no regular file there (any more). */
function openToChange(writer: TargetWriter, tree: Tree, path: Uint8Array): number | null {
  let fd = tree.open(path, OPEN_TO_CHANGE);
  if (fd === -ERRNO.EACCES) {
    tree.with(path, OPEN_ENTRY, (entry) => writer.grantAccess({ tree, path, fd: entry }));
    fd = tree.open(path, OPEN_TO_CHANGE);
  }
  if (isGone(fd) || fd === -ERRNO.EISDIR || fd === -ERRNO.ENXIO) return null;
  check(fd, "open", tree.location(path));
  if (stat.of(fd) === 0 && stat.type === file.S_IFREG) return fd;
  file.close(fd);
  return null;
}
