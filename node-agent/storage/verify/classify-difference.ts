/**
 * Decides whether a difference between the copies is real while the application writes.
 *
 * The two copies are read at different moments, so one mismatch proves nothing. For a recheck, the
 * primary marks a stream position and waits until the secondary has applied it. It then compares
 * again, and collects its own changes since the mark.
 *
 * A location that still differs and has not changed since the mark is a real difference. A changed
 * one is rechecked, in later rounds with the application briefly paused.
 */
import { clipRanges } from "#model/replication/byte-ranges.ts";
import type { ByteRange, DirtyEntry, DirtySnapshot } from "#model/replication/dirty-set.ts";
import { DIRTY_LIMITS } from "#model/replication/dirty-set.ts";
import type { InodeKey } from "#model/replication/inode-set.ts";
import { isWithin, splitPath } from "../tree/tree.ts";

/** `missing` exists only on the primary, and `extra` only on the secondary. */
export type DifferenceKind = "missing" | "extra" | "attributes" | "content";

/** A possible difference, which a recheck has yet to confirm. */
export type Suspect = {
  readonly tree: number;
  readonly path: Uint8Array;
  readonly kind: DifferenceKind;
  /** The file's inode on the primary, or null if it does not exist there. */
  readonly inode: InodeKey | null;
  /** The differing content. Null means the whole file. */
  readonly range: ByteRange | null;
};

export type Verdict = "equal" | "different" | "recheck";

/** `differs` is the recheck's result, and `touched` holds the primary's changes since the mark. */
export function classifyDifference(
  suspect: Suspect,
  differs: boolean,
  touched: DirtySnapshot,
): Verdict {
  if (!differs) return "equal";
  return isTouched(suspect, touched) ? "recheck" : "different";
}

/** Whether the changes may affect the suspect. True if in doubt. */
function isTouched(suspect: Suspect, touched: DirtySnapshot): boolean {
  const { tree, path, inode } = suspect;
  // Renames beyond the bound were not remembered, and a rename moves everything below it.
  if (touched.everything || touched.moves.length >= DIRTY_LIMITS.movesMax) return true;
  // The file may have changed under another of its names.
  if (touched.hasUnlistedInodes) return true;
  const isMoved = touched.moves.some(
    (move) => move.tree === tree && (isWithin(path, move.from) || isWithin(path, move.to)),
  );
  if (isMoved) return true;
  if (touched.sought.some((file) => file.tree === tree && file.inode === inode)) return true;
  return touched.entries.some((entry) => entry.tree === tree && touches(entry, suspect));
}

function touches(entry: DirtyEntry, { path, kind, inode, range }: Suspect): boolean {
  if (entry.subtree && isWithin(path, entry.path)) return true;
  // A change to the parent's listing may have added or removed the name.
  const isAboutName = kind === "missing" || kind === "extra";
  const { directory } = splitPath(path);
  if (isAboutName && entry.listing && isSame(entry.path, directory)) return true;
  // Match by inode too, for hard links.
  const isFile = isSame(entry.path, path) || (inode !== null && entry.inodes.includes(inode));
  if (!isFile) return false;
  if (kind !== "content" || range === null) return true;
  return clipRanges(entry.ranges, range.startBytes, range.endBytes).length > 0;
}

const isSame = (a: Uint8Array, b: Uint8Array): boolean => Buffer.compare(a, b) === 0;
