import { useEffect } from "react";
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { jobApi } from "#model/contract/routes/job.ts";
import { jobListApi, wholeJobs } from "#model/contract/routes/job-list.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { type Polled, usePolledRoute } from "../../shell/use-polled-route.ts";

const LIST_POLL_MS = 30_000;
const RUNNING_POLL_MS = 1_000;

/** The cluster's jobs of the comma-separated kinds, newest first; a running job is polled faster. */
export function useJobs(kind: string, subject?: string): Polled<readonly ReceivedJob[]> {
  const c = useCluster().clusterId;
  const query = { cluster: c, kind, subject };
  const { value, problem, reload } = usePolledRoute(jobListApi.list, { query }, LIST_POLL_MS);
  const jobs = value && wholeJobs(value.jobs);
  const running = jobs?.find(({ state }) => state === "running");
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
    value: jobs?.map((job) => (job.id === followed.value?.id ? followed.value : job)) ?? null,
    problem: problem ?? followed.problem,
    reload,
  };
}

export const useDrains = (): Polled<readonly ReceivedJob[]> => useJobs("drain,undrain");
