import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { jobApi } from "#model/contract/routes/job.ts";
import type { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { jobTitle } from "#model/jobs/job-text.ts";
import type { Api } from "../shared/api.ts";
import { stateText } from "../shared/follow-job.ts";
import { plain } from "../shared/terminal.ts";

/** Running or failed restores that sent the latest command to a module that is not Protected. */
export async function unfinishedRestores(
  api: Api,
  { clusterId, modules, operations }: ClusterSnapshot,
): Promise<ReceivedJob[]> {
  const newestFirst = operations
    .map(({ operation }) => operation)
    .sort((a, b) => b.createdAtMs - a.createdAtMs);
  const jobs: ReceivedJob[] = [];
  for (const { id, health } of modules) {
    const jobId = newestFirst.find(({ moduleId }) => moduleId === id)?.job?.id;
    if (!jobId?.startsWith("restore_") || health === "Protected") continue;
    const job = await api.call(jobApi.get, { c: clusterId, id: jobId }).catch(() => null);
    if (job !== null && job.state !== "done") jobs.push(job);
  }
  return jobs;
}

export const restoreLine = (job: ReceivedJob): string =>
  `${jobTitle(job)}: ${stateText(job.state)}. ${plain(job.tasks[0]?.text ?? "")} -> mirrorfarm job ${job.id}`;
