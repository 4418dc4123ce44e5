/** The texts of the table of set-aside sets. */
import type { SetOnNode } from "#model/backup/undo-restore.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { isMachine } from "./machine-facts.ts";
import { servingNodeOf } from "./node-appearance.ts";

const PATHS_SHOWN_MAX = 3;

export function contentsText({ restoreJobId, paths, entries }: SetOnNode): string {
  if (restoreJobId !== undefined) return "The files from before a restore";
  const shown = paths.slice(0, PATHS_SHOWN_MAX);
  const more = entries - shown.length;
  return shown.join(", ") + (more > 0 ? ` and ${more} more` : "");
}

export const mayHoldLostWrites = ({ nodes }: ModuleView, set: SetOnNode): boolean =>
  nodes.some(
    ({ nodeId, report }) => nodeId === set.nodeId && report?.aside?.lostWritesSet === set.id,
  );

/** Names the sets that the table lacks. */
export const unlistedNotes = ({ id, nodes }: ModuleView): string[] =>
  nodes.flatMap(({ nodeId, silent, report }) => {
    if (silent || report?.aside == null) return `${nodeId} does not report its sets.`;
    const older = report.aside.count - report.aside.newest.length;
    if (older === 0) return [];
    return `Older sets on ${nodeId}: ${older}. To list them, run mirrorfarm --local replication aside ls ${id} there.`;
  });

/** Null if the set's files can return to their original paths. */
export function whyNotInPlace(module: ModuleView, { nodeId }: SetOnNode): string | null {
  if (isMachine(module)) return "The original paths are inside the machine.";
  return servingNodeOf(module)?.nodeId === nodeId
    ? null
    : `Only the primary can write there. Switch over to ${nodeId} first.`;
}
