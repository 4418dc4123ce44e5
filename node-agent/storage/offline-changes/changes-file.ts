/** Stores the offline changes that check.ts has found, until a resync completes. */
import { join } from "node:path";
import { type DirtySnapshot, EVERYTHING, NOTHING } from "#model/replication/dirty-set.ts";
import { NO_OFFLINE_CHANGES, type OfflineChanges } from "#model/replication/offline-changes.ts";
import { StateFile } from "../state/state-file.ts";
import { pathKey } from "../tree/tree.ts";

const FILE = "uncovered";

export type CheckedDirectory = {
  readonly path: string;
  readonly rootInode: number;
  readonly notReplicated: readonly string[];
};

export type StoredOfflineChanges = OfflineChanges & {
  /** In the order of the tree numbers in the changed paths. */
  readonly directories: readonly CheckedDirectory[];
  /** A change was seen, as opposed to a directory that is new to the module. */
  readonly isChanged: boolean;
};

type EncodedPaths =
  "everything" | (readonly [tree: number, path: string, listing: boolean, subtree: boolean])[];
/** On disk, `certain` is named `uncovered`, and `possible` is named `doubtful`. */
type Encoded = Omit<StoredOfflineChanges, keyof OfflineChanges> &
  Record<"uncovered" | "doubtful", EncodedPaths>;

/** Null before the first check. If the file is damaged, anything may have changed. */
export function readOfflineChanges(stateDirectory: string): StoredOfflineChanges | null {
  const record = new StateFile(join(stateDirectory, FILE)).read();
  if (record.kind === "none") return null;
  if (record.kind === "damaged" || !isEncoded(record.value)) {
    return { directories: [], isChanged: true, certain: EVERYTHING, possible: NOTHING };
  }
  const { directories, isChanged, uncovered, doubtful } = record.value;
  return { directories, isChanged, certain: decode(uncovered), possible: decode(doubtful) };
}

export function writeOfflineChanges(stateDirectory: string, changes: StoredOfflineChanges): void {
  new StateFile(join(stateDirectory, FILE)).write({
    directories: changes.directories,
    isChanged: changes.isChanged,
    uncovered: encode(changes.certain),
    doubtful: encode(changes.possible),
    version: 1,
  });
}

/** A resync has completed, so both copies are equal. */
export function clearOfflineChanges(stateDirectory: string): void {
  const stored = readOfflineChanges(stateDirectory);
  if (stored === null || (!stored.isChanged && !hasOfflineChanges(stored))) return;
  writeOfflineChanges(stateDirectory, { ...stored, ...NO_OFFLINE_CHANGES, isChanged: false });
}

export const hasOfflineChanges = ({ certain, possible }: OfflineChanges): boolean =>
  [certain, possible].some(({ everything, entries }) => everything || entries.length > 0);

/** The record's checksum makes further validation unnecessary. */
const isEncoded = (value: unknown): value is Encoded =>
  typeof value === "object" && value !== null && "version" in value && value.version === 1;

function encode({ everything, entries }: DirtySnapshot): EncodedPaths {
  if (everything) return "everything";
  return entries.map(({ tree, path, listing, subtree }) => [tree, pathKey(path), listing, subtree]);
}

function decode(paths: EncodedPaths): DirtySnapshot {
  if (paths === "everything") return EVERYTHING;
  const entries = paths.map(([tree, path, listing, subtree]) => {
    return { tree, path: Buffer.from(path, "latin1"), listing, subtree, ranges: [], inodes: [] };
  });
  return { ...NOTHING, entries };
}
