/**
 * Converts *write intents* to stream operations, and back. The primary sends an intent before it
 * makes a change, so that the secondary knows where the copies may differ if the primary crashes.
 * The wire field `what` says what is about to change:
 * - `content`: a byte range of the file at `path`, or its attributes if the range is empty.
 * - `names`: the list of entries in the directory at `path`.
 * - `all`: the entry at `path` and everything below it.
 * - `sought`: `path` is a hard link that is about to be removed. The file has other links, so a
 *   resync must search for it by inode number.
 * - `everything`: an unknown path, so the whole copy must be compared.
 */

import { eachRange } from "#model/replication/byte-ranges.ts";
import {
  type ByteRange,
  type DirtySnapshot,
  EVERYTHING,
  type InodeRef,
  NOTHING,
} from "#model/replication/dirty-set.ts";
import type { IntentBatch } from "#model/replication/write-intents.ts";
import type { Operation } from "../operation.ts";

export type Intent = Extract<Operation, { kind: "touch" }>;

const NO_CONTENT: ByteRange = { startBytes: 0, endBytes: 0 };
/**
 * Makes the secondary flush its log before it acknowledges the intent. The request is encoded in
 * the range, which only `content` intents use otherwise.
 */
const FLUSH_REQUEST: ByteRange = { startBytes: 0, endBytes: 1 };

export const requestsFlush = ({ what, endBytes }: Intent): boolean =>
  what !== "content" && endBytes === FLUSH_REQUEST.endBytes;

export function intentsOf({ entries, lostNames, everything, needsFlush }: IntentBatch): Intent[] {
  const intent = (
    what: Intent["what"],
    { tree, path }: { readonly tree: number; readonly path: Uint8Array },
    { startBytes, endBytes }: ByteRange = needsFlush ? FLUSH_REQUEST : NO_CONTENT,
  ): Intent => {
    const end = Math.min(endBytes, Number.MAX_SAFE_INTEGER);
    return { kind: "touch", tree, path, what, startBytes, endBytes: end };
  };
  const intents = lostNames.map((name) => intent("sought", name));
  for (const entry of entries) {
    if (entry.listing) intents.push(intent("names", entry, NO_CONTENT));
    if (entry.subtree) intents.push(intent("all", entry));
    if (entry.inodes.length === 0) continue;
    const ranges = entry.ranges.length === 0 ? [NO_CONTENT] : eachRange(entry.ranges);
    for (const range of ranges) intents.push(intent("content", entry, range));
  }
  if (everything) intents.push(intent("everything", { tree: 0, path: new Uint8Array() }));
  return intents;
}

export const rangeOf = ({ startBytes, endBytes }: Intent): ByteRange => ({
  startBytes,
  endBytes: endBytes === Number.MAX_SAFE_INTEGER ? Number.POSITIVE_INFINITY : endBytes,
});

/**
 * The paths that a resync must compare because of an intent that has no usable byte range. `file`
 * is the secondary's inode at the intent's path, if it is known.
 */
export function changesOf({ tree, path, what }: Intent, file: InodeRef | null): DirtySnapshot {
  if (what === "everything") return EVERYTHING;
  if (what === "sought" && file !== null) return { ...NOTHING, sought: [file] };
  const entry = {
    tree,
    path,
    listing: what === "names",
    subtree: what !== "names" && file === null,
    ranges: [],
    inodes: file === null ? [] : [file.inode],
  };
  return { ...NOTHING, entries: [entry] };
}
