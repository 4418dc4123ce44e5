import { jobApi } from "#model/contract/routes/job.ts";
import { startMove } from "../../operations/jobs/kinds/move/start-move.ts";
import { type ApiDeps, findModule } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { actorOf, type Route, route } from "../http/route.ts";

export const moveRoutes = (deps: ApiDeps): readonly Route[] => [
  route(jobApi.move, {
    summary: "Moves a mirror from one of its nodes to another node, or continues that move.",
    change: {
      command: ({ params: { c, m }, body: { from, to, dryRun } }) =>
        dryRun ? null : line(c, "module", "move", m, "--from", from, "--to", to),
      readState: async (_request, job) => job && { job: job.id },
    },
    async handle({ params: { c, m }, body, caller, header, requestId, signal, resumeKey }) {
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      const { from, to, dryRun = false } = body;
      const jobRequest = {
        actor: actorOf(caller),
        key: header("idempotency-key") ?? requestId,
        dryRun,
      };
      return await startMove(deps, { ...found.value, from, to, signal, resumeKey }, jobRequest);
    },
  }),
];
