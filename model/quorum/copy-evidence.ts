/** How far a node can trust its files. Being in the in-sync set says nothing about their state. */
import type { CopyStatus } from "./copy-status.ts";

/**
 * - `live`: the copy has served or replicated since the agent started, and passed every check since.
 * - `restarted`: it only passed the directory check, which a restored snapshot would pass too.
 */
export type CopyEvidence = "live" | "restarted" | "unchecked" | "edited" | "replaced";

export function copyEvidence(status: CopyStatus | null, wasLive: boolean): CopyEvidence {
  // The check has found nothing wrong with the directories that were replicated before.
  if (status === null || (status.kind === "added" && !status.areAllNew))
    return wasLive ? "live" : "restarted";
  if (status.kind === "checking") return "unchecked";
  return status.kind === "edited" ? "edited" : "replaced";
}

/** Why the files may not be the ones that the quorum state describes; null if they are. */
export function copyUncertainty(node: string, evidence: string | undefined): string | null {
  switch (evidence) {
    case "live":
      return null;
    case "restarted":
      return `${node} restarted and may have lost unflushed writes or been restored`;
    case "edited":
      return `the files on ${node} were changed while they were not replicated`;
    case "replaced":
      return `a replicated directory on ${node} is missing, new or replaced`;
    default:
      return `${node} has not confirmed that its files are unchanged`;
  }
}

/** Reported in place of the sync mode. In every mode, a machine's writes first go to its own cache. */
export const MACHINE_SYNC = "machine";

/** Why an in-sync secondary may lack writes that have returned; null if it has them all. */
export function syncModeUncertainty(node: string, sync: string | undefined): string | null {
  if (sync === undefined) return `${node} does not report its sync mode`;
  if (sync === MACHINE_SYNC) return `${node} may lack the machine's last second of writes`;
  return sync === "write"
    ? null
    : `with sync="${sync}", ${node} may lack writes since the last fsync`;
}
