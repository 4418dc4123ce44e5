/** Finds the node's scheduled jobs that name an application, and those that belong to no package. */
import { SURVEY_ITEMS_MAX, type Survey } from "#model/contract/protect/inspection.ts";
import type { JobTerms } from "#model/contract/protect/standby.ts";
import { isUnclaimed } from "#model/units/standby/cron-jobs.ts";
import { applicationJobs, jobDigest } from "./crontabs.ts";
import { findPackaged, jobKey, ownJobsOf, readJobSources } from "./scheduled-jobs.ts";

export async function surveyJobs(
  terms: JobTerms,
  ownUnits: readonly string[],
): Promise<NonNullable<Survey["jobs"]>> {
  const jobs: NonNullable<Survey["jobs"]> = [];
  const sources = await readJobSources(ownUnits);
  const packaged = await findPackaged(sources.map(({ path }) => path));
  for (const source of sources) {
    const { path, guard } = source;
    const named = await applicationJobs(source, terms, () => packaged.includes(path));
    for (const job of ownJobsOf(source)) {
      const namesApplication = named.some(({ line }) => line === job.line);
      const key = jobKey(source, job);
      if (namesApplication || (isUnclaimed(job) && !packaged.includes(path)))
        jobs.push({ path, digest: jobDigest(job), key, namesApplication, guard });
    }
  }
  return jobs
    .toSorted((a, b) => Number(b.namesApplication) - Number(a.namesApplication))
    .slice(0, SURVEY_ITEMS_MAX);
}
