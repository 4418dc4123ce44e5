/** One line about a cluster: its worst module determines its health. Pure. */
import type { ClusterSummary, Health } from "#model/contract/status/snapshot.ts";
import { HEALTH_RANK } from "#model/states/module-health.ts";
import type { Part } from "./build-view.ts";

export function summarize(clusterId: string, parts: readonly Part[]): ClusterSummary {
  const nodes = parts.filter((entry) => entry.part === "node");
  const modules = parts.filter((entry) => entry.part === "module");
  const counts: Partial<Record<Health, number>> = {};
  for (const { health } of modules) counts[health] = (counts[health] ?? 0) + 1;
  const [worst] = modules.toSorted((a, b) => HEALTH_RANK[a.health] - HEALTH_RANK[b.health]);
  return {
    id: clusterId,
    // Released clients expect this value. `clusterHealthLabel` names the empty cluster.
    health: worst?.health ?? "Unknown",
    why:
      worst === undefined ? "No module is installed." : `${worst.id}: ${worst.why}`.slice(0, 1000),
    nodes: nodes.length,
    nodesSilent: nodes.filter((node) => node.silent).length,
    modules: counts,
  };
}
