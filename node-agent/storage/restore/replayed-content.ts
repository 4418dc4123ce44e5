/**
 * Assembles the files that the archive has changed. It reads their layers from the newest to the
 * oldest: undo logs, the archive backwards, and the base. The first layer that has a byte supplies
 * it, so each byte is passed on once, and no earlier version is ever written.
 */
import { raiseDescriptorLimit } from "../../platform/linux/identity.ts";
import {
  type ContentChange,
  type Position,
  REPLAY_DESCRIPTORS,
  visitBackwards,
} from "../archive/replay.ts";
import { naming } from "../tree/entries.ts";
import { CHUNK_BYTES } from "../undo/undo-log.ts";
import { ByteSet } from "./byte-set.ts";
import type { SourceReader } from "./delta-source.ts";
import type { Entry, FileEntry, Span } from "./tree-list.ts";

/** Each batch reads the archive once more. */
const BATCH_FILES_MAX = 65_536;
/** Modes of fallocate(2). */
const [PUNCH_HOLE, ZERO_RANGE] = [0x02, 0x10];
const ZEROS = Buffer.alloc(CHUNK_BYTES);
const chunk = Buffer.alloc(CHUNK_BYTES);

/**
 * Gets the parts of a file in any order. None crosses a multiple of `CHUNK_BYTES`. `isSparse`: the
 * part's zeros are holes.
 */
export type Accept = (offsetBytes: number, bytes: Uint8Array, isSparse: boolean) => void;
export type ContentRequest = { readonly entry: FileEntry; readonly accept: Accept };
/** The bytes outside `done` are those of the base up to `baseBytes`, and zeros from there on. */
export type Rest = { readonly done: ByteSet; readonly baseBytes: number };

/** The first name of a file that the archive has changed. */
export const isReplayed = <T extends Entry>(entry: T): entry is T & FileEntry =>
  entry.content?.spans !== undefined && entry.linkTo === undefined;

/** The replayed files among `entries`. The process may keep two descriptors for each of a batch. */
export function* replayedBatches<T extends Entry>(
  entries: Iterable<T>,
): Generator<(T & FileEntry)[]> {
  const length = Math.min(BATCH_FILES_MAX, raiseDescriptorLimit(REPLAY_DESCRIPTORS) / 4);
  let batch: (T & FileEntry)[] = [];
  for (const entry of entries) {
    if (!isReplayed(entry) || batch.push(entry) < length) continue;
    yield batch;
    batch = [];
  }
  if (batch.length > 0) yield batch;
}

class Assembly {
  readonly entry: FileEntry;
  readonly #accept: Accept;
  readonly #done = new ByteSet();
  /** A newer fallocate(2) has filled the holes that the remaining layers have here. */
  readonly #reserved = new ByteSet();
  /** A newer truncation has removed what the remaining layers hold from here on. */
  #limitBytes: number;

  constructor({ entry, accept }: ContentRequest) {
    this.entry = entry;
    this.#limitBytes = entry.meta.sizeBytes;
    this.#accept = (offsetBytes, bytes, mayBeSparse) => {
      const isSparse =
        mayBeSparse &&
        entry.isSparse &&
        !this.#reserved.overlaps(offsetBytes, offsetBytes + bytes.length);
      naming(entry.path, () => accept(offsetBytes, bytes, isSparse));
    };
  }

  get rest(): Rest {
    const baseBytes = Math.min(this.#limitBytes, this.entry.content.original?.sizeBytes ?? 0);
    return { done: this.#done, baseBytes };
  }

  addUndoLogs(source: SourceReader): void {
    for (const [base, inode] of this.entry.content.logs?.toReversed() ?? []) {
      const log = source.undoLog(base);
      for (const { start, end, savedAt } of log.savedRanges(inode, 0, this.#limitBytes)) {
        log.readSaved(savedAt, chunk.subarray(0, end - start));
        this.#add(start, end, chunk, true);
      }
    }
  }

  addChange(change: ContentChange): void {
    if (change.kind === "truncate") {
      this.#limitBytes = Math.min(this.#limitBytes, change.sizeBytes);
      return;
    }
    const start = change.offsetBytes;
    if (change.kind === "write") {
      this.#add(start, start + change.data.length, change.data, false);
      return;
    }
    const end = Math.min(start + change.lengthBytes, this.#limitBytes);
    if ((change.mode & (PUNCH_HOLE | ZERO_RANGE)) === 0) this.#reserved.add(start, end);
    else this.#add(start, end, null, (change.mode & PUNCH_HOLE) !== 0);
  }

  addBase(source: SourceReader): void {
    const { meta, content } = this.entry;
    const { base, path, original } = content;
    const { baseBytes } = this.rest;
    using reader = baseBytes === 0 ? null : source.open({ base, path });
    for (let start = 0; start < baseBytes; start += CHUNK_BYTES) {
      const parts = this.#done.add(start, Math.min(start + CHUNK_BYTES, baseBytes));
      if (parts.length > 0)
        reader?.read(start, chunk.subarray(0, (parts.at(-1)?.[1] ?? 0) - start));
      for (const [from, to] of parts)
        this.#accept(from, chunk.subarray(from - start, to - start), original?.isSparse === true);
    }
    this.#limitBytes = meta.sizeBytes;
    this.#add(baseBytes, meta.sizeBytes, null, true);
    this.#done.clear();
  }

  /** `bytes` begin at `start`. Null stands for zeros. */
  #add(start: number, end: number, bytes: Uint8Array | null, isSparse: boolean): void {
    for (const [from, to] of this.#done.add(start, Math.min(end, this.#limitBytes)))
      this.#accept(
        from,
        bytes?.subarray(from - start, to - start) ?? ZEROS.subarray(0, to - from),
        isSparse,
      );
  }
}

const isBefore = (a: Position, b: Position): boolean => (a[0] - b[0] || a[1] - b[1]) < 0;

/** Passes every byte of each file to its `accept`, once. */
export async function assemble(
  source: SourceReader,
  requests: readonly ContentRequest[],
): Promise<void> {
  const files = requests.map((request) => new Assembly(request));
  await addChanges(source, files);
  for (const one of files) naming(one.entry.path, () => one.addBase(source));
}

/** Passes only the bytes that have changed since the base, which it does not read. */
export async function assembleChanges(
  source: SourceReader,
  request: ContentRequest,
): Promise<Rest> {
  const assembly = new Assembly(request);
  await addChanges(source, [assembly]);
  return assembly.rest;
}

async function addChanges(source: SourceReader, files: readonly Assembly[]): Promise<void> {
  for (const one of files) naming(one.entry.path, () => one.addUndoLogs(source));
  const spans = files.flatMap((assembly) =>
    (assembly.entry.content.spans ?? []).map((span) => ({ ...span, assembly })),
  );
  // The files of one set may start from different bases, so an order alone does not name a log.
  const newestFirst = spans.sort((a, b) => b.order - a.order);
  for (const ofLog of Map.groupBy(newestFirst, ({ order, log }) => `${order} ${log}`).values())
    await addLog(source, ofLog);
}

/** Reads only the segments that a span reaches. */
async function addLog(
  source: SourceReader,
  spans: readonly (Span & { readonly assembly: Assembly })[],
): Promise<void> {
  const byEnd = Map.groupBy(spans, ({ last }) => last[0]);
  let open: typeof spans = [];
  const lastSegment = spans.reduce((newest, { last }) => Math.max(newest, last[0]), 0);
  for (let segment = lastSegment; segment >= 0; segment -= 1) {
    open = open.filter(({ first }) => first[0] <= segment).concat(byEnd.get(segment) ?? []);
    if (open[0] === undefined) continue;
    const byId = Map.groupBy(open, ({ fileId }) => fileId);
    await visitBackwards(source.segment(open[0].log, segment), (change, offsetBytes) => {
      const position: Position = [segment, offsetBytes];
      for (const { first, last, assembly } of byId.get(change.id) ?? [])
        if (!isBefore(position, first) && !isBefore(last, position)) assembly.addChange(change);
    });
  }
}
