import { updateApi } from "#model/contract/routes/job.ts";
import { startJob } from "../../operations/jobs/engine/start-job.ts";
import { recordProgress, updatePlan } from "../../operations/jobs/kinds/update/update.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { actorOf, type Route, route } from "../http/route.ts";
import { projectRoutes } from "./project-routes.ts";

export const updateRoutes = (deps: ApiDeps): readonly Route[] => [
  route(updateApi.start, {
    summary: "Takes nodes out of service in turn, so that the caller can change their VMs.",
    change: {
      command: ({ params: { c }, body }) =>
        body.dryRun ? null : line(null, "cluster", "update", c),
      readState: async (_request, job) => job && { job: job.id },
    },
    handle: ({ params: { c }, body, caller, header, requestId }) =>
      startJob(
        deps,
        {
          kind: "update",
          clusterId: c,
          subject: c,
          actor: actorOf(caller),
          key: header("idempotency-key") ?? requestId,
          dryRun: body.dryRun ?? false,
        },
        () => updatePlan(deps, c, body),
      ),
  }),
  route(updateApi.progress, {
    summary: "Reports that the caller of an update is still running, or has changed a VM.",
    change: null,
    handle: ({ params: { c, id }, body }) => recordProgress(deps, c, id, body),
  }),
  ...projectRoutes(deps),
];
