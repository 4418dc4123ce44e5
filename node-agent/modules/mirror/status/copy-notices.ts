/**
 * Turns a data process's notices about its copy of the replicated files into events and status
 * problems. To *set aside* a file is to save it elsewhere before a resync overwrites it; the
 * problem `asideFull` means that there is no space for that. Severity E is an error, and C is
 * critical.
 */

import { type ModuleAndNode, newProblem } from "#model/problems/problem.ts";
import { assertNever } from "#model/shared/assert.ts";
import { utcText } from "#model/shared/utc-text.ts";
import type { ModuleEvent } from "../../../platform/reports/module-event.ts";
import type { ProblemList } from "../../../platform/reports/problem-list.ts";
import type { RollbackState } from "../../../storage/change-log/rollback-state.ts";
import type { EngineEvent } from "../../../storage/engine-port.ts";
import { NEW_COPY } from "../../../storage/undo-port.ts";
import type { MirrorModule } from "../quorum/mirror-module.ts";

export function reportCopyNotices(
  event: EngineEvent,
  { moduleId, nodeId }: ModuleAndNode,
  problems: ProblemList,
  emit: (event: ModuleEvent) => void,
): void {
  if (event.kind === "attached" || event.kind === "resyncAsked" || event.kind === "resyncProgress")
    problems.clear("asideFull");
  if (event.kind !== "copyNotice") return;
  const { notice } = event;
  const warn = (text: string): void => emit({ kind: "resyncProgressed", severity: "E", text });
  switch (notice.kind) {
    case "checkProgress": {
      const total = notice.expected > notice.checked ? ` of about ${notice.expected}` : "";
      const text = notice.isRollback
        ? `rolling back the unfinished resync: ${notice.checked} steps done`
        : `checking for changes made while not mounted: ${notice.checked}${total} files`;
      problems.set(newProblem("checkingCopy", text));
      return;
    }
    case "checkEnded":
      problems.clear("checkingCopy");
      // The directories were mounted anew, so nothing has the image open.
      problems.clear("imageUnreserved");
      if (notice.rolledBackToMs === undefined) return;
      warn(
        `rolled back to the last consistent state, from before the resync of ${utcText(notice.rolledBackToMs)}`,
      );
      return;
    case "changesFound":
      warn(`changed while not replicated: ${listOf(notice)}`);
      return;
    case "setAside":
      if (notice.mayHoldLostWrites === true) {
        const text = `resync set aside files that may hold acknowledged writes which the primary lacks (see "mirrorfarm replication aside ls ${moduleId}"): ${listOf(notice)}`;
        emit({ kind: "resyncProgressed", severity: "C", text });
        return;
      }
      warn(
        `resync set aside unreplicated data (see "mirrorfarm replication aside ls ${moduleId}"): ${listOf(notice)}`,
      );
      return;
    case "imageUnreserved": {
      const missingMib = Math.ceil(notice.missingBytes / 2 ** 20);
      const text = `cannot reserve ${missingMib} MiB for the machine's disk ${notice.path}, so writes in the machine may fail`;
      if (missingMib === 0) problems.clear("imageUnreserved");
      else problems.set(newProblem("imageUnreserved", text));
      return;
    }
    case "noRoom": {
      const text =
        notice.path === ""
          ? `no space for the resync: the data disk holds set-aside files in ${notice.folder}`
          : `resync stopped: no space on the data disk or in ${notice.folder} to set aside ${notice.path}`;
      problems.set(newProblem("asideFull", text, { moduleId, nodeId }));
      return;
    }
    default:
      assertNever(notice);
  }
}

/**
 * Reports a problem if an unfinished resync cannot be rolled back, because it has no rollback log
 * (undo logs back to the last consistent state). A new copy has no such state, and needs none.
 */
export function reportMissingRollbackLog(
  rollbackState: RollbackState | null,
  problems: ProblemList,
): void {
  if (rollbackState?.kind !== "none" || rollbackState.why === NEW_COPY) {
    problems.clear("noFallback");
    return;
  }
  const text = `no fallback exists for the unfinished resync: ${rollbackState.why}`;
  problems.set(newProblem("noFallback", text));
}

/**
 * Call after set-aside files were deleted. Retries at once a resync that stopped for lack of space.
 */
export function resumeAfterPurge(module: Pick<MirrorModule, "problems" | "control">): void {
  const isWaiting = module.problems.all.some(({ code }) => code === "asideFull");
  if (isWaiting && module.control.isStartWanted)
    module.control.command({ kind: "start", dataFrom: null });
}

function listOf({ count, paths }: { count: number; paths: readonly string[] }): string {
  return paths.join(", ") + (count > paths.length ? ` and ${count - paths.length} more` : "");
}
