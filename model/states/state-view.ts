import type { ModuleOnNode } from "../contract/status/snapshot.ts";
import type { NodeStateView } from "./node-state.ts";
import { resyncPercent } from "./resync-text.ts";

/** The state of a module on one node, as health, the CLI and the console read it. */
export function stateViewOf(
  node: Pick<ModuleOnNode, "report" | "silent" | "superseded" | "problems">,
): NodeStateView {
  const { report, silent, superseded = false, problems = report?.problems ?? [] } = node;
  const resync = report?.replication?.resync ?? null;
  return {
    state: report?.state ?? "STOP",
    status: report?.readiness ?? "NotReady",
    isFenced: report?.quorum?.fenced ?? false,
    isHandingOver:
      report?.quorum?.fenced === true &&
      ["handingOver", "stopping"].includes(report.quorum.transition ?? ""),
    isReachable: report !== null && !silent,
    isSuperseded: superseded,
    hasFailed: problems.some(({ impact }) => impact === "service"),
    resyncPercent: resyncPercent(resync),
    isDraining: (report?.farm?.drain ?? null) !== null,
  };
}
