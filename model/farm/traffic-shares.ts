import type { FarmFacts } from "../contract/agent/report.ts";
import type { NodeId } from "../shared/ids.ts";

type ReportedNode = {
  readonly nodeId: NodeId;
  readonly silent: boolean;
  readonly report: { readonly farm?: FarmFacts | undefined } | null;
};

/**
 * Each node's share of new clients (0 to 1) by the reported weights; null for a node that is not
 * reporting. A balancer that ignores weights splits evenly among nodes with a nonzero weight.
 */
export function trafficShares(nodes: readonly ReportedNode[]): ReadonlyMap<NodeId, number | null> {
  const weights = nodes.map(({ nodeId, silent, report }) => {
    return [nodeId, silent ? null : (report?.farm?.weight ?? null)] as const;
  });
  const total = weights.reduce((sum, [, weight]) => sum + (weight ?? 0), 0);
  return new Map(
    weights.map(([nodeId, weight]) => [nodeId, weight === null ? null : weight / (total || 1)]),
  );
}
