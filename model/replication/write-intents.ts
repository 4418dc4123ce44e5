/**
 * Write intents. A primary announces a location (4 MiB of a file, or a directory) *before* it
 * changes it, so that possible differences are known after a crash. A location is announced once
 * and stays *hot* until the next durable sync point, a stream position up to which both copies are
 * flushed. activity-log.ts decides which intents need a flush. Each intent has a *ticket*, a
 * sequence number that a request can wait for. A *name* is a directory entry.
 *
 * Without a secondary (`isWriteThrough`), only this node's log records what the peer misses, so
 * every intent is on disk before its operation.
 *
 * In sync, a surviving peer knows every operation that it acknowledged, but not those in flight, so
 * intents precede them in the stream. Requests need not wait for new files and names, which the
 * survivor compares in full anyway. Nor do they wait for removals: the kernel serializes changes to
 * a directory, so comparing its names reveals them (but see vacated-names.ts). Both nodes log these
 * intents too, but flush only for content and for `needsFlush`. An intent for a scattered write may
 * cover only its pages (scattered-writes.ts).
 */

import { EXTENT_BYTES } from "./activity-log.ts";
import { mergeRanges } from "./byte-ranges.ts";
import {
  type ByteRange,
  type DirtyEntry,
  type DirtySnapshot,
  type InodeRef,
  keyOf,
} from "./dirty-set.ts";
import { ImageWrites } from "./image-writes.ts";
import { type InodeKey, InodeSet, RecentInodes } from "./inode-set.ts";
import { ScatteredWrites } from "./scattered-writes.ts";

/** After a crash, a file of up to this size with a recent ctime is compared wholly. */
export const SMALL_FILE_BYTES = EXTENT_BYTES;
/** Announced at once when a sequential writer enters a new extent. */
export const AHEAD_BYTES = 8 * EXTENT_BYTES;
/** A longer range is hot to the end of its file. */
const RANGE_BYTES_MAX = 2 ** 40;
/** At least this many new files are tracked. An evicted one is announced like an existing file. */
export const CREATED_INODES_MIN = 16_384;
const PAGE_BYTES = 4096;
/** Bounds the memory of an image's exact intents in one interval. Later ones cover whole extents. */
export const IMAGE_PAGES_MAX = 262_144;
const END = Number.POSITIVE_INFINITY;

/** Returns the file's path, null if it is unlinked, or -errno. */
type CurrentPath = () => Uint8Array | null | number;

export type ImageChange = "write" | "allocation";

/** What an operation is about to touch. */
export type Touch =
  | {
      readonly kind: "content";
      readonly tree: number;
      readonly inode: InodeKey;
      readonly startBytes: number;
      /** Infinity means the end of the file. */
      readonly endBytes: number;
      /** Set if the file is a machine's image. */
      readonly image?: ImageChange;
      readonly path: CurrentPath;
    }
  | {
      /** Attributes of the file, or names in the directory. */
      readonly kind: "attributes" | "names";
      readonly tree: number;
      readonly inode: InodeKey;
      readonly path: CurrentPath;
    }
  | {
      /** The entry `name` in `directory`. */
      readonly kind: "name";
      readonly tree: number;
      readonly directory: InodeKey;
      readonly name: Uint8Array;
      readonly path: CurrentPath;
      /** The name exists, and its entry will be replaced. */
      readonly replaces: boolean;
      /** The name will refer to an existing directory, or to a file of over `SMALL_FILE_BYTES`. */
      readonly isLarge?: boolean;
    }
  /** `name` in the directory is about to be removed or renamed away. */
  | {
      readonly kind: "vacates";
      readonly tree: number;
      readonly directory: InodeKey;
      readonly name: Uint8Array;
    }
  /** One of the file's several hard links is about to be removed. */
  | {
      readonly kind: "lostName";
      readonly tree: number;
      readonly inode: InodeKey;
      readonly isLarge?: boolean;
      /** The link that is removed. */
      readonly path: CurrentPath;
    }
  /** The file or directory is about to be renamed. */
  | {
      readonly kind: "moves";
      readonly tree: number;
      readonly inode: InodeKey;
      readonly isDirectory: boolean;
    };
type TouchWithPath = Exclude<Touch, { readonly kind: "lostName" | "moves" | "vacates" }>;

type HotEntry = {
  readonly entry: Omit<DirtyEntry, "ranges">;
  readonly extents: Set<number>;
  /** The pages of exact intents. */
  pages: Set<number> | null;
  /** All extents from this one on are hot. Infinity if there is no open-ended range. */
  fromExtent: number;
  /** The point counter when it was announced. */
  readonly stamp: number;
  /** The entry's latest intent, which a request must wait for. */
  ticket: number;
};

/** New intents. `sought` lists the files that a resync must find by inode number. `moves` stays
 * empty, because recovery needs only the paths to compare. */
export type IntentBatch = DirtySnapshot & {
  entries: DirtyEntry[];
  sought: InodeRef[];
  everything: boolean;
  /** The ctimes would not reveal all of this change after a crash. */
  needsFlush: boolean;
  /** The removed links of the `sought` files. The peer needs paths, as its inode numbers differ. */
  readonly lostNames: { readonly tree: number; readonly path: Uint8Array }[];
};

export class WriteIntents {
  #hotEntries = new Set<HotEntry>();
  /** A key is deleted when its path may have changed. The entry stays in `#hotEntries`. */
  readonly #announced = new Map<string, HotEntry>();
  /** The file written last, so that a run of writes builds and hashes its key once. */
  #lastWritten: (InodeRef & { readonly key: string }) | null = null;
  /** The inodes of all hot entries. */
  #inodes = new InodeSet();
  /** Files created since the last point began, which the intent for their name covers. */
  #created = new RecentInodes(CREATED_INODES_MIN);
  #sought = new Map<string, InodeRef & { readonly stamp: number }>();
  /** A waiting request repeats its touches, and must get the same ticket again. */
  readonly #ticketsByInode = new Map<string, number>();
  #stamp = 0;
  #lastTicket = 0;
  #batch: IntentBatch | null = null;
  /** The point counter at the last change with an unknown path, or null. */
  #unknownPathStamp: number | null = null;
  readonly #wasChanged: (tree: number, inode: InodeKey) => boolean;
  readonly #scattered: ScatteredWrites;
  readonly #imageWrites = new ImageWrites();
  isWriteThrough = false;

  /** `wasChanged` reports whether a file that is no longer hot has changed. */
  constructor(
    wasChanged: (tree: number, inode: InodeKey) => boolean = () => false,
    scattered = new ScatteredWrites(),
  ) {
    this.#scattered = scattered;
    this.#wasChanged = wasChanged;
  }

  get size(): number {
    return this.#hotEntries.size;
  }

  /** 0 before the first intent. */
  get lastTicket(): number {
    return this.#lastTicket;
  }

  /** Allocates a ticket for a log record that is not an intent. */
  mark(): number {
    this.#lastTicket += 1;
    return this.#lastTicket;
  }

  /** Records an upcoming change. Returns the ticket to wait for, or 0 if there is none. */
  touch(touch: Touch): number {
    if (touch.kind === "vacates") return 0;
    if (touch.kind === "name") return this.#touchName(touch);
    if (touch.kind === "lostName") return this.#loseName(touch);
    if (touch.kind === "moves") {
      this.#invalidatePath(touch.tree, touch.inode, touch.isDirectory);
      return 0;
    }
    if (this.#created.has(touch.tree, touch.inode)) {
      return touch.kind === "content" ? this.#touchCreated(touch) : 0;
    }
    if (touch.kind === "content") return this.#touchContent(touch);
    return this.#touchPlain(`${touch.kind}/${touch.tree}/${touch.inode}`, touch);
  }

  /** Records a file created under an announced name, or inside a new directory. */
  born(tree: number, inode: InodeKey): void {
    this.#created.add(tree, inode);
    this.#announced.delete(`large/${tree}/${inode}`);
  }

  /** Returns the intents since the last call. */
  takeNewIntents(): IntentBatch | null {
    const batch = this.#batch;
    this.#batch = null;
    return batch;
  }

  /** Starts a point, and returns its stamp for `settle`. */
  beginPoint(): number {
    this.#stamp += 1;
    this.#scattered.beginInterval();
    this.#imageWrites.beginInterval();
    this.forgetAnnounced();
    return this.#stamp;
  }

  /** Makes the next touch of each location announce it again, for a recipient that lost it. */
  forgetAnnounced(): void {
    this.#created = new RecentInodes(CREATED_INODES_MIN);
    this.#announced.clear();
    this.#ticketsByInode.clear();
  }

  /** Drops the intents before the point `stamp`, which is durable on both nodes. */
  settle(stamp: number): void {
    const isBeforePoint = (item: { readonly stamp: number }): boolean => item.stamp < stamp;
    for (const hot of this.#hotEntries) if (isBeforePoint(hot)) this.#hotEntries.delete(hot);
    for (const [key, sought] of this.#sought) if (isBeforePoint(sought)) this.#sought.delete(key);
    this.#findInodes();
    if (this.#unknownPathStamp !== null && this.#unknownPathStamp < stamp)
      this.#unknownPathStamp = null;
  }

  clear(): void {
    this.settle(this.beginPoint());
  }

  #findInodes(): void {
    this.#inodes = new InodeSet();
    for (const { entry } of this.#hotEntries) {
      for (const inode of entry.inodes) this.#inodes.add(entry.tree, inode);
    }
  }

  /** All hot locations, for rewriting the log. */
  snapshot(): DirtySnapshot {
    return {
      everything: this.#unknownPathStamp !== null,
      entries: [...this.#hotEntries].map(entryOf),
      sought: [...this.#sought.values()].map(({ tree, inode }) => ({ tree, inode })),
      moves: [],
    };
  }

  /** Makes the file's next touch announce its new path. */
  #invalidatePath(tree: number, inode: InodeKey, isDirectory: boolean): void {
    // Below a directory every path changes.
    if (isDirectory) this.#announced.clear();
    for (const kind of ["content", "attributes", "large"])
      this.#announced.delete(`${kind}/${tree}/${inode}`);
  }

  #loseName({ tree, inode, path, isLarge = false }: Extract<Touch, { kind: "lostName" }>): number {
    const wasChanged = !this.#created.has(tree, inode) && this.#wasChanged(tree, inode);
    if (!wasChanged && !this.#inodes.has(tree, inode)) return 0;
    this.#invalidatePath(tree, inode, false);
    const key = `${tree}/${inode}`;
    const known = this.#ticketsByInode.get(key);
    if (known !== undefined) return known;
    this.#sought.set(key, { tree, inode, stamp: this.#stamp });
    const batch = this.#append();
    batch.needsFlush ||= isLarge;
    batch.sought.push({ tree, inode });
    const lost = path();
    if (lost instanceof Uint8Array) batch.lostNames.push({ tree, path: lost });
    else if (typeof lost === "number") this.#markEverything();
    this.#ticketsByInode.set(key, this.#lastTicket);
    return this.#lastTicket;
  }

  #touchName(touch: Extract<Touch, { kind: "name" }>): number {
    if (touch.isLarge) return this.#touchLarge(`large/${nameKey(touch)}`, touch);
    if (this.#created.has(touch.tree, touch.directory)) return 0;
    const ticket = this.#touchPlain(nameKey(touch), touch);
    return this.isWriteThrough || touch.replaces ? ticket : 0;
  }

  #touchCreated(touch: Extract<Touch, { kind: "content" }>): number {
    const sizeBytes = touch.endBytes === END ? touch.startBytes : touch.endBytes;
    if (sizeBytes <= SMALL_FILE_BYTES) return 0;
    return this.#touchLarge(`large/${touch.tree}/${touch.inode}`, touch);
  }

  #touchLarge(key: string, touch: TouchWithPath): number {
    const known = this.#announced.get(key);
    if (known !== undefined) return known.ticket;
    const ticket = this.#add(key, touch, { listing: false, subtree: true, inodes: [] });
    if (this.#batch !== null) this.#batch.needsFlush = true;
    return ticket;
  }

  #touchPlain(key: string, touch: Exclude<TouchWithPath, { kind: "content" }>): number {
    const known = this.#announced.get(key);
    if (known !== undefined) return known.ticket;
    const inodes = touch.kind === "attributes" ? [touch.inode] : [];
    const subtree = touch.kind === "name";
    return this.#add(key, touch, { listing: touch.kind === "names", subtree, inodes });
  }

  #touchContent(touch: Extract<Touch, { kind: "content" }>): number {
    const { tree, inode } = touch;
    if (touch.endBytes !== END && touch.endBytes - touch.startBytes > RANGE_BYTES_MAX) {
      return this.#touchContent({ ...touch, endBytes: END });
    }
    if (this.#lastWritten?.inode !== inode || this.#lastWritten.tree !== tree) {
      this.#lastWritten = { tree, inode, key: `content/${tree}/${inode}` };
    }
    const { key } = this.#lastWritten;
    const known = this.#announced.get(key);
    const hasRoom = (known?.pages?.size ?? 0) < IMAGE_PAGES_MAX;
    if (touch.image === "allocation" && touch.endBytes !== END && !this.isWriteThrough && hasRoom)
      return this.#touchTrimmed(key, touch);
    const isExact =
      !this.isWriteThrough &&
      (touch.image === undefined
        ? this.#scattered.observe(key, touch)
        : hasRoom && this.#imageWrites.observe(touch));
    if (known === undefined) {
      const fields = { listing: false, subtree: false, inodes: [touch.inode] };
      return this.#add(key, touch, fields, (hot) => (isExact ? addPages : addExtents)(hot, touch));
    }
    const { startBytes } = touch;
    if (!hasExtents(known, startBytes, touch.endBytes) && !hasPages(known, touch)) {
      const isSequential = startBytes > 0 && hasExtents(known, startBytes - 1, startBytes);
      const endBytes = Math.max(touch.endBytes, isSequential ? startBytes + AHEAD_BYTES : 0);
      // The intent must cover the whole pages or extents that are marked.
      const mark = isExact && !isSequential ? addPages : addExtents;
      const marked = mark(known, { startBytes, endBytes });
      this.#append().entries.push({ ...known.entry, ranges: [marked] });
      known.ticket = this.#lastTicket;
    }
    return known.ticket;
  }

  /** A trim visits all free space of an image, so rounding it out would cover the data too. */
  #touchTrimmed(key: string, touch: Extract<Touch, { kind: "content" }>): number {
    const known = this.#announced.get(key);
    if (known === undefined) {
      const fields = { listing: false, subtree: false, inodes: [touch.inode] };
      return this.#add(key, touch, fields, (hot) => addExactly(hot, touch));
    }
    if (addExactly(known, touch)) {
      this.#append().entries.push({ ...known.entry, ranges: [roundedOut(touch, PAGE_BYTES)] });
      known.ticket = this.#lastTicket;
    }
    return known.ticket;
  }

  #add(
    key: string,
    touch: TouchWithPath,
    fields: Pick<DirtyEntry, "listing" | "subtree" | "inodes">,
    markContent?: (hot: HotEntry) => void,
  ): number {
    const path = touch.path();
    // An unlinked file is never compared.
    if (path === null) return 0;
    if (typeof path === "number") {
      this.#markEverything();
      return this.#lastTicket;
    }
    const entry = { tree: touch.tree, path: Uint8Array.from(path), ...fields };
    const hot: HotEntry = {
      entry,
      extents: new Set(),
      pages: null,
      fromExtent: END,
      stamp: this.#stamp,
      ticket: 0,
    };
    markContent?.(hot);
    this.#append().entries.push(entryOf(hot));
    hot.ticket = this.#lastTicket;
    this.#hotEntries.add(hot);
    this.#announced.set(key, hot);
    for (const inode of entry.inodes) this.#inodes.add(entry.tree, inode);
    return hot.ticket;
  }

  /** Records a change at an unknown path. */
  #markEverything(): void {
    this.#unknownPathStamp = this.#stamp;
    const batch = this.#append();
    batch.everything = true;
    batch.needsFlush = true;
  }

  #append(): IntentBatch {
    this.#lastTicket += 1;
    this.#batch ??= {
      entries: [],
      sought: [],
      everything: false,
      needsFlush: false,
      moves: [],
      lostNames: [],
    };
    return this.#batch;
  }
}

export function nameKey(touch: Extract<Touch, { kind: "name" | "vacates" }>): string {
  return `name/${touch.directory}/${keyOf(touch.tree, touch.name)}`;
}

const extentOf = (bytes: number): number => Math.floor(bytes / EXTENT_BYTES);

const roundedOut = ({ startBytes, endBytes }: ByteRange, unitBytes: number): ByteRange => ({
  startBytes: Math.floor(startBytes / unitBytes) * unitBytes,
  endBytes: Math.ceil(endBytes / unitBytes) * unitBytes,
});

function hasExtents(
  { extents, fromExtent }: HotEntry,
  startBytes: number,
  endBytes: number,
): boolean {
  if (extentOf(startBytes) >= fromExtent) return true;
  if (endBytes === END) return false;
  for (let at = extentOf(startBytes); at * EXTENT_BYTES < endBytes; at += 1) {
    if (at < fromExtent && !extents.has(at)) return false;
  }
  return true;
}

function hasPages({ pages }: HotEntry, { startBytes, endBytes }: ByteRange): boolean {
  if (pages === null) return false;
  for (let at = Math.floor(startBytes / PAGE_BYTES); at * PAGE_BYTES < endBytes; at += 1) {
    if (!pages.has(at)) return false;
  }
  return endBytes > startBytes;
}

/** Returns the range that is marked. */
function addExtents(hot: HotEntry, range: ByteRange): ByteRange {
  const first = extentOf(range.startBytes);
  if (range.endBytes === END) hot.fromExtent = Math.min(hot.fromExtent, first);
  else for (let at = first; at * EXTENT_BYTES < range.endBytes; at += 1) hot.extents.add(at);
  return roundedOut(range, EXTENT_BYTES);
}

/** Returns the range that is marked. */
function addPages(hot: HotEntry, range: ByteRange): ByteRange {
  const marked = roundedOut(range, PAGE_BYTES);
  hot.pages ??= new Set();
  for (let at = marked.startBytes; at < marked.endBytes; at += PAGE_BYTES)
    hot.pages.add(at / PAGE_BYTES);
  return marked;
}

/** Marks the extents that lie within the range, and the pages around them. False if all were marked. */
function addExactly(hot: HotEntry, range: ByteRange): boolean {
  let isNew = false;
  for (let startBytes = range.startBytes; startBytes < range.endBytes;) {
    const endBytes = Math.min((extentOf(startBytes) + 1) * EXTENT_BYTES, range.endBytes);
    const part = { startBytes, endBytes };
    if (!hasExtents(hot, startBytes, endBytes) && !hasPages(hot, part)) {
      (endBytes - startBytes === EXTENT_BYTES ? addExtents : addPages)(hot, part);
      isNew = true;
    }
    startBytes = endBytes;
  }
  return isNew;
}

function rangesOf(units: Iterable<number>, unitBytes: number): ByteRange[] {
  const ranges: { startBytes: number; endBytes: number }[] = [];
  for (const at of [...units].sort((a, b) => a - b)) {
    const last = ranges.at(-1);
    if (last?.endBytes === at * unitBytes) last.endBytes += unitBytes;
    else ranges.push({ startBytes: at * unitBytes, endBytes: (at + 1) * unitBytes });
  }
  return ranges;
}

function entryOf({ entry, extents, pages, fromExtent }: HotEntry): DirtyEntry {
  const ranges = rangesOf(
    [...extents].filter((at) => at < fromExtent),
    EXTENT_BYTES,
  );
  if (fromExtent !== END) ranges.push({ startBytes: fromExtent * EXTENT_BYTES, endBytes: END });
  if (pages === null) return { ...entry, ranges };
  return { ...entry, ranges: mergeRanges(ranges, rangesOf(pages, PAGE_BYTES)) };
}
