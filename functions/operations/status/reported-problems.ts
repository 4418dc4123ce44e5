/** Reads a module's problems for a decision that needs no whole status view. */
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { hasCode } from "#model/problems/problem.ts";
import { problemsIn } from "#model/states/problems.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { isReportStale } from "../../witness/reports.ts";

/** Omits unreachable nodes, as status does. */
export async function readProblems(
  cp: ControlPlane,
  clusterId: string,
  { id, nodes }: Pick<ModuleEntry, "id" | "nodes">,
): Promise<NodeProblem[]> {
  const records = await Promise.all(nodes.map((nodeId) => cp.reports.read(clusterId, nodeId)));
  return records.flatMap((record) =>
    record === null || isReportStale(record.value, cp.clock.nowMs())
      ? []
      : problemsIn(record.value.report, id),
  );
}

/** Null unless two histories await the operator's choice. `action` continues "cannot". */
export function divergenceRefusal(
  action: string,
  problems: readonly NodeProblem[],
): ApiFailure | null {
  const found = problems.find(hasCode("diverged"));
  if (found === undefined) return null;
  return failure("refused", `cannot ${action}: ${found.text}`, found.remedy);
}
