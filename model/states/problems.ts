/** Selects the reported problems that apply to a module. */
import type { NodeProblem } from "../contract/problems.ts";
import type { NodeReport } from "../contract/report.ts";
import type { NodeId } from "../shared/ids.ts";

export type LocatedProblem = NodeProblem & { readonly nodeId: NodeId };

const IMPACT_ORDER = { service: 0, failover: 1, none: 2 } as const;

/** The module's own problems on a node, and the node's problems that concern the module. */
export function problemsIn(
  report: Pick<NodeReport, "modules" | "problems">,
  moduleId: string,
): NodeProblem[] {
  const own = report.modules.find((module) => module.moduleId === moduleId)?.problems ?? [];
  const ofNode = report.problems?.filter((problem) => (problem.moduleId ?? moduleId) === moduleId);
  return [...own, ...(ofNode ?? [])];
}

/** The problems of a module on all of its nodes, most severe first. */
export function problemsOf(
  nodes: readonly { nodeId: NodeId; problems?: readonly NodeProblem[] | undefined }[],
): LocatedProblem[] {
  return nodes
    .flatMap(({ nodeId, problems = [] }) => problems.map((problem) => ({ ...problem, nodeId })))
    .sort((a, b) => IMPACT_ORDER[a.impact] - IMPACT_ORDER[b.impact]);
}
