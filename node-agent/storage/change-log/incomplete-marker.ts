/**
 * Durable flags in a module's state directory. The main one marks the copy as incomplete, from
 * before a resync's first change until its last byte is flushed.
 */

import { hash } from "node:crypto";
import { existsSync, linkSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { syncDirectory, writeFileDurably } from "../../platform/atomic-file.ts";

const INCOMPLETE = "resync-incomplete";
/** An operator has requested that the next resync into this copy is a full one. */
const FULL_RESYNC_REQUESTED = "resync-full-wanted";
/** Exists once this node's copy belongs to the module's history. */
const JOINED = "copy-joined";

export function incompleteMarker(stateDirectory: string): IncompleteMarker {
  return markerFile(stateDirectory, INCOMPLETE);
}

export function fullWantedMarker(stateDirectory: string): IncompleteMarker {
  return markerFile(stateDirectory, FULL_RESYNC_REQUESTED);
}

/** An operator or a restore has chosen that the next resync into this copy sets nothing aside. */
export function discardMarker(stateDirectory: string): IncompleteMarker {
  return markerFile(stateDirectory, "resync-discards");
}

/** Set if this copy is a primary's or was resynced from one, and its history has not diverged. */
export function joinedMarker(stateDirectory: string): IncompleteMarker {
  return markerFile(stateDirectory, JOINED);
}

/** This replicated directory is new or restored, and the application has not started with it yet. */
export function unservedMarker(stateDirectory: string, directory: string): IncompleteMarker {
  return markerFile(stateDirectory, `unserved-${hash("sha256", directory).slice(0, 16)}`);
}

/** The module is newly installed, and this node has neither served nor received its data. */
export function newInstallationMarker(stateDirectory: string): IncompleteMarker {
  return markerFile(stateDirectory, "copy-new");
}

/** The module has ended on this node, and a mounted file lacks the last writes to its store. */
export function outdatedFileMarker(stateDirectory: string): IncompleteMarker {
  return markerFile(stateDirectory, "file-outdated");
}

/** A farm or light module was started on the machine that this one replaces, or on other nodes. */
export function inheritedStartMarker(stateDirectory: string): IncompleteMarker {
  return markerFile(stateDirectory, "start-inherited");
}

/** Exists while a restore has replaced only some of the files (storage/restore/restore-journal.ts). */
export const restoreJournalPath = (stateDirectory: string): string =>
  join(stateDirectory, "restore-incomplete");

/** The result of the last verification (engine/comparison-file.ts). */
export const comparisonPath = (stateDirectory: string): string =>
  join(stateDirectory, "comparison.json");

/** Call after a full resync, which makes that result obsolete. */
export function removeComparison(stateDirectory: string): void {
  rmSync(comparisonPath(stateDirectory), { force: true });
}

export function markerFile(stateDirectory: string, name: string): IncompleteMarker {
  const path = join(stateDirectory, name);
  return {
    set: () => {
      if (existsSync(path)) return;
      mkdirSync(stateDirectory, { recursive: true, mode: 0o700 });
      try {
        writeFileDurably(path, "");
      } catch (error) {
        const joined = join(stateDirectory, JOINED);
        if (existsSync(path) || !existsSync(joined)) throw error;
        // A second name for another marker needs no free inode.
        linkSync(joined, path);
        syncDirectory(stateDirectory);
      }
    },
    clear: () => {
      if (!existsSync(path)) return;
      rmSync(path);
      syncDirectory(stateDirectory);
    },
    isSet: () => existsSync(path),
  };
}

/** A flag that survives a crash. */
export interface IncompleteMarker {
  /** Returns when the mark is on stable storage. Idempotent. */
  set(): void;
  /** Returns when its absence is on stable storage. Idempotent. */
  clear(): void;
  isSet(): boolean;
}
