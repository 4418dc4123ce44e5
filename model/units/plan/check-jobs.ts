/** Names the scheduled jobs that only the standby has, and that could work on the application's data. */
import type { Survey } from "../../contract/protect/inspection.ts";
import { isInside } from "../../module/directory.ts";
import { type Finding, finding, listText, type NodePair } from "../../protect/findings.ts";

type Job = NonNullable<Survey["jobs"]>[number];
type Outcome = "common" | "held" | "paused" | "runsOnData" | "unguarded";

function outcomeOf(job: Job, primary: readonly Job[]): Outcome {
  const hasKey = primary.some(({ key }) => key === job.key);
  if (!job.namesApplication) {
    if (hasKey) return "common";
    return job.guard === "none" ? "unguarded" : "paused";
  }
  if (primary.some(({ digest }) => digest === job.digest)) return "common";
  if (job.guard === "prefix") return "held";
  return job.guard === "dropIn" && !hasKey ? "paused" : "runsOnData";
}

export function checkStandbyJobs(
  surveys: Readonly<Record<keyof NodePair, Pick<Survey, "jobs">>>,
  { primary, standby }: NodePair,
  excluded: readonly string[],
): Finding[] {
  const own = (surveys.standby.jobs ?? []).filter(
    ({ path }) => !excluded.some((one) => isInside(path, one)),
  );
  const [held, paused, running, unguarded] = (
    ["held", "paused", "runsOnData", "unguarded"] as const
  ).map((outcome) => {
    const jobs = own.filter((job) => outcomeOf(job, surveys.primary.jobs ?? []) === outcome);
    return listText([...new Set(jobs.map(({ path }) => path))]);
  });
  return [
    held !== "" &&
      finding(
        "standby-job-held",
        `only ${standby} has cron jobs in ${held} that use the application, so they will run on neither node`,
        { primary },
      ),
    paused !== "" &&
      finding(
        "standby-job-paused",
        `only ${standby} has the jobs in ${paused}, so they will pause while it is the primary`,
        { primary },
      ),
    running !== "" &&
      finding(
        "standby-job-runs",
        `only ${standby} has ${running}, which would run on the live data after a failover`,
        { standby },
      ),
    unguarded !== "" &&
      finding(
        "standby-job-unguarded",
        `only ${standby} has the jobs in ${unguarded}, which cannot be paused while it is the primary`,
        { standby },
      ),
  ].filter((one) => one !== false);
}
