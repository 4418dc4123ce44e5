/**
 * Reads, replaces and removes the resync journal, which lets a retry continue an interrupted
 * resync. The id and number of its checkpoint are also stored in an extended attribute of each
 * replicated directory, so that a replaced or restored data disk invalidates the
 * checkpoint.
 */
import { randomUUID } from "node:crypto";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { EVERYTHING, NOTHING } from "#model/replication/dirty-set.ts";
import { writeFileDurably } from "../../platform/atomic-file.ts";
import { fsync } from "../../platform/linux/file.ts";
import { incompleteMarker, markerFile } from "../change-log/incomplete-marker.ts";
import type { Checkpoint } from "../resync/resync.ts";
import { CHECKPOINT_XATTR, readRootXattr, writeRootXattr } from "../root-xattrs.ts";
import {
  decodeJournal,
  EMPTY_JOURNAL,
  encodeState,
  type JournalState,
  type StoredCheckpoint,
} from "./journal-format.ts";
import { LEGACY_FILES, readLegacyFiles } from "./legacy-files.ts";

const FILE = "resync-started";

export const journalPath = (stateDirectory: string): string => join(stateDirectory, FILE);

export function readJournal(stateDirectory: string, rootFds: readonly number[]): JournalState {
  const bytes = readBytes(stateDirectory);
  const state = decodeJournal(bytes.toString());
  if (state === null) {
    const legacy = readLegacyFiles(stateDirectory, rootFds, bytes.toString("latin1"));
    // An incomplete copy without a journal may have been changed anywhere.
    const isChanged = incompleteMarker(stateDirectory).isSet();
    return { ...legacy, unfinished: isChanged ? EVERYTHING : NOTHING };
  }
  const { checkpoint } = state;
  const isOnDisks =
    checkpoint === null ||
    rootFds.every((rootFd) => markedNumber(rootFd, checkpoint.id) >= checkpoint.number);
  return isOnDisks ? state : { ...state, checkpoint: null, unfinished: EVERYTHING };
}

/** Durable. */
export function writeJournal(stateDirectory: string, state: JournalState): void {
  mkdirSync(stateDirectory, { recursive: true, mode: 0o700 });
  writeFileDurably(journalPath(stateDirectory), encodeState(state));
  removeLegacyFiles(stateDirectory);
}

/** Durable. If the copy is incomplete, its next resync is a full one. */
export function removeJournal(stateDirectory: string): void {
  removeLegacyFiles(stateDirectory);
  markerFile(stateDirectory, FILE).clear();
}

/** Another program has written to the copy, so nothing counts as finished or rewritten. Durable. */
export function discardResyncProgress(stateDirectory: string): void {
  const state = decodeJournal(readBytes(stateDirectory).toString());
  removeJournal(stateDirectory);
  if (state === null || state.checkpoint !== null) return;
  try {
    writeJournal(stateDirectory, { ...EMPTY_JOURNAL, unfinished: state.unfinished });
  } catch {
    // A full state disk costs only a full resync.
  }
}

/**
 * Marks the flushed directories before the journal takes the checkpoint. After a crash in between,
 * the previous checkpoint is still valid. Without extended attributes, a retry starts again.
 */
export function markCheckpoint(
  rootFds: readonly number[],
  checkpoint: Checkpoint,
  id: string = randomUUID(),
): StoredCheckpoint {
  const number = Math.max(0, ...rootFds.map((rootFd) => markedNumber(rootFd, id))) + 1;
  for (const rootFd of rootFds) {
    if (writeRootXattr(rootFd, `${id} ${number}`, CHECKPOINT_XATTR) === 0) fsync(rootFd);
  }
  return { ...checkpoint, id, number };
}

function markedNumber(rootFd: number, id: string): number {
  const [markedId, number = 0] = readRootXattr(rootFd, CHECKPOINT_XATTR)?.split(" ") ?? [];
  return markedId === id ? Number(number) : -1;
}

function removeLegacyFiles(stateDirectory: string): void {
  for (const name of LEGACY_FILES) markerFile(stateDirectory, name).clear();
}

function readBytes(stateDirectory: string): Buffer {
  try {
    return readFileSync(journalPath(stateDirectory));
  } catch {
    return Buffer.alloc(0);
  }
}
