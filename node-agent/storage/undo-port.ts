/** Hooks that save the old state before each change, while a snapshot or a rollback log exists. */

/** Why a copy that was never in sync has no rollback log. */
export const NEW_COPY = "the copy is new";

/** The working folder of a restore, in `.mirrorfarm-aside` of each replicated directory. */
export const RESTORE_FOLDER = "restore";
/** In that folder: the undo log of a *watch*, a snapshot that outlasts its data process. */
export const WATCH_FILES = { journal: "watch.journal", blocks: "watch.blocks" } as const;

/**
 * A rollback log has stopped a long copy of old content, and keeps the part that it has saved. The
 * change must not be made, so the resync attempt ends.
 */
export class SaveInterrupted extends Error {
  override readonly name = "SaveInterrupted";

  constructor() {
    super("saving a large file for the fallback takes long; the next attempt continues it");
  }
}

/**
 * A failure ends the snapshot or rollback log, and the change proceeds. The only exception is
 * `SaveInterrupted`, which a rollback log's `beforeContent` can throw. Names have no NUL.
 */
export interface TreeUndo {
  /** Before the owner, mode, times, link count or extended attributes change, or the file grows. */
  beforeAttributes(fd: number): void;
  /** `newBytes`: the disk space that the change itself may need. */
  beforeContent(fd: number, offsetBytes: number, lengthBytes: number, newBytes: number): void;
  beforeCreation(directoryFd: number, name: Uint8Array): void;
  beforeName(directoryFd: number, name: Uint8Array): void;
  beforeRemoval(directoryFd: number, name: Uint8Array): void;
  /** Before an entry is moved out of the directory into a set-aside set. */
  beforeSetAside(setFolder: string, directoryFd: number, name: Uint8Array): void;
  /** Reports that the entry is a new inode, which needs no saving. The call may be omitted. */
  created(directoryFd: number, name: Uint8Array): void;
  /** Ends the snapshot or rollback log if the disk cannot spare `bytes`. */
  makeRoom(bytes: number): void;
  /** The calls in `announce` are for later changes, which can then share one flush. */
  prepare(announce: () => void): void;
  /** The file is deleted, and only the rollback log still links to it. */
  holdsLastLink(fd: number): boolean;
  /** Saves the start of a range before `beforeContent`. Null if that can save the rest at once. */
  saveSlice?(fd: number, startBytes: number, endBytes: number): SavedSlice | null;
  /**
   * Whether a snapshot must copy much of this file, but could keep it for free if it were deleted.
   */
  prefersRemoval?(fd: number): boolean;
}

export type SavedSlice = { readonly endBytes: number; readonly blocksFd: number };

/** Null while nothing is saved; otherwise one for each tree. */
export type UndoSwitch = { readonly trees: readonly TreeUndo[] | null };

export type SharedJournal = { readonly fd: number; readonly index: SharedArrayBuffer };

export type SharedUndoLog = {
  readonly rootFd: number;
  readonly journal: SharedJournal;
  readonly blocksFd: number;
  /** A rollback log's folder of deleted files; null for a snapshot. */
  readonly keptFd: number | null;
};

/** The undo logs of a module, in a form that threads can pass to each other. */
export type SharedUndo = {
  readonly logs: readonly SharedUndoLog[];
  readonly memory: SharedArrayBuffer;
  /** Where a rollback log is registered; null for a snapshot. */
  readonly stateDirectory: string | null;
  /** See `UndoSet.openRequired`. */
  readonly isRequired?: boolean;
  /** The log may fill the disk. */
  readonly usesReserve?: boolean;
};

export interface LoopUndoPort {
  readonly hasRollbackLog: boolean;
  /** Saves the old state before every later change. */
  start(shared: SharedUndo): void;
  endSnapshot(reason: string): void;
  /** The resync attempt is over. An unfinished one leaves its rollback log on disk. */
  releaseRollbackLog(): void;
}
