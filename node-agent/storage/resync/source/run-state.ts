/** The source's shared state during one run, and the reading of directory entries. */

import { hash } from "node:crypto";
import type { ByteRange, Ranges } from "#model/replication/byte-ranges.ts";
import { DirtySet } from "#model/replication/dirty-set.ts";
import { ERRNO } from "../../../platform/linux/errno.ts";
import * as file from "../../../platform/linux/file.ts";
import { withNul } from "../../../platform/linux/library.ts";
import { Stat } from "../../../platform/linux/stat.ts";
import { BLOCK_BYTES, readAt } from "../../tree/content.ts";
import { metaOf, symlinkTarget } from "../../tree/metadata.ts";
import type { FileLocation } from "../../tree/tree.ts";
import { check, isGone, joinPath, OPEN_ENTRY, OPEN_TO_READ, type Tree } from "../../tree/tree.ts";
import type { RangeItem } from "../wire.ts";
import type { Entry } from "../wire-entry.ts";
import type { Backlog } from "./backlog.ts";
import { type LinkGroup, Links } from "./hard-links.ts";
import type { Outbox, TargetResponse } from "./outbox.ts";
import type { Progress } from "./progress.ts";
import type { WalkCursor } from "./walk-cursor.ts";

export type Content = "none" | "small" | "ranged";

export type SourceEntry = {
  readonly entry: Entry;
  readonly path: Uint8Array;
  readonly inodeKey: number | bigint;
  readonly content: Content;
  readonly group: LinkGroup | null;
  /** The content that was hashed, kept so that it is read only once. */
  readonly bytes: Uint8Array | null;
  /** The ranges that may still differ after an interrupted pass. Null means the whole file. */
  readonly ranges: Ranges | null;
};

/** A file whose content is compared (or, if `isEmpty` on the target, just sent) after its listing. */
export type PendingFile = {
  readonly tree: Tree;
  readonly source: SourceEntry;
  /** Null means the whole file. */
  readonly ranges: Ranges | null;
  readonly isEmpty: boolean;
  /** The ranges are differing blocks, which are now compared by page. */
  readonly comparesPages?: true;
  readonly skipsBacklog?: true;
};

export type TreePath = { readonly tree: Tree; readonly path: Uint8Array };

export type OpenSource = {
  readonly tree: Tree;
  readonly source: SourceEntry;
  readonly fd: number;
};

/** Handles the target's responses. A resync sends differences; a verification records them. */
export interface ResponseHandlers {
  listed(
    run: SourceRun,
    directory: TreePath,
    sources: readonly SourceEntry[],
    response: TargetResponse,
  ): void;
  compared(
    run: SourceRun,
    file: OpenSource,
    ranges: readonly RangeItem[],
    response: TargetResponse,
  ): void;
}

export interface SpaceReports {
  /** Whether the ranges share blocks with a replicated file. Must precede `postShared`. */
  sharesBlocks(location: FileLocation, fd: number, ranges: Ranges): boolean;
  /** Reports the range's shared blocks. Call after its content has been sent. */
  postShared(location: FileLocation, fd: number, range: ByteRange): void;
  postUnallocated(location: FileLocation, fd: number, ranges: Ranges | null): void;
}

export class SourceRun {
  readonly trees: readonly Tree[];
  readonly outbox: Outbox;
  readonly progress: Progress;
  readonly handlers: ResponseHandlers;
  readonly links = new Links();
  readonly nextPass = new DirtySet();
  /** Files queued by responses. Bounded by the requests in flight and by `sendDiffering`. */
  readonly files: PendingFile[] = [];
  readonly missingOnTarget: TreePath[] = [];
  readonly groupsToRelink = new Set<LinkGroup>();
  readonly openFds = new Set<number>();
  /** This pass visits every name. */
  isFullPass = true;
  /** Large files whose content is sent later, in the live stream. Null: the passes copy everything. */
  backlog: Backlog | null = null;
  /** Reports reflinks and holes. Null in a verification. */
  space: SpaceReports | null = null;
  /** Where an interrupted attempt left this full pass. */
  cursor: WalkCursor | null = null;
  /** Called with the last entry of each list. If it is set, the walk takes names in order. */
  afterList: ((last: TreePath) => void) | null = null;

  constructor(dependencies: Pick<SourceRun, "trees" | "outbox" | "progress" | "handlers">) {
    this.trees = dependencies.trees;
    this.outbox = dependencies.outbox;
    this.progress = dependencies.progress;
    this.handlers = dependencies.handlers;
  }

  closeAll(): void {
    for (const fd of this.openFds) file.close(fd);
    this.openFds.clear();
    for (const entry of this.backlog?.files ?? []) this.backlog?.remove(entry);
  }
}

/** DT_REG of getdents64(2). */
const REGULAR_HINT = file.S_IFREG >> 12;
const stat = new Stat();
const block = new Uint8Array(BLOCK_BYTES);

/**
 * One entry of the directory `directoryFd`, or null when it has gone. With `comparesContent`, a
 * small file's content is read and hashed.
 */
export function readEntry(
  run: SourceRun,
  directory: TreePath,
  directoryFd: number,
  name: Uint8Array,
  comparesContent: boolean,
  typeHint = 0,
): SourceEntry | null {
  const { tree } = directory;
  const path = joinPath(directory.path, name);
  const location = { tree: tree.index, path };
  const nameNul = withNul(name);
  // Open a probable regular file for reading at once. The stat below gives its real type.
  const opensContent = comparesContent && typeHint === REGULAR_HINT;
  let fd = opensContent ? file.openat(directoryFd, nameNul, OPEN_TO_READ, 0) : -ERRNO.EACCES;
  const isReadable = fd >= 0;
  if (fd === -ERRNO.EACCES) fd = file.openat(directoryFd, nameNul, OPEN_ENTRY, 0);
  if (isGone(fd)) return null;
  check(fd, "openat", location);
  try {
    check(stat.of(fd), "statx", location);
    const { type, linkCount, inodeKey } = stat;
    // A file stays in its link group even after its other names are removed (see `Links`).
    const isHardLinked =
      type !== file.S_IFDIR && (linkCount > 1 || run.links.knows(tree.index, inodeKey));
    const group = isHardLinked ? run.links.visit(tree.index, inodeKey, linkCount, path) : null;
    if (group === null) run.links.leave(tree.index, path);
    const linkTo = group === null || group.leader === path ? null : group.leader;
    let content = contentOf(stat);
    // A second hard link needs no content, unless only the first one's attributes were compared.
    if (linkTo !== null && content !== "none") content = group?.isCompared ? "none" : "ranged";
    if (group !== null && comparesContent) group.isCompared = true;
    const ranges = isHardLinked ? null : (run.cursor?.rangesOf(location) ?? null);
    if (ranges !== null && content === "small") content = "ranged";
    const meta = metaOf(fd, stat, location);
    const target = type === file.S_IFLNK ? symlinkTarget(fd, location) : null;
    const isHashed = comparesContent && content === "small";
    const size = meta.sizeBytes;
    const read = !isHashed
      ? null
      : isReadable
        ? readSmall(fd, size, location)
        : readSmallByName(directoryFd, nameNul, size, location);
    // A concurrent change is harmless, because it reaches the dirty set.
    const digest = read === null ? null : hash("sha256", read, "buffer");
    const entry: Entry = {
      // The caller's `name` is a view into a reused buffer.
      name: path.subarray(path.length - name.length),
      meta,
      linkCount,
      group: group?.id ?? 0,
      linkTo,
      hash: digest,
      target,
    };
    return { entry, path, inodeKey, content, group, ranges, bytes: read?.slice() ?? null };
  } finally {
    file.close(fd);
  }
}

/** Small files are sent in one message. Large and sparse ones go by ranges, which keeps holes. */
export function contentOf(fileStat: Stat): Content {
  if (fileStat.type !== file.S_IFREG || fileStat.sizeBytes === 0) return "none";
  const isSparse = fileStat.blocks * 512 < fileStat.sizeBytes;
  return fileStat.sizeBytes > BLOCK_BYTES || isSparse ? "ranged" : "small";
}

/** The result is valid until the next call. */
function readSmall(fd: number, sizeBytes: number, location: FileLocation): Uint8Array {
  return block.subarray(0, readAt(fd, block.subarray(0, sizeBytes), 0, location));
}

/** Null if the file no longer exists. */
function readSmallByName(
  directoryFd: number,
  name: Uint8Array,
  sizeBytes: number,
  location: FileLocation,
): Uint8Array | null {
  const fd = file.openat(directoryFd, name, OPEN_TO_READ, 0);
  if (isGone(fd) || fd === -ERRNO.ENXIO) return null;
  check(fd, "open", location);
  try {
    return readSmall(fd, sizeBytes, location);
  } finally {
    file.close(fd);
  }
}

/**
 * Opens the regular file that `source` describes, and fills `into`. Returns null if the name was
 * removed or replaced, which the dirty set covers. The file's other links then go to the next pass,
 * because they would otherwise never get their content.
 */
export function openListed(
  run: SourceRun,
  tree: Tree,
  source: SourceEntry,
  into: Stat,
): number | null {
  const { path, group, inodeKey } = source;
  const location = { tree: tree.index, path };
  const fd = tree.open(path, OPEN_TO_READ);
  if (!isGone(fd) && fd !== -ERRNO.ENXIO) {
    check(fd, "open", location);
    const statResult = into.of(fd);
    if (statResult === 0 && into.type === file.S_IFREG && into.inodeKey === inodeKey) return fd;
    file.close(fd);
    check(statResult, "statx", location);
  }
  for (const name of group?.names.values() ?? []) run.nextPass.changedSubtree(tree.index, name);
  return null;
}
