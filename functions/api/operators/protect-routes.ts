import { protectApi } from "#model/contract/routes/job.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { cancelProtect, startProtect } from "../../operations/jobs/kinds/protect/start-protect.ts";
import { type ApiDeps, findCluster } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { actorOf, type Route, route } from "../http/route.ts";

export const protectRoutes = (deps: ApiDeps): readonly Route[] => [
  route(protectApi.start, {
    summary: "Carries out a protection plan, and rolls back unless the module becomes Protected.",
    change: {
      command({ params: { c }, body: { plan, dryRun } }) {
        const units = plan.units
          .filter((entry) => entry.isRequested)
          .map(({ unit }) => shellWord(unit));
        const { vip } = plan.values;
        const options = [...(vip ? ["--vip", shellWord(vip)] : []), "--name", plan.name];
        return dryRun ? null : line(c, "protect", ...units, ...options, "--node", plan.primary);
      },
      readState: async (_request, job) => job && { job: job.id },
    },
    async handle({ params: { c }, body, caller, header, requestId }) {
      const cluster = await findCluster(deps, c);
      if (!cluster.ok) return cluster;
      const call = { actor: actorOf(caller), key: header("idempotency-key") ?? requestId };
      return await startProtect(deps, cluster.value, body, call);
    },
  }),
  route(protectApi.cancel, {
    summary: "Rolls a running protect job back.",
    change: { command: ({ params: { c, id } }) => line(c, "protect", "--cancel", id) },
    handle: ({ params: { c, id }, caller }) => cancelProtect(deps, c, id, actorOf(caller)),
  }),
];
