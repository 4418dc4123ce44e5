/** Finds the entries that changed while the directory was not mounted, from their metadata only. */

import { statfsSync } from "node:fs";
import { RECORD_LIMITS } from "#model/replication/change-record.ts";
import { DirtySet } from "#model/replication/dirty-set.ts";
import {
  type ChangeClass,
  classifyChange,
  type MountPeriod,
} from "#model/replication/mount-period.ts";
import { SMALL_FILE_BYTES } from "#model/replication/write-intents.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import * as file from "../../platform/linux/file.ts";
import { withNul } from "../../platform/linux/library.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { pathThrough } from "../../platform/proc/links.ts";
import { entriesOf } from "../tree/read-directory.ts";
import type { FileLocation } from "../tree/tree.ts";
import { check, isGone, joinPath, OPEN_DIRECTORY, type Tree } from "../tree/tree.ts";
import { fingerprintOf, isInInventory } from "./inventory.ts";

/**
 * In a larger file that may have changed, a resync compares only the extents that the change
 * records list.
 */
const POSSIBLE_CHANGE_BYTES_MAX = 1024 * 1024;
const EXAMPLES_MAX = 5;
const ENTRIES_PER_STEP = 256;
const OVERLAYFS_MAGIC = 0x794c7630;
const stat = new Stat();

type Directory = { readonly path: Uint8Array; readonly change: ChangeClass };

export class Scan {
  readonly certain = new DirtySet(RECORD_LIMITS);
  readonly possible = new DirtySet(RECORD_LIMITS);
  /** Changed since `recentMs`: these complete the activity log (change-log/recovery.ts). */
  readonly recent = new DirtySet(RECORD_LIMITS);
  readonly fingerprints: number[] = [];
  readonly examples: FileLocation[] = [];
  changeCount = 0;
  /** The ctime of the newest offline change; infinite if the time of a change is unknown. */
  lastChangeMs = 0;
  readonly #inventory: Float64Array;
  readonly #recentMs: number;
  /** Overlayfs may give a directory another inode number at each lookup. */
  #isOverlay = false;

  constructor(inventory: Float64Array, recentMs: number | null) {
    this.#recentMs = recentMs ?? Number.POSITIVE_INFINITY;
    this.#inventory = inventory;
  }

  /** Everything below `path` was not replicated before. */
  addUnknown(tree: number, path: Uint8Array): void {
    this.certain.changedSubtree(tree, path);
    this.lastChangeMs = Number.POSITIVE_INFINITY;
  }

  /**
   * Yields regularly. Without the `period` of the last mount, this only takes the inventory. Throws
   * `FileFailure`.
   */
  *walk(tree: Tree, period: MountPeriod | null): Generator<void> {
    const root = new Uint8Array();
    this.#isOverlay = statfsSync(pathThrough(tree.rootFd)).type === OVERLAYFS_MAGIC;
    check(stat.of(tree.rootFd), "statx", tree.location(root));
    const pending = [{ path: root, change: this.#visit(tree, root, period, "replicated") }];
    for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
      const fd = tree.open(next.path, OPEN_DIRECTORY);
      // Without root, an unreadable directory such as lost+found is not replicated either.
      if (isGone(fd) || fd === -ERRNO.EACCES) continue;
      check(fd, "open", tree.location(next.path));
      try {
        yield* this.#list(tree, fd, next, period, pending);
      } finally {
        file.close(fd);
      }
    }
  }

  *#list(
    tree: Tree,
    fd: number,
    directory: Directory,
    period: MountPeriod | null,
    pending: Directory[],
  ): Generator<void> {
    for (const { name } of entriesOf(fd, tree.location(directory.path))) {
      const path = joinPath(directory.path, name);
      if (tree.isExcluded(path)) continue;
      const result = stat.at(fd, withNul(name));
      if (isGone(result) || result === -ERRNO.EACCES) continue;
      check(result, "statx", { tree: tree.index, path });
      const change = this.#visit(tree, path, period, directory.change);
      if (stat.type === file.S_IFDIR) pending.push({ path, change });
      if (this.fingerprints.length % ENTRIES_PER_STEP === 0) yield;
    }
  }

  #visit(
    tree: Tree,
    path: Uint8Array,
    period: MountPeriod | null,
    parent: ChangeClass,
  ): ChangeClass {
    const { ctime, inode } = stat;
    const isDirectory = stat.type === file.S_IFDIR;
    const fingerprint = fingerprintOf(isDirectory && this.#isOverlay ? 0 : inode, ctime);
    this.fingerprints.push(fingerprint);
    if (ctime.seconds * 1000 >= this.#recentMs) report(this.recent, tree, path, SMALL_FILE_BYTES);
    const change = period === null ? "replicated" : classifyChange(period, ctime);
    if (change === "replicated" || isInInventory(this.#inventory, fingerprint)) return "replicated";
    // Release 0.3.0 recorded the inode number on overlayfs too.
    if (isInInventory(this.#inventory, fingerprintOf(inode, ctime))) return "replicated";
    if (change === "possiblyOffline") {
      report(this.possible, tree, path, POSSIBLE_CHANGE_BYTES_MAX);
      return change;
    }
    // If the parent changed too, the directory may have been moved here, so compare all of it.
    if (isDirectory && parent === "replicated") this.certain.changedDirectory(tree.index, path);
    else this.certain.changedSubtree(tree.index, path);
    this.changeCount += 1;
    this.lastChangeMs = Math.max(this.lastChangeMs, ctime.seconds * 1000 + ctime.nanoseconds / 1e6);
    if (this.examples.length < EXAMPLES_MAX) this.examples.push(tree.location(path));
    return change;
  }
}

/** Reports the entry that `stat` holds; of a file above `wholeBytesMax`, only the attributes. */
function report(set: DirtySet, tree: Tree, path: Uint8Array, wholeBytesMax: number): void {
  if (stat.type === file.S_IFDIR) set.changedDirectory(tree.index, path);
  else if (stat.sizeBytes <= wholeBytesMax) set.changedSubtree(tree.index, path);
  else set.changedFile(tree.index, path, { inode: stat.inodeKey, lengthBytes: 0 });
}
