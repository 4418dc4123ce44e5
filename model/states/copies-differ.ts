/** Detects an unrepaired difference between a module's two copies. */

import type { ModuleReport } from "../contract/agent/report.ts";
import type { LastComparison } from "../contract/status/comparison.ts";

type OnNode = { readonly nodeId: string; readonly report: ModuleReport | null };

/** Uses the primary's report. Null if no difference is known. */
export function copiesDiffer(nodes: readonly OnNode[]): LastComparison | null {
  const primaries = nodes.filter(({ nodeId, report }) => report?.quorum?.primary === nodeId);
  for (const { report } of primaries) {
    const last = report?.replication?.comparison?.last ?? null;
    if (last?.outcome === "different" && !last.isMended) return last;
  }
  return null;
}
