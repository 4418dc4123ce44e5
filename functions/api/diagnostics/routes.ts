import { agentApi } from "#model/contract/routes/agent.ts";
import { ok } from "#model/shared/result.ts";
import { storeAnswer } from "../../operations/diagnostics/query-mailbox.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { asNode, type Route, route } from "../http/route.ts";
import { checkerRoute } from "./checker-route.ts";
import { historyRoute, usageHistoryRoute } from "./history-route.ts";
import { logRoute } from "./log-route.ts";
import { supportArchiveRoute } from "./support-archive-route.ts";

export const diagnosticRoutes = (deps: ApiDeps): readonly Route[] => [
  logRoute(deps),
  supportArchiveRoute(deps),
  checkerRoute(deps),
  historyRoute(deps),
  usageHistoryRoute(deps),
];

export const queryAnswerRoute = (deps: ApiDeps): Route =>
  route(agentApi.sendQueryAnswer, {
    summary: "Answers a query that the command poll delivered.",
    async handle({ body, caller }) {
      await storeAnswer(deps.cp, asNode(caller), body);
      return ok({});
    },
  });
