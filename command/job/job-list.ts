/** `job ls`, and the jobs that `status` shows. */
import type { Job } from "#model/contract/jobs/jobs.ts";
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { jobListApi, type ListedJob, wholeJobs } from "#model/contract/routes/job-list.ts";
import { jobTitle } from "#model/jobs/job-text.ts";
import type { Api } from "../shared/api.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { stateText } from "../shared/follow-job.ts";
import type { Session } from "../shared/session.ts";
import { plain, table, timeText } from "../shared/terminal.ts";

/** The selected cluster's jobs of one kind, newest first. */
export async function jobsOfKind(
  api: Api,
  kind: Job["kind"],
  subject?: string,
): Promise<ReceivedJob[]> {
  const query = { cluster: await api.cluster(), kind, subject };
  return wholeJobs((await api.call(jobListApi.list, { query })).jobs);
}

/** `cluster` is undefined if there are several clusters and none is selected. */
export async function readJobs(api: Api): Promise<{ jobs: ListedJob[]; cluster?: string }> {
  const cluster = await api.cluster().catch((error) => {
    if (error instanceof CliError && error.status === EXIT.usage) return undefined;
    throw error;
  });
  const { jobs } = await api.call(jobListApi.list, { query: { cluster } });
  return cluster === undefined ? { jobs } : { jobs, cluster };
}

export function printJobs(session: Session, jobs: readonly ListedJob[]): void {
  const rows = jobs.map((job) => [
    job.id,
    timeText(job.createdAtMs, session.isUtc),
    jobTitle(job),
    stateText(job.state),
    plain(job.text),
  ]);
  const text =
    rows.length === 0 ? "No jobs." : table(["ID", "STARTED", "JOB", "STATE", "DETAILS"], rows);
  session.terminal.out(session.json ? JSON.stringify({ jobs }) : text);
}

export async function listJobs(session: Session, kind?: string): Promise<void> {
  const { jobs, cluster } = await readJobs(session.api());
  if (cluster === undefined && kind === undefined)
    session.terminal.err("for the finished jobs of a single cluster, add --cluster NAME");
  printJobs(
    session,
    jobs.filter((job) => job.kind === (kind ?? job.kind)),
  );
}

/** The rollouts, patches and upgrades that will still change this cluster, or this module of it. */
export async function waitingJobs(
  api: Api,
  cluster: string,
  moduleId: string | undefined,
): Promise<ListedJob[]> {
  const { jobs } = await api.call(jobListApi.list, { query: { cluster, running: "true" } });
  return jobs.filter(
    ({ kind, subject, waiting }) =>
      waiting !== undefined && (kind !== "rollout" || subject === (moduleId ?? subject)),
  );
}

export const waitingLine = (job: ListedJob): string =>
  plain(`${jobTitle(job)} (${job.id}, by ${job.actor.replace(/^person:/, "")}): ${job.waiting}`);
