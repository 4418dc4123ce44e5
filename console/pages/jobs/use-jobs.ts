import { useEffect } from "react";
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import type { backupApi } from "#model/contract/routes/backup.ts";
import { jobApi, type protectApi } from "#model/contract/routes/job.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { type Polled, usePolledRoute } from "../../shell/use-polled-route.ts";

const LIST_POLL_MS = 30_000;
const RUNNING_POLL_MS = 1_000;

type ListRoute =
  | typeof jobApi.list
  | typeof jobApi.listMoves
  | typeof jobApi.listGrowths
  | typeof backupApi.listJobs
  | typeof protectApi.list;

/** The jobs of the cluster or of one module, newest first; a running job is polled faster. */
export function useJobs(
  module?: string,
  route: ListRoute = jobApi.list,
): Polled<readonly ReceivedJob[]> {
  const c = useCluster().clusterId;
  const { value, problem, reload } = usePolledRoute(route, { c, query: { module } }, LIST_POLL_MS);
  const running = value?.jobs.find(({ state }) => state === "running");
  const followed = usePolledRoute(
    jobApi.get,
    running ? { c, id: running.id } : null,
    RUNNING_POLL_MS,
  );
  const hasEnded = followed.value !== null && followed.value.state !== "running";
  // biome-ignore lint/correctness/useExhaustiveDependencies: once, when the job ends
  useEffect(() => {
    if (hasEnded) reload();
  }, [hasEnded]);
  return {
    value: value?.jobs.map((job) => (job.id === followed.value?.id ? followed.value : job)) ?? null,
    problem: problem ?? followed.problem,
    reload,
  };
}
