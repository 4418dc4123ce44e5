import type { NodeReport } from "../contract/agent/report.ts";
import type { NodeProblem } from "../contract/status/problems.ts";
import type { ModuleOnNode } from "../contract/status/snapshot.ts";
import type { NodeId } from "../shared/ids.ts";
import { isRunning } from "./lifecycle.ts";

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
    code.startsWith("selfTest") && (module?.problems ?? []).some((own) => own.code === code);
  const links = report.links.filter(concernsModule);
  const ofNode = (report.problems ?? [])
    .filter(concernsModule)
    .filter((problem) => (problem.moduleId ?? moduleId) === moduleId)
    .filter((problem) => !isRepeatedByModule(problem))
    .filter(({ code }) => code !== "selfTestMount" || usesPeer)
    .filter(({ code }) => code !== "selfTestFarmRules" || module?.mode === "farm")
    .filter(({ code }) => usesPeer || module === undefined || !code.startsWith("peerLink"));
  const ofLinks = usesPeer && isRunning(module.state) ? heartbeatProblems(links) : [];
  return [...(module?.problems ?? []), ...ofNode, ...ofLinks];
}

function heartbeatProblems(links: NodeReport["links"]): NodeProblem[] {
  const [first] = links;
  if (first === undefined || links.some(({ up }) => up)) return [];
  return [{ code: "heartbeatsLost", impact: "failover", text: `no heartbeats from ${first.peer}` }];
}

/** Heartbeats need the keys of the TLS link, so these problems also stop heartbeats. */
export const breaksPeerLink = ({ code }: NodeProblem): boolean =>
  code.startsWith("peerLink") || code === "nodeAddressMissing" || code === "certificateExpired";

/** Drops problems that only follow from another fault, such as a peer that is down or stopped. */
export function withoutSymptoms(nodes: readonly ModuleOnNode[]): ModuleOnNode[] {
  const symptoms = new Set<string>();
  if (nodes.some(({ silent }) => silent)) {
    symptoms.add("peerLinkUnreachable").add("heartbeatsLost").add("resyncFailing");
  }
  if (nodes.some(({ report }) => report?.state === "STOP")) symptoms.add("resyncFailing");
  if (symptoms.has("resyncFailing")) symptoms.add("resyncStalled");
  if (problemsOf(nodes).some(breaksPeerLink)) symptoms.add("heartbeatsLost");
  return nodes.map((node) => ({
    ...node,
    problems: (node.problems ?? []).filter(({ code }) => !symptoms.has(code)),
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
