/**
 * The large files whose content a resync's passes skip. The *backfill* (backfill.ts) sends it
 * later, through the live stream. Each file is held open, so it can be renamed or unlinked
 * meanwhile. `PINNED_MAX` limits how many files are held open.
 */
import { bytesIn, clipRanges, mergeRanges, type Ranges } from "#model/replication/byte-ranges.ts";
import type { DirtyEntry } from "#model/replication/dirty-set.ts";
import type { InodeKey } from "#model/replication/inode-set.ts";
import * as file from "../../../platform/linux/file.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import { BLOCK_BYTES } from "../../tree/content.ts";
import { check, OPEN_ENTRY, type Tree } from "../../tree/tree.ts";
import { findNames } from "../find-names.ts";
import { PINNED_MAX } from "../wire-backfill.ts";

/** The first pass leaves room for large files, and for the files that the application is writing. */
const FIRST_PASS_FILES_MAX = { small: PINNED_MAX / 4, large: (PINNED_MAX * 3) / 4 };
const STAT_BLOCK_BYTES = 512;
const LARGE_BYTES = 16 * 1024 * 1024;

export type BacklogFile = {
  readonly tree: Tree;
  readonly inode: InodeKey;
  readonly fd: number;
  path: Uint8Array;
  /** Sorted and disjoint. */
  ranges: Ranges;
  /** The ranges before this offset have been sent. */
  sentUpToBytes: number;
};

const stat = new Stat();
const inodeKeyOf = (tree: number, inode: InodeKey): string => `${tree}/${inode}`;

export class Backlog {
  readonly #files = new Map<string, BacklogFile>();
  /** The target expects a backfill, even if every file has been deleted since. */
  isUsed = false;

  get files(): BacklogFile[] {
    return [...this.#files.values()];
  }

  find(tree: Tree, inode: InodeKey): BacklogFile | undefined {
    return this.#files.get(inodeKeyOf(tree.index, inode));
  }

  /** Whether `dirtyBytes` of the file that `fileStat` describes should be left to the backfill. */
  shouldDefer(tree: Tree, fileStat: Stat, dirtyBytes: number, isFirstPass: boolean): boolean {
    if (dirtyBytes === 0 || fileStat.sizeBytes <= BLOCK_BYTES) return false;
    if (this.find(tree, fileStat.inodeKey) !== undefined) return true;
    if (!isFirstPass) return this.#files.size < PINNED_MAX;
    const filesMax = FIRST_PASS_FILES_MAX[dirtyBytes < LARGE_BYTES ? "small" : "large"];
    return dirtyBytes > BLOCK_BYTES && this.#files.size < filesMax;
  }

  /** Takes over the descriptor. Returns false, without doing so, if the backlog is full. */
  add(added: Omit<BacklogFile, "sentUpToBytes">): boolean {
    this.isUsed = true;
    const existing = this.find(added.tree, added.inode);
    if (existing === undefined && this.#files.size >= PINNED_MAX) return false;
    if (existing !== undefined) file.close(existing.fd);
    this.#files.set(inodeKeyOf(added.tree.index, added.inode), {
      ...added,
      ranges: existing === undefined ? added.ranges : mergeRanges(existing.ranges, added.ranges),
      sentUpToBytes: 0,
    });
    return true;
  }

  remove(removed: BacklogFile): void {
    if (this.#files.delete(inodeKeyOf(removed.tree.index, removed.inode))) file.close(removed.fd);
  }

  /** A deleted file cannot be linked again, and its descriptor only holds disk space. */
  removeDeleted(): BacklogFile[] {
    const deleted = this.files.filter((entry) => linkCountOf(entry) === 0);
    for (const entry of deleted) this.remove(entry);
    return deleted;
  }

  /** Updates each file's path, and returns the files for which no name was found. */
  locate(): BacklogFile[] {
    this.removeDeleted();
    const moved = this.files.filter((entry) => !isAtPath(entry));
    const named = new Set(this.#search(moved).map(({ owner }) => owner));
    return moved.filter((entry) => !named.has(entry));
  }

  /**
   * The unsent ranges, under every name of each file. A concurrent rename may be missed, but the
   * change record then holds the whole file under its new name.
   */
  remaining(): DirtyEntry[] {
    const linkedOrMoved = this.files.filter((entry) => linkCountOf(entry) > 1 || !isAtPath(entry));
    const otherNames = this.#search(linkedOrMoved).filter(({ owner, path }) => path !== owner.path);
    const names = [...this.files.map((owner) => ({ owner, path: owner.path })), ...otherNames];
    return names.map(({ owner, path }) =>
      rangesEntry(owner.tree, path, clipRanges(owner.ranges, owner.sentUpToBytes, Infinity)),
    );
  }

  #search(files: readonly BacklogFile[]): { owner: BacklogFile; path: Uint8Array }[] {
    const inodes = files.map(({ tree, inode }) => ({ tree: tree.index, inode }));
    return [...new Set(files.map(({ tree }) => tree))].flatMap((tree) =>
      findNames([tree], inodes).flatMap(({ path }) => {
        const inode = inodeAt(tree, path);
        const owner = inode === null ? undefined : this.find(tree, inode);
        if (owner === undefined) return [];
        owner.path = path;
        return [{ owner, path }];
      }),
    );
  }
}

export const rangesEntry = (tree: Tree, path: Uint8Array, ranges: Ranges): DirtyEntry => ({
  tree: tree.index,
  path,
  listing: false,
  subtree: false,
  ranges,
  inodes: [],
});

/** An upper bound for the data in the file's ranges. Holes take no time to copy. */
export function dataBytesOf({ tree, path, fd, ranges }: BacklogFile): number {
  check(stat.of(fd), "statx", tree.location(path));
  return Math.min(bytesIn(ranges), stat.blocks * STAT_BLOCK_BYTES);
}

function linkCountOf({ tree, path, fd }: BacklogFile): number {
  check(stat.of(fd), "statx", tree.location(path));
  return stat.linkCount;
}

const isAtPath = ({ tree, path, inode }: BacklogFile): boolean => inodeAt(tree, path) === inode;

function inodeAt(tree: Tree, path: Uint8Array): InodeKey | null {
  return tree.with(path, OPEN_ENTRY, (fd) => {
    check(stat.of(fd), "statx", tree.location(path));
    return stat.inodeKey;
  });
}
