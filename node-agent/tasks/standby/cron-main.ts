/**
 * Prints the node's crontabs, each with the jobs that match the `JobTerms` in the argument. This is a
 * process of its own, because any user decides how much there is to read.
 */

import { JobTerms } from "#model/contract/protect/standby.ts";
import type { FoundJobs } from "#model/standby/cron-jobs.ts";
import { applicationJobs, isPackaged, readCrontabs } from "../inspection/crontabs.ts";

const terms = JobTerms.parse(JSON.parse(process.argv[2] ?? ""));
const found: FoundJobs[] = [];
for (const crontab of await readCrontabs())
  found.push({ crontab, jobs: await applicationJobs(crontab, terms, isPackaged) });
console.log(JSON.stringify(found));
