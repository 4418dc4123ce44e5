/**
 * With `JobTerms`, prints the node's crontabs, each with the jobs that match: any user decides how
 * much there is to read. With a state directory and a module, stops that module's jobs (job-guard.ts).
 */

import { JobTerms } from "#model/contract/protect/standby.ts";
import type { FoundJobs } from "#model/units/standby/cron-jobs.ts";
import { applicationJobs, isPackaged, readCrontabs } from "../inspection/crontabs.ts";
import { ModuleJobs } from "./module-jobs.ts";
import { StandbyRecords } from "./standby-record.ts";

const [argument = "", moduleId] = process.argv.slice(2);
if (moduleId === undefined) {
  const terms = JobTerms.parse(JSON.parse(argument));
  const found: FoundJobs[] = [];
  for (const crontab of await readCrontabs())
    found.push({ crontab, jobs: await applicationJobs(crontab, terms, isPackaged) });
  console.log(JSON.stringify(found));
} else {
  const errors = await new ModuleJobs(moduleId, new StandbyRecords(argument)).switchLines(false);
  for (const { text } of errors) console.error(text);
  process.exitCode = errors.length > 0 ? 1 : 0;
}
