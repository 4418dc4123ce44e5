/**
 * A restore in place ends with a forced promotion. The quorum protocol carries only that promotion's
 * reason, so the reason says what was restored, and ends with the job's id.
 */
import type { RestoreSpec } from "../contract/jobs/backups.ts";
import { utcText } from "../shared/utc-text.ts";

/** The witness shortens longer reasons. */
const PATH_LENGTH_MAX = 120;
const REASON = /^(Restored .+) \((restore_\w{1,40})\)$/s;

export const ROLLED_BACK = "Restored to its previous files by a rollback";

export function restoredText({ backupId, atMs, fromDirectory }: RestoreSpec): string {
  if (fromDirectory !== undefined) {
    const cut = fromDirectory.length > PATH_LENGTH_MAX ? "…" : "";
    return `Restored from the directory ${cut}${fromDirectory.slice(-PATH_LENGTH_MAX)}`;
  }
  if (backupId === undefined) return "Restored to its previous files by an undo";
  const archive = atMs === undefined ? "" : ` and the archive up to ${utcText(atMs)}`;
  return `Restored from backup ${backupId}${archive}`;
}

/** Null for the reason of any other command. The API refuses an operator's reason of this form. */
export function restoreOfReason(reason = ""): { text: string; jobId: string } | null {
  const [, text, jobId] = REASON.exec(reason) ?? [];
  return text === undefined || jobId === undefined ? null : { text, jobId };
}

/** A command's name in the texts of its operation and events. */
export const commandName = (command: {
  readonly kind: string;
  readonly reason?: string | undefined;
}): string => (restoreOfReason(command.reason) === null ? command.kind : "restore");
