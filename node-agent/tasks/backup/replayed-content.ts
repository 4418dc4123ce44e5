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
} from "../../storage/archive/replay.ts";
import { CHUNK_BYTES } from "../../storage/undo/undo-log.ts";
import { ByteSet } from "./byte-set.ts";
import type { SourceReader } from "./delta-source.ts";
import { type Entry, type FileEntry, naming, type Span } from "./tree-list.ts";

/** Each batch reads the archive once more. */
const BATCH_FILES_MAX = 65_536;
/** FALLOC_FL_PUNCH_HOLE and FALLOC_FL_ZERO_RANGE. */
const FALLOCATE_ZEROES = 0x02 | 0x10;
const ZEROS = Buffer.alloc(CHUNK_BYTES);
const chunk = Buffer.alloc(CHUNK_BYTES);

/** Gets the parts of a file in any order. None crosses a multiple of `CHUNK_BYTES`. */
export type Accept = (offsetBytes: number, bytes: Uint8Array) => void;
export type ContentRequest = { readonly entry: FileEntry; readonly accept: Accept };

/** The first name of a file that the archive has changed. */
export const isReplayed = <T extends Entry>(entry: T): entry is T & FileEntry =>
  entry.content?.spans !== undefined && entry.linkTo === undefined;

/** The replayed files among `entries`. The process may keep two descriptors for each of a batch. */
export function* replayedBatches<T extends Entry>(
  entries: Iterable<T>,
  isLeftOut: (entry: T) => boolean = () => false,
): Generator<(T & FileEntry)[]> {
  const length = Math.min(BATCH_FILES_MAX, raiseDescriptorLimit(REPLAY_DESCRIPTORS) / 4);
  let batch: (T & FileEntry)[] = [];
  for (const entry of entries) {
    if (!isReplayed(entry) || isLeftOut(entry) || batch.push(entry) < length) continue;
    yield batch;
    batch = [];
  }
  if (batch.length > 0) yield batch;
}

class Assembly {
  readonly entry: FileEntry;
  readonly #accept: Accept;
  readonly #done = new ByteSet();
  /** A newer truncation has removed what the remaining layers hold from here on. */
  #limitBytes: number;

  constructor({ entry, accept }: ContentRequest) {
    this.entry = entry;
    this.#accept = (offsetBytes, bytes) => naming(entry.path, () => accept(offsetBytes, bytes));
    this.#limitBytes = entry.meta.sizeBytes;
  }

  addUndoLogs(source: SourceReader): void {
    for (const [base, inode] of this.entry.content.logs?.toReversed() ?? []) {
      const log = source.undoLog(base);
      for (const { start, end, savedAt } of log.savedRanges(inode, 0, this.#limitBytes)) {
        log.readSaved(savedAt, chunk.subarray(0, end - start));
        this.#add(start, end, (from, to) => chunk.subarray(from - start, to - start));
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
      const { data } = change;
      this.#add(start, start + data.length, (from, to) => data.subarray(from - start, to - start));
    } else if ((change.mode & FALLOCATE_ZEROES) !== 0) {
      this.#add(start, start + change.lengthBytes, (from, to) => ZEROS.subarray(0, to - from));
    }
  }

  addBase(source: SourceReader): void {
    const { meta, content } = this.entry;
    const { base, path } = content;
    using reader = path === "" ? null : source.open({ base, path });
    for (let start = 0; start < meta.sizeBytes; start += CHUNK_BYTES) {
      const parts = this.#done.add(start, Math.min(start + CHUNK_BYTES, meta.sizeBytes));
      if (parts.length === 0) continue;
      const endBytes = (parts.at(-1)?.[1] ?? start) - start;
      const baseBytes = reader === null ? 0 : Math.min(this.#limitBytes - start, endBytes);
      if (baseBytes > 0) reader?.read(start, chunk.subarray(0, baseBytes));
      chunk.fill(0, Math.max(0, baseBytes), endBytes);
      for (const [from, to] of parts) this.#accept(from, chunk.subarray(from - start, to - start));
    }
    this.#done.clear();
  }

  #add(start: number, end: number, read: (from: number, to: number) => Uint8Array): void {
    for (const [from, to] of this.#done.add(start, Math.min(end, this.#limitBytes)))
      this.#accept(from, read(from, to));
  }
}

const isBefore = (a: Position, b: Position): boolean => (a[0] - b[0] || a[1] - b[1]) < 0;

/** Passes every byte of each file to its `accept`, once. */
export async function assemble(
  source: SourceReader,
  requests: readonly ContentRequest[],
): Promise<void> {
  const files = requests.map((request) => new Assembly(request));
  for (const one of files) naming(one.entry.path, () => one.addUndoLogs(source));
  const spans = files.flatMap((assembly) =>
    (assembly.entry.content.spans ?? []).map((span) => ({ ...span, assembly })),
  );
  const logs = [...Map.groupBy(spans, ({ order }) => order)].sort(([a], [b]) => b - a);
  for (const [, ofLog] of logs) await addLog(source, ofLog);
  for (const one of files) naming(one.entry.path, () => one.addBase(source));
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
