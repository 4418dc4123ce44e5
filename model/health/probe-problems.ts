/** Apart from probe-results.ts, so that the vote function's bundle omits the table of problems. */
import type { NodeProblem } from "../contract/status/problems.ts";
import type { ModuleOnNode } from "../contract/status/snapshot.ts";
import { newProblem } from "../problems/problem.ts";
import { type ProbeResult, probeResults } from "./probe-results.ts";

/** A failed probe is a problem of the node that should have answered. */
export function withProbeProblems(nodes: readonly ModuleOnNode[]): ModuleOnNode[] {
  const failed = probeResults(nodes).filter(
    ({ outcome, isBlocked }) => outcome === "failed" || isBlocked,
  );
  return nodes.map((node) => {
    const probe = failed.find(({ target }) => target === node.nodeId);
    if (probe === undefined) return node;
    return {
      ...node,
      problems: [...(node.problems ?? []), problemOf(probe, node.report?.probeFilter)],
    };
  });
}

function problemOf(
  { text, switchover, isBlocked }: ProbeResult,
  filter: string | undefined,
): NodeProblem {
  const firewall = filter === "machine" ? "the machine's firewall" : "the firewall of both nodes";
  const excuse =
    filter === undefined
      ? "but clients reach the service"
      : `because ${firewall} blocks the probe; it has refused no known client`;
  if (isBlocked) return newProblem("probeBlocked", `${text}, ${excuse}`);
  return newProblem(
    switchover?.state === "clientsArrive"
      ? "serviceUnreachable: clients arrive"
      : "serviceUnreachable",
    switchover === undefined ? text : `${text}; ${switchover.text}`,
  );
}
