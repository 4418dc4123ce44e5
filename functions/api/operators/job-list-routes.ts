import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { jobListApi, KIND_LISTS } from "#model/contract/routes/job-list.ts";
import type { ResponseOf } from "#model/contract/routes/request.ts";
import type { QueryOf } from "#model/contract/routes/route.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { listAllJobs } from "../../operations/jobs/list-jobs.ts";
import { newestFirst, pageOf } from "../../state/paging.ts";
import { type ApiDeps, findCluster } from "../http/api-deps.ts";
import { type Caller, mayCall, type Route, route } from "../http/route.ts";

export const jobListRoutes = (deps: ApiDeps): readonly Route[] => [
  route(jobListApi.list, {
    summary:
      "Lists the jobs of every kind, newest first. Finished jobs of one cluster need cluster.",
    handle: ({ caller, query }) => listPage(deps, caller, query),
  }),
  ...Object.entries(KIND_LISTS).map(([kind, declaration]) =>
    route(declaration, {
      summary: `Deprecated: use /v1/jobs with cluster and kind=${kind}.`,
      handle: ({ caller, params: { c }, query: { module, ...page } }) =>
        listPage(deps, caller, { cluster: c, kind, subject: module, ...page }),
    }),
  ),
];

async function listPage(
  deps: ApiDeps,
  caller: Caller,
  { cluster: clusterId, running, kind, subject, ...page }: QueryOf<typeof jobListApi.list>,
): Promise<Result<ResponseOf<typeof jobListApi.list>, ApiFailure>> {
  const mayView = (id: string): boolean => mayCall(caller, "viewer", id);
  if (clusterId !== undefined && !mayView(clusterId))
    return err(failure("forbidden", `permission denied: requires the role viewer in ${clusterId}`));
  const cluster = clusterId === undefined ? null : await findCluster(deps, clusterId);
  if (cluster?.ok === false) return cluster;
  const selection = { clusterId, isRunning: running === "true", kinds: kind?.split(","), subject };
  const all = await listAllJobs(deps.cp, { ...selection, mayView });
  const { items, next } = pageOf(all, page, (job) => newestFirst(job.createdAtMs, job.id));
  return ok({ jobs: items, next });
}
