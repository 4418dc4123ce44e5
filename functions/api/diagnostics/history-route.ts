import {
  HISTORY_RANGE_MS_DEFAULT,
  HistoryPoints,
} from "#model/contract/diagnostics/replication-history.ts";
import { failure } from "#model/contract/errors.ts";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import { err, ok } from "#model/shared/result.ts";
import { askNodes } from "../../operations/diagnostics/ask-nodes.ts";
import { type ApiDeps, findModule } from "../http/api-deps.ts";
import { type Route, route } from "../http/route.ts";

export const historyRoute = (deps: ApiDeps): Route =>
  route(diagnosticApi.replicationHistory, {
    role: "viewer",
    summary: "Fetches up to 7 days of throughput, latency and resync history from the nodes.",
    async handle({ params: { c, m }, query, signal }) {
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      const { mode, nodes } = found.value.module;
      if (mode !== "mirror") {
        return err(failure("badRequest", `${m} is a ${mode} module: only mirrors replicate`));
      }
      const rangeMs = Math.floor(query.rangeMs ?? HISTORY_RANGE_MS_DEFAULT);
      const { answers, missing } = await askNodes(deps.cp, {
        clusterId: c,
        nodeIds: nodes,
        question: () => ({ kind: "history", moduleId: m, rangeMs }),
        answer: HistoryPoints,
        signal,
      });
      const toMs = deps.cp.clock.nowMs();
      return ok({
        fromMs: toMs - rangeMs,
        toMs,
        nodes: answers.map(({ nodeId, offsetMs, value }) => ({
          nodeId,
          points: value.map((point) => ({ ...point, atMs: Math.max(0, point.atMs + offsetMs) })),
        })),
        missing,
      });
    },
  });
