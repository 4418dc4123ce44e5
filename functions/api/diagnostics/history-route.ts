import type * as z from "zod/mini";
import {
  HISTORY_RANGE_MS_DEFAULT,
  HistoryPoints,
} from "#model/contract/diagnostics/replication-history.ts";
import { UsagePoints } from "#model/contract/diagnostics/usage-history.ts";
import { malformedRequest } from "#model/contract/errors.ts";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import type { History, Interval } from "#model/diagnostics/history-points.ts";
import { err, ok } from "#model/shared/result.ts";
import { askNodes } from "../../operations/diagnostics/ask-nodes.ts";
import { type ApiDeps, findModule } from "../http/api-deps.ts";
import { type Route, route } from "../http/route.ts";

export const historyRoute = (deps: ApiDeps): Route =>
  route(diagnosticApi.replicationHistory, {
    summary: "Fetches up to 7 days of throughput, latency and resync history from the nodes.",
    async handle({ params: { c, m }, query, signal }) {
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      const { mode, nodes } = found.value.module;
      if (mode !== "mirror") {
        return err(malformedRequest(`${m} is a ${mode} module: only mirrors replicate`));
      }
      const request = { kind: "history", clusterId: c, moduleId: m, nodeIds: nodes } as const;
      return ok(await fetchHistory(deps, { ...request, ...query, signal }, HistoryPoints));
    },
  });

export const usageHistoryRoute = (deps: ApiDeps): Route =>
  route(diagnosticApi.usageHistory, {
    summary: "Fetches up to 7 days of CPU, memory and disk history from the module's nodes.",
    async handle({ params: { c, m }, query, signal }) {
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      const { nodes } = found.value.module;
      const request = { kind: "usage", clusterId: c, moduleId: m, nodeIds: nodes } as const;
      return ok(await fetchHistory(deps, { ...request, ...query, signal }, UsagePoints));
    },
  });

interface HistoryRequest {
  readonly kind: "history" | "usage";
  readonly clusterId: string;
  readonly moduleId: string;
  readonly nodeIds: readonly string[];
  readonly rangeMs?: number | undefined;
  readonly signal: AbortSignal;
}

/** The nodes' points, moved to the control plane's clock. */
async function fetchHistory<Point extends Interval>(
  { cp }: ApiDeps,
  { kind, moduleId, rangeMs: requestedMs, ...target }: HistoryRequest,
  answer: z.ZodMiniType<Point[]>,
): Promise<History<Point>> {
  const rangeMs = Math.floor(requestedMs ?? HISTORY_RANGE_MS_DEFAULT);
  const { answers, missing } = await askNodes(cp, {
    ...target,
    question: () => ({ kind, moduleId, rangeMs }),
    answer,
  });
  const toMs = cp.clock.nowMs();
  return {
    fromMs: toMs - rangeMs,
    toMs,
    nodes: answers.map(({ nodeId, offsetMs, value }) => ({
      nodeId,
      points: value.map((point) => ({ ...point, atMs: Math.max(0, point.atMs + offsetMs) })),
    })),
    missing,
  };
}
