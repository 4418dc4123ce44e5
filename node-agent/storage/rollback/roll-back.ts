/** Restores a copy to its state before an unfinished resync. Safe to repeat after a crash. */

import { syncfs } from "../../platform/linux/file.ts";
import { removeEmptyAsideFolder } from "../aside/aside-disk.ts";
import { removeRecordNow } from "../change-log/change-store.ts";
import { incompleteMarker } from "../change-log/incomplete-marker.ts";
import { type UsableRollbackState, writeRollbackState } from "../change-log/rollback-state.ts";
import { removeJournal } from "../resync-journal/journal-file.ts";
import { removeCheckpointXattr } from "../root-xattrs.ts";
import { checkCall } from "../tree/tree.ts";
import { type Copy, removeStores } from "../undo/rollback-store.ts";
import { TreeRestorer } from "./restore-tree.ts";
import { openRollbackLog, removeRollbackLog } from "./rollback-log.ts";

/**
 * Throws on failure, and keeps the log for a retry. `onStep` is called between changes, and may
 * throw to cancel.
 */
export function rollBack(copy: Copy, state: UsableRollbackState, onStep: () => void): void {
  const { stateDirectory, rootFds } = copy;
  if (state.kind !== "restored") restoreTrees(copy, state, onStep);
  writeRollbackState(stateDirectory, { ...state, kind: "restored" });
  onStep();
  // The log's folders hold hard links to restored files, which would inflate their link counts.
  removeStores(stateDirectory, rootFds);
  for (const rootFd of rootFds) {
    removeCheckpointXattr(rootFd);
    removeEmptyAsideFolder(rootFd);
    checkCall(syncfs(rootFd), "syncfs");
  }
  incompleteMarker(stateDirectory).clear();
  removeRollbackLog(copy);
}

function restoreTrees(copy: Copy, state: UsableRollbackState, onStep: () => void): void {
  const undoSet = openRollbackLog(copy, state.id);
  const restorers: TreeRestorer[] = [];
  try {
    for (const log of undoSet.logs) log.load();
    for (const log of undoSet.logs) restorers.push(new TreeRestorer(log, onStep));
    // Fail before the first change if a saved file or a folder of set-aside files is missing.
    for (const restorer of restorers) restorer.check(state.sets);
    // The journal and change record no longer describe the copy, so its next resync is a full one.
    removeJournal(copy.stateDirectory);
    removeRecordNow(copy.stateDirectory);
    writeRollbackState(copy.stateDirectory, { ...state, kind: "restoring" });
    for (const restorer of restorers) restorer.restore();
  } finally {
    for (const restorer of restorers) restorer.close();
    undoSet.release();
  }
}
