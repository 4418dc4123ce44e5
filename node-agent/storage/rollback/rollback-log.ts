/**
 * Creates, reopens and removes the rollback log: one undo log per directory, which can return a
 * resync's target to its last consistent state. It lasts from the first attempt of a resync until
 * the copy is complete.
 */
import { randomUUID } from "node:crypto";
import { syncfs } from "../../platform/linux/file.ts";
import {
  type IncompleteMarker,
  incompleteMarker,
  joinedMarker,
} from "../change-log/incomplete-marker.ts";
import {
  readRollbackState,
  rollbackStateFile,
  writeRollbackState,
} from "../change-log/rollback-state.ts";
import { readRootXattr } from "../root-xattrs.ts";
import { checkCall, describeFailure } from "../tree/tree.ts";
import {
  type Copy,
  createStore,
  discardRollbackLog,
  openStore,
  removeStores,
} from "../undo/rollback-store.ts";
import { UndoSet } from "../undo/undo-set.ts";
import { NEW_COPY } from "../undo-port.ts";

/**
 * Call before each attempt changes anything. Null if there is no rollback log; the reason is then
 * stored.
 */
export function ensureRollbackLog(copy: Copy): UndoSet | null {
  let set: UndoSet | null = null;
  try {
    const state = readRollbackState(copy.stateDirectory);
    if (state?.kind === "none") throw new Error(state.why);
    if (state !== null && state.kind !== "kept") throw new Error("a rollback was interrupted");
    const id = state?.id ?? createStores(copy);
    set = openRollbackLog(copy, id);
    for (const log of set.logs) {
      set.requireRoom(log, 0);
      if (state === null) log.commit();
      else log.load();
    }
    if (state === null)
      writeRollbackState(copy.stateDirectory, { kind: "kept", id, keptAtMs: Date.now(), sets: [] });
    return set;
  } catch (error) {
    set?.release();
    discardRollbackLog(copy, describeFailure(error));
    return null;
  }
}

function createStores({ stateDirectory, rootFds }: Copy): string {
  const wasReplicated =
    joinedMarker(stateDirectory).isSet() || rootFds.every((fd) => readRootXattr(fd) !== null);
  if (!wasReplicated) throw new Error(NEW_COPY);
  removeStores(stateDirectory, rootFds);
  const id = randomUUID();
  for (const rootFd of rootFds) {
    createStore(stateDirectory, rootFd, id);
    // The state that the undo logs lead back to must survive a power cut too.
    checkCall(syncfs(rootFd), "syncfs");
  }
  return id;
}

export const openRollbackLog = ({ stateDirectory, rootFds }: Copy, id: string): UndoSet =>
  UndoSet.open(stateDirectory, (own) =>
    rootFds.map((fd) => openStore(stateDirectory, fd, id, own)),
  );

/** Call once the copy is complete. */
export function removeRollbackLog({ stateDirectory, rootFds }: Copy): void {
  removeStores(stateDirectory, rootFds);
  rollbackStateFile(stateDirectory).clear();
}

/** The incomplete marker, whose removal also ends the rollback log. */
export function markerWithRollbackLog(copy: Copy, set: UndoSet | null): IncompleteMarker {
  const marker = incompleteMarker(copy.stateDirectory);
  return {
    ...marker,
    clear: () => {
      marker.clear();
      set?.end("the resync has finished");
      set?.free();
      removeRollbackLog(copy);
    },
  };
}
