/**
 * Loaded at the first scrape. This file exists because only the agent's files and their static imports are
 * precompiled; a lazy import from model/ would load Node's type stripper, which takes 12 MB.
 */
import type { NodeReport } from "#model/contract/agent/report.ts";
import { expose } from "#model/metrics/exposition.ts";
import { nodeSamples } from "#model/metrics/node-samples.ts";

export const metricsText = (
  clusterId: string,
  nodeId: string,
  report: NodeReport,
): Promise<string> => expose(nodeSamples(clusterId, nodeId, report));
