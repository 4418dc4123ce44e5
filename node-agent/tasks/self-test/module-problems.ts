/** Applies the node's self-test to each module, according to the mechanisms that it uses. */
import type { NodeProblem } from "#model/contract/status/problems.ts";
import type { ModuleNeeds } from "../../modules/lifecycle/hosted-module.ts";
import { problemCode, STEPS, type Step } from "../../modules/self-test/results.ts";

/** A failed step rules out Protected, but never prevents a start or a failover: it ran on scratch objects. */
export function selfTestProblems(
  nodeProblems: readonly NodeProblem[],
  needs: ModuleNeeds,
): NodeProblem[] {
  const isNeeded: Record<Step, boolean> = {
    Unit: needs.isMirror && needs.hasUnits,
    Address: needs.hasAddress,
    PortRules: needs.hasPorts,
    FarmRules: needs.sharesAddress,
    Mount: needs.isMirror,
  };
  const codes: string[] = STEPS.filter((step) => isNeeded[step]).map(problemCode);
  return nodeProblems
    .filter(({ code }) => codes.includes(code))
    .map((problem) => ({ ...problem, impact: "failover" }));
}
