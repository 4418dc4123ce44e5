/** Runs one attempt of a resync's target, with a rollback log if the copy can have one. */

import { ERRNO } from "../../platform/linux/errno.ts";
import { RESERVING } from "../image/reserve-copy.ts";
import type { ResyncTargetOptions } from "../resync/resync.ts";
import { ensureRollbackLog, markerWithRollbackLog } from "../rollback/rollback-log.ts";
import { NO_ROOM } from "../undo/undo-set.ts";
import { UndoWriter } from "../undo/undo-writer.ts";
import type { ResyncFailure } from "./resync-link.ts";
import type { TargetCopy, TargetLink } from "./target-options.ts";

export type LoggedTarget = Pick<ResyncTargetOptions, "trees" | "marker">;

export function withRollbackLog(
  { stateDirectory, trees }: TargetCopy,
  link: TargetLink,
  run: (target: LoggedTarget) => ResyncFailure | null,
): ResyncFailure | null {
  const copy = { stateDirectory, rootFds: trees.map(({ rootFd }) => rootFd) };
  const set = ensureRollbackLog(copy);
  const marker = markerWithRollbackLog(copy, set);
  if (set === null) return run({ trees, marker });
  try {
    // The data thread applies the backfill and the live stream.
    link.call({ kind: "keepFallback", undo: set.shared });
    // No time limit: if the source stops waiting, the next attempt cancels this one and continues.
    const writers = set.logs.map((log) => new UndoWriter(set, log, () => link.isCancelled));
    const failure = run({
      trees: trees.map((tree, index) => ({ ...tree, undo: writers[index] })),
      marker,
    });
    const isFull = failure?.errno === ERRNO.ENOSPC || failure?.errno === ERRNO.EDQUOT;
    // A reservation has given up the log itself, if that could make enough room.
    if (isFull && failure.operation !== RESERVING) set.fail(NO_ROOM);
    return failure;
  } finally {
    set.release();
  }
}
