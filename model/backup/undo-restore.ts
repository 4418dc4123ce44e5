/** A restore can be undone while its node has the set with the previous files. */
import type { AsideSet } from "../contract/status/aside.ts";
import type { FailoverSummary } from "../contract/status/failover.ts";
import type { ModuleView } from "../contract/status/snapshot.ts";
import { ROLLED_BACK } from "./restore-reason.ts";

export type SetOnNode = AsideSet & { readonly nodeId: string };

/** Those of the reporting nodes, newest first. */
export const asideSetsOf = ({ nodes }: Pick<ModuleView, "nodes">): SetOnNode[] =>
  nodes
    .flatMap(({ nodeId, silent, report }) =>
      (silent ? [] : (report?.aside?.newest ?? [])).map((set) => ({ ...set, nodeId })),
    )
    .sort((a, b) => b.atMs - a.atMs);

export const setOfJob = (module: Pick<ModuleView, "nodes">, jobId: string): SetOnNode | undefined =>
  asideSetsOf(module).find(({ restoreJobId }) => restoreJobId === jobId);

/** Undefined unless the change of primary was a restore that can be undone. */
export function setToUndo(
  module: Pick<ModuleView, "nodes">,
  failover: FailoverSummary | null,
): SetOnNode | undefined {
  const restore = failover?.restore;
  return restore && restore.text !== ROLLED_BACK ? setOfJob(module, restore.jobId) : undefined;
}

export const shortSetId = ({ id }: AsideSet): string => id.slice(0, 8);

export const undoArguments = (moduleId: string, set: AsideSet): string =>
  `backup restore ${moduleId} --undo ${shortSetId(set)}`;
