import type { NodeProblem } from "#model/contract/status/problems.ts";
import { hasCode } from "#model/problems/problem.ts";

/** The choice between two histories needs no control plane, if it is made on the node that it names. */
export function withLocalChoice(problem: NodeProblem, localCli: string): NodeProblem {
  if (!hasCode("diverged")(problem) || problem.remedy === undefined) return problem;
  const remedy = problem.remedy.replace(
    /`mirrorfarm ([^`]* (\S+))`/g,
    (_, command: string, nodeId: string) => `\`${localCli} ${command}\` on ${nodeId}`,
  );
  return { ...problem, remedy };
}
