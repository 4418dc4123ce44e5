/** Applies archived logs to the directories of their base, or reads them backwards. The calls block. */
import { utcText } from "#model/shared/utc-text.ts";
import { errnoName } from "../../platform/linux/errno.ts";
import { splitNames } from "../fuse/paths.ts";
import type { FileId, Operation } from "../operation.ts";
import { decodeOperation, isComponent } from "../stream/operation-codec.ts";
import { WireReader } from "../transport/wire.ts";
import { BLOCK_BYTES_MAX, type Block, DamagedSegment, RECORD, SegmentReader } from "./segment.ts";

/** The primary's ids never get this large. */
const DIRECTORY_IDS = 2 ** 52;
/** The limit of open files that a process raises before it reads an archive. */
export const REPLAY_DESCRIPTORS: number = 1 << 20;

/** Where a record starts in its log. The offset counts the segment's bytes after decompression. */
export type Position = readonly [segment: number, offsetBytes: number];
export type ContentChange = Extract<Operation, { kind: "write" | "truncate" | "fallocate" }>;

export type ReplayTarget = {
  /** 0 or -errno. */
  apply(operation: Operation, log: string, position: Position): number;
  /** Ends all file ids, except the roots'. */
  reset(): void;
};

export const isContentChange = (operation: Operation): operation is ContentChange =>
  operation.kind === "write" || operation.kind === "truncate" || operation.kind === "fallocate";

/**
 * Applies the operations up to `untilMs`. `segments` are the files of consecutive logs, in their
 * order. `onSegment` gets the time that the replay has reached.
 */
export async function replay(
  target: ReplayTarget,
  segments: Iterable<string>,
  untilMs: number,
  onSegment: (reachedMs: number) => void,
): Promise<void> {
  let reachedMs = 0;
  try {
    for (const path of segments) {
      await using segment = await SegmentReader.open(path);
      const { id, segments: count, toMs } = await segment.summary();
      if (count === 1) target.reset();
      for await (const block of segment.blocks()) {
        for (const { code, atMs = 0, offsetBytes, operations } of recordsOf(block, path)) {
          if (atMs > untilMs) return;
          if (code === RECORD.reset) target.reset();
          for (const operation of operations) {
            const result = target.apply(operation, id, [count - 1, offsetBytes]);
            if (result < 0)
              throw new Error(`cannot replay the archive: ${operation.kind}: ${errnoName(result)}`);
          }
        }
      }
      reachedMs = toMs;
      onSegment(reachedMs);
      if (reachedMs >= untilMs) return;
    }
    throw new Error(`the archive ends early, at ${utcText(reachedMs)}`);
  } finally {
    target.reset();
  }
}

/** Visits a segment's changes of content, newest first. */
export async function visitBackwards(
  path: string,
  visit: (change: ContentChange, offsetBytes: number) => void,
): Promise<void> {
  await using segment = await SegmentReader.open(path);
  for await (const block of segment.blocks(true)) {
    for (const { offsetBytes, operations } of [...recordsOf(block, path)].reverse())
      for (const operation of operations)
        if (isContentChange(operation)) visit(operation, offsetBytes);
  }
}

type LogRecord = {
  readonly code: number;
  readonly offsetBytes: number;
  /** Only in a time record. */
  readonly atMs: number | undefined;
  readonly operations: readonly Operation[];
};

function* recordsOf(block: Block, path: string): Generator<LogRecord> {
  const plain = block.read();
  for (const from = new WireReader(plain); !from.isAtEnd;) {
    const offsetBytes = block.offsetBytes + plain.length - from.remaining;
    const code = from.u8();
    const atMs = code === RECORD.time ? from.u64() : undefined;
    const operations = decodeRecord(from, code);
    if (operations === null || !from.isValid) throw new DamagedSegment(path, "invalid record");
    yield { code, offsetBytes, atMs, operations };
  }
}

function decodeRecord(from: WireReader, code: number): readonly Operation[] | null {
  if (code === RECORD.time || code === RECORD.reset) return [];
  if (code === RECORD.path) return bindPath(from.u64(), from.u8(), from.long(1, BLOCK_BYTES_MAX));
  const operation = decodeOperation(from, code);
  return operation && [operation];
}

function bindPath(fileId: FileId, tree: number, path: Uint8Array): Operation[] | null {
  const names = splitNames(path);
  if (!names.every(isComponent)) return null;
  return names.flatMap((name, depth): Operation[] => {
    const parent = depth === 0 ? tree + 1 : DIRECTORY_IDS + depth - 1;
    const id = depth === names.length - 1 ? fileId : DIRECTORY_IDS + depth;
    const bind: Operation = { kind: "bind", id, parent, name };
    return depth === 0 ? [bind] : [bind, { kind: "forget", id: parent }];
  });
}
