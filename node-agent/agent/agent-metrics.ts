import type { NodeReport } from "#model/contract/agent/report.ts";

/** Scrapers are anonymous, so they share one report per interval. */
const CACHE_MS = 1_000;

export function agentMetrics(
  { clusterId, nodeId }: { readonly clusterId: string; readonly nodeId: string },
  report: () => Promise<NodeReport>,
): () => Promise<string> {
  let text = Promise.resolve("");
  let expiresAtMs = 0;
  const render = async (): Promise<string> => {
    try {
      const { metricsText } = await import("./metrics-text.ts");
      return await metricsText(clusterId, nodeId, await report());
    } finally {
      expiresAtMs = performance.now() + CACHE_MS;
    }
  };
  return () => {
    if (performance.now() >= expiresAtMs) {
      expiresAtMs = Number.POSITIVE_INFINITY;
      text = render();
    }
    return text;
  };
}
