/** A denied vote is a normal response, not an HTTP error. */

import { failure } from "#model/contract/errors.ts";
import { voteApi } from "#model/contract/routes/vote.ts";
import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import { err, ok } from "#model/shared/result.ts";
import { type ApiDeps, findModule } from "../http/api-deps.ts";
import { asNode, type Route, route } from "../http/route.ts";

/** Separate from the other routes, because the vote bundle must stay small and fast. */
export const voteRoutes = (deps: Pick<ApiDeps, "cp" | "arbiter">): readonly Route[] => [
  route(voteApi.request, {
    summary: "Reads or changes the witness's record of a module.",
    async handle({ params, body, caller }) {
      const { clusterId, nodeId } = asNode(caller);
      const found = await findModule(deps, clusterId, params.m);
      if (!found.ok) return found;
      const { cluster, module } = found.value;
      if (!module.nodes.includes(nodeId) || module.move?.from === nodeId) {
        return err(failure("forbidden", `${nodeId} is not a node of module ${module.id}`));
      }
      const nodes = [...module.nodes].sort();
      const timers = TIMER_PROFILES[cluster.settings.timers];
      const context = { clusterId, moduleId: module.id, nodeId, nodes, timers };
      const answer = await deps.arbiter.vote(context, body);
      if (!answer.ok || answer.value.kind !== "record") return answer;
      const { record } = answer.value;
      // Only a healthy mirror's nodes are told to read the record less often.
      const isHealthy = record?.inSync.length === nodes.length && !record.isRecovering;
      const { idleReadMs } = deps.cp.load?.pace ?? deps.cp;
      return isHealthy ? ok({ ...answer.value, idleReadMs }) : answer;
    },
  }),
];
