import type { ModuleReport } from "../contract/agent/report.ts";
import type { NodeProblem } from "../contract/status/problems.ts";

export const WRITES_SET_ASIDE = "writesSetAside";

/**
 * Lasts until an operator has purged every set that may hold lost writes.
 * `localCli` is the start of a command on the node itself; the default is the control plane.
 */
export function lostWritesProblems(
  nodeId: string,
  report: ModuleReport | null,
  localCli?: string,
): NodeProblem[] {
  if (report?.aside?.mayHoldLostWrites !== true) return [];
  const { moduleId, aside } = report;
  const node = localCli === undefined ? ` --node ${nodeId}` : "";
  const command = (verb: string): string =>
    `${localCli ?? "mirrorfarm"} replication aside ${verb} ${moduleId}${node}`;
  // A purge without --set would also delete the sets that undo a restore.
  const set = aside.lostWritesSet?.slice(0, 8);
  const remedy =
    set === undefined
      ? `list the sets with \`${command("ls")}\`, restore the files that you need, then purge the sets`
      : `copy them out with \`${command("restore")} --set ${set} --to /root/${moduleId}-${set}\`, ` +
        `recover the data that you need, then run \`${command("purge")} --set ${set}\``;
  const text = `${nodeId} has set aside files that may hold acknowledged writes which the primary lacks`;
  return [{ code: WRITES_SET_ASIDE, impact: "none", text, remedy }];
}
