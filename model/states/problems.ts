import type { NodeReport } from "../contract/agent/report.ts";
import type { NodeProblem } from "../contract/status/problems.ts";
import type { ModuleOnNode } from "../contract/status/snapshot.ts";
import { hasCode, hasTrait, newProblem } from "../problems/problem.ts";
import type { NodeId } from "../shared/ids.ts";
import { isRunning } from "./lifecycle.ts";
import { areHeartbeatsBlocked } from "./safe-advice.ts";

export type LocatedProblem = NodeProblem & { readonly nodeId: NodeId };

const IMPACT_ORDER = { service: 0, failover: 1, none: 2 } as const;

/** The module's own problems on a node, and the node's problems that concern the module. */
export function problemsIn(
  report: Pick<NodeReport, "modules" | "problems" | "links">,
  moduleId: string,
): NodeProblem[] {
  const module = report.modules.find((one) => one.moduleId === moduleId);
  const usesPeer = module?.mode === "mirror";
  const concernsModule = ({ peer }: Pick<NodeProblem, "peer">): boolean =>
    peer === undefined || peer === (module?.peer ?? peer);
  const isRepeatedByModule = ({ code }: NodeProblem): boolean =>
    (module?.problems ?? []).some((own) => own.code === code);
  const concernsMode = (problem: NodeProblem): boolean =>
    (module === undefined && problem.impact !== "none") ||
    ((usesPeer || !hasTrait("mirrorOnly")(problem)) &&
      (module?.mode === "farm" || !hasTrait("farmOnly")(problem)));
  const links = report.links.filter(concernsModule);
  const ofNode = (report.problems ?? [])
    .filter(concernsModule)
    .filter((problem) => (problem.moduleId ?? moduleId) === moduleId)
    .filter((problem) => !isRepeatedByModule(problem))
    .filter(concernsMode);
  const isHeldUp = module?.state === "WAIT" && areHeartbeatsBlocked(links);
  const ofLinks = usesPeer && (isRunning(module.state) || isHeldUp) ? heartbeatProblems(links) : [];
  return [...(module?.problems ?? []), ...ofNode, ...ofLinks];
}

/** The choice between two histories that a reporting node awaits. */
export const divergenceIn = (nodes: readonly ModuleOnNode[]): NodeProblem | undefined =>
  nodes.flatMap(({ problems = [] }) => problems).find(hasCode("diverged"));

function heartbeatProblems(links: NodeReport["links"]): NodeProblem[] {
  const [first] = links;
  if (first === undefined || links.some(({ up }) => up)) return [];
  const text = `no heartbeats from ${first.peer}`;
  if (!areHeartbeatsBlocked(links)) return [newProblem("heartbeatsLost", text)];
  return [newProblem("heartbeatsLost: the peer is connected", `${text}, although it is running`)];
}

/** Drops problems that only follow from another fault, such as a peer that is down or stopped. */
export function withoutSymptoms(nodes: readonly ModuleOnNode[]): ModuleOnNode[] {
  const isPeerDown = nodes.some(({ silent }) => silent);
  const isPeerStopped = nodes.some(({ report }) => report?.state === "STOP");
  const isLinkDown = problemsOf(nodes).some(hasTrait("breaksPeerLink"));
  const isSymptom = (problem: NodeProblem): boolean =>
    (isPeerDown && hasTrait("symptomOfPeerDown")(problem)) ||
    (isPeerStopped && hasTrait("symptomOfPeerStop")(problem)) ||
    (isLinkDown && hasTrait("symptomOfLinkDown")(problem));
  // Both nodes report a divergence, each for its own local status.
  const divergence = divergenceIn(nodes);
  const isRepeated = (problem: NodeProblem): boolean =>
    hasCode("diverged")(problem) && problem !== divergence;
  return nodes.map((node) => ({
    ...node,
    problems: (node.problems ?? []).filter(
      (problem) => !isSymptom(problem) && !isRepeated(problem),
    ),
  }));
}

/** The problems of a module on all of its nodes, most severe first. */
export function problemsOf(
  nodes: readonly { nodeId: NodeId; problems?: readonly NodeProblem[] | undefined }[],
): LocatedProblem[] {
  return nodes
    .flatMap(({ nodeId, problems = [] }) => problems.map((problem) => ({ ...problem, nodeId })))
    .sort((a, b) => IMPACT_ORDER[a.impact] - IMPACT_ORDER[b.impact]);
}
