import { isSupportedRelease, unsupportedText } from "../contract/agent/capabilities.ts";
import type { NodeReport } from "../contract/agent/report.ts";
import { newProblem, type Problem } from "../problems/problem.ts";

/** Empty unless the node's agent is too old for this control plane. */
export const releaseProblems = (
  nodeId: string,
  { agentVersion }: Pick<NodeReport, "agentVersion">,
): Problem[] =>
  isSupportedRelease(agentVersion)
    ? []
    : [newProblem("releaseUnsupported", unsupportedText(nodeId, agentVersion), { nodeId })];
