/**
 * The frequent agent routes: reports and commands. They are separate from the routes that need the
 * CA, to keep their bundle small and quick to start.
 */

import { COMMANDS_PER_POLL_MAX } from "#model/contract/agent/commands.ts";
import { agentApi } from "#model/contract/routes/agent.ts";
import { isSwitchoverDue } from "#model/health/probe-results.ts";
import { ok } from "#model/shared/result.ts";
import { continueWaitingStops } from "../../operations/commands/waiting-stops.ts";
import { announceWork } from "../../operations/diagnostics/announce-work.ts";
import { pendingQueries } from "../../operations/diagnostics/query-mailbox.ts";
import { jobInCluster } from "../../operations/jobs/engine/job-store.ts";
import { pendingCommands, saveResult } from "../../state/commands/operations.ts";
import { nodeTopic } from "../../state/signals.ts";
import { processReport } from "../../witness/reports.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { asNode, type Route, route } from "../http/route.ts";

const POLL_MS = 25_000;
type WorkDeps = Pick<ApiDeps, "cp" | "addressChecks">;

export const nodeWorkRoutes = (deps: WorkDeps): readonly Route[] => [
  reportRoute(deps),
  ...nodeCommandRoutes(deps),
];

const reportRoute = (deps: WorkDeps): Route =>
  route(agentApi.report, {
    summary: "Reports the node's current state and the events since its last report.",
    async handle({ body, caller }) {
      const { clusterId, nodeId } = asNode(caller);
      const taken = await processReport(deps.cp, clusterId, nodeId, body);
      if (!taken.ok) return taken;
      const { before, isRepeated } = taken.value;
      if (body.modules.some(({ state }) => state === "ALONE"))
        await continueWaitingStops(deps.cp, clusterId);
      const answer = await announceWork(deps.cp, asNode(caller), body, taken.value.answer);
      for (const module of body.modules) {
        const last = before?.report.modules.find(({ moduleId }) => moduleId === module.moduleId);
        // Treat a repeated report as changed: the Region that stored it first may be unable to act
        // on it.
        await deps.addressChecks.onReport(
          clusterId,
          nodeId,
          module,
          isRepeated ? null : (last ?? null),
        );
      }
      if (!body.modules.some(isSwitchoverDue)) return ok(answer);
      return ok({ ...answer, runningJob: (await jobInCluster(deps.cp, clusterId))?.kind });
    },
  });

const nodeCommandRoutes = (deps: WorkDeps): readonly Route[] => [
  route(agentApi.pollCommands, {
    summary: "Returns the node's commands. Long-polls until there is one not listed in `known`.",
    async handle({ query, caller, signal }) {
      const { clusterId, nodeId } = asNode(caller);
      const topic = nodeTopic(clusterId, nodeId);
      const known = new Set(query.known?.split(",") ?? []);
      const endsAtMs = deps.cp.clock.nowMs() + (query.waitMs ?? POLL_MS);
      for (;;) {
        const generation = deps.cp.signals.generation(topic);
        const pending = await pendingCommands(deps.cp, clusterId, nodeId);
        const fresh = pending.filter((command) => !known.has(command.id));
        const allQueries = await pendingQueries(deps.cp, asNode(caller));
        const queries = allQueries.filter(({ id }) => !known.has(id));
        const leftMs = endsAtMs - deps.cp.clock.nowMs();
        const isPollEnded = leftMs <= 0 || signal.aborted || !deps.cp.signals.canHoldPoll;
        const commands = fresh.slice(0, COMMANDS_PER_POLL_MAX);
        if (queries.length > 0) return ok({ commands, queries });
        if (commands.length > 0 || isPollEnded) return ok({ commands });
        await deps.cp.signals.wait(topic, generation, leftMs, signal);
      }
    },
  }),
  route(agentApi.sendResults, {
    summary: "Reports command results.",
    async handle({ body, caller }) {
      const { clusterId, nodeId } = asNode(caller);
      let taken = 0;
      for (const result of body.results) {
        if (await saveResult(deps.cp, clusterId, nodeId, result)) taken += 1;
      }
      return ok({ taken, ignored: body.results.length - taken });
    },
  }),
];
