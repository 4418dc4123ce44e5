import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { FarmNode } from "./address-driver.ts";

/** `report` is null if the node has not reported recently or does not have the module yet. */
export type ReportedNode = Omit<FarmNode, "weight"> & {
  readonly report: Pick<ModuleReport, "state" | "readiness" | "farm"> | null;
};

/**
 * Computes each node's share of new clients. Only a node's own report sets its weight to zero,
 * because the control plane may be cut off while all nodes serve. If no node serves, the targets
 * stay unchanged: removing them all gains nothing and slows recovery.
 */
export function farmNodes(reported: readonly ReportedNode[]): readonly FarmNode[] {
  const nodes = reported.map(({ report, ...node }) => ({ ...node, weight: weightOf(report) }));
  const isAnyServing = nodes.some(({ weight }) => weight !== null && weight > 0);
  return isAnyServing ? nodes : nodes.map((node) => ({ ...node, weight: null }));
}

function weightOf(report: ReportedNode["report"]): number | null {
  if (report === null) return null;
  if (report.state !== "UP") return 0;
  // An in-place restart ends before a balancer would react, so leave the node unchanged.
  return report.readiness === "Ready" ? (report.farm?.weight ?? null) : null;
}
