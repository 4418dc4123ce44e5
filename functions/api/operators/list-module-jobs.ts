import type { ApiFailure } from "#model/contract/errors.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import { ok, type Result } from "#model/shared/result.ts";
import { listJobs } from "../../operations/jobs/engine/job-store.ts";
import { clusterScope } from "../../operations/jobs/job-kinds.ts";
import { newestFirst, pageOf } from "../../state/paging.ts";
import { type ApiDeps, findCluster } from "../http/api-deps.ts";

type Query = Parameters<typeof pageOf>[1] & { readonly module?: string | undefined };

/** A page of the jobs of a kind whose subject is a module, newest first. */
export async function listModuleJobs(
  deps: ApiDeps,
  kind: "move" | "protect" | "grow",
  clusterId: string,
  { module, ...page }: Query,
): Promise<Result<{ jobs: Job[]; next: string | null | undefined }, ApiFailure>> {
  const cluster = await findCluster(deps, clusterId);
  if (!cluster.ok) return cluster;
  const all = await listJobs(deps.cp, clusterScope(clusterId, kind));
  const found = all.filter(({ subject }) => subject === (module ?? subject));
  const { items, next } = pageOf(found, page, (job) => newestFirst(job.createdAtMs, job.id));
  return ok({ jobs: items, next });
}
