/**
 * The stored form of the resync journal: one line per record, with the record's CRC-32 and its JSON.
 * The first record holds a whole state, and each later one adds to it.
 */
import { crc32 } from "node:zlib";
import { eachRange, pack, unpackIfShort } from "#model/replication/byte-ranges.ts";
import type { SyncPointId } from "#model/replication/change-record.ts";
import {
  type DirtyEntry,
  type DirtySnapshot,
  EVERYTHING,
  NOTHING,
} from "#model/replication/dirty-set.ts";
import type { Checkpoint } from "../resync/resync.ts";
import { pathKey } from "../tree/tree.ts";

/** The directories carry `id` and `number` too, which reveals a restored or replaced disk. */
export type StoredCheckpoint = Checkpoint & { readonly id: string; readonly number: number };

export type JournalAddition = {
  /** Entries that a resync may have begun to change since the checkpoint. */
  readonly unfinished: DirtySnapshot;
  /** Files that hold only what a resync wrote, so that a retry need not save them first. */
  readonly rewritten: readonly string[];
};

export type JournalState = JournalAddition & {
  /**
   * The stream position at which the copy was last in sync, before a full resync removed its log.
   */
  readonly point: SyncPointId | null;
  readonly checkpoint: StoredCheckpoint | null;
};

export const EMPTY_JOURNAL: JournalState = {
  point: null,
  checkpoint: null,
  unfinished: NOTHING,
  rewritten: [],
};

const VERSION = 1;

type EncodedRange = readonly [startBytes: number, endBytes: number];
type EncodedEntry = readonly [tree: number, path: string, subtree: boolean, EncodedRange[]];
export type EncodedCheckpoint = {
  readonly point: string;
  readonly cursor: readonly [tree: number, path: string] | null;
  readonly remaining: readonly EncodedEntry[];
};
type EncodedRecord = {
  readonly version?: number;
  readonly point?: SyncPointId | null;
  readonly checkpoint?: (EncodedCheckpoint & Pick<StoredCheckpoint, "id" | "number">) | null;
  readonly everything?: boolean;
  readonly entries?: readonly EncodedEntry[];
  readonly inodes?: readonly (readonly [tree: number, inode: string])[];
  readonly rewritten?: readonly string[];
};

export function encodeState({ point, checkpoint, ...addition }: JournalState): string {
  return lineOf({
    version: VERSION,
    point,
    checkpoint: checkpoint && {
      ...checkpoint,
      cursor: checkpoint.cursor && [checkpoint.cursor.tree, pathKey(checkpoint.cursor.path)],
      remaining: checkpoint.remaining.map(encodeEntry),
    },
    ...recordOf(addition),
  });
}

export const encodeAddition = (addition: JournalAddition): string => lineOf(recordOf(addition));

/** Null if the text does not begin with a state of this version. */
export function decodeJournal(text: string): JournalState | null {
  // A line without its end was never flushed, so no change has relied on it.
  const records = text.split("\n").slice(0, -1).map(parseLine);
  const [first] = records;
  if (first?.version !== VERSION) return null;
  const { point = null, checkpoint = null } = first;
  const entries = records.flatMap((record) => record?.entries ?? []).map(decodeEntry);
  const sought = records
    .flatMap((record) => record?.inodes ?? [])
    .map(([tree, inode]) => ({
      tree,
      inode: Number.isSafeInteger(Number(inode)) ? Number(inode) : BigInt(inode),
    }));
  const isUnknown = records.some((record) => record === null || record.everything);
  return {
    point,
    checkpoint: checkpoint && { ...checkpoint, ...decodeCheckpoint(checkpoint) },
    unfinished: isUnknown ? EVERYTHING : { ...NOTHING, entries, sought },
    rewritten: records.flatMap((record) => record?.rewritten ?? []),
  };
}

export function decodeCheckpoint({ point, cursor, remaining }: EncodedCheckpoint): Checkpoint {
  return {
    point,
    cursor: cursor && { tree: cursor[0], path: Buffer.from(cursor[1], "latin1") },
    remaining: remaining.map(decodeEntry),
  };
}

function recordOf({ unfinished, rewritten }: JournalAddition): EncodedRecord {
  const { everything, entries, sought } = unfinished;
  return {
    ...(everything && { everything }),
    ...(entries.length > 0 && { entries: entries.map(encodeEntry) }),
    ...(sought.length > 0 && { inodes: sought.map(({ tree, inode }) => [tree, String(inode)]) }),
    ...(rewritten.length > 0 && { rewritten }),
  };
}

function lineOf(record: EncodedRecord): string {
  const json = JSON.stringify(record);
  return `${crc32(json)} ${json}\n`;
}

/** Null if the line is damaged. The checksum vouches for the record's shape. */
function parseLine(line: string): EncodedRecord | null {
  const json = line.slice(line.indexOf(" ") + 1);
  return line.startsWith(`${crc32(json)} {`) ? JSON.parse(json) : null;
}

const encodeEntry = ({ tree, path, subtree, ranges }: DirtyEntry): EncodedEntry => [
  tree,
  pathKey(path),
  subtree,
  Array.from(eachRange(ranges), (one) => [
    one.startBytes,
    Math.min(one.endBytes, Number.MAX_SAFE_INTEGER),
  ]),
];

const decodeEntry = ([tree, path, subtree, ranges]: EncodedEntry): DirtyEntry => ({
  tree,
  path: Buffer.from(path, "latin1"),
  listing: false,
  subtree,
  ranges: unpackIfShort(pack(ranges.map(([startBytes, endBytes]) => ({ startBytes, endBytes })))),
  inodes: [],
});
