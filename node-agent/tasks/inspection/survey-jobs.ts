/** Finds the node's cron jobs and local timers that use an application. */
import { readdir } from "node:fs/promises";
import { SURVEY_ITEMS_MAX, type Survey } from "#model/contract/protect/inspection.ts";
import type { JobTerms } from "#model/contract/protect/standby.ts";
import { type Crontab, takesCondition } from "#model/standby/cron-jobs.ts";
import {
  applicationJobs,
  isPackaged,
  jobDigest,
  readCrontabs,
  readText,
  readUnchangeableCrontabs,
} from "./crontabs.ts";

const LOCAL_UNITS = "/etc/systemd/system";

/** Each enabled timer, as a script that has the text of its service. */
async function readTimers(ownUnits: readonly string[]): Promise<Crontab[]> {
  const folders = (await readdir(LOCAL_UNITS).catch(() => [])).filter((name) =>
    name.endsWith(".wants"),
  );
  const enabled = await Promise.all(
    folders.map((name) => readdir(`${LOCAL_UNITS}/${name}`).catch(() => [])),
  );
  const fileOf = (unit: string): string => `${LOCAL_UNITS}/${unit.replace(/@.*\./u, "@.")}`;
  const timers: Crontab[] = [];
  for (const timer of new Set(enabled.flat())) {
    if (!timer.endsWith(".timer") || ownUnits.includes(timer)) continue;
    const path = fileOf(timer);
    const named = /^\s*Unit\s*=\s*(\S+)/mu.exec(await readText(path))?.[1];
    const service = await readText(fileOf(named ?? timer.replace(/timer$/u, "service")));
    const values = service.match(/(?<=^\s*(?:Exec|Working|Environment)\w*\s*=)(?:.*\\\n)*.*/gmu);
    const text = values?.map((value) => value.replace(/^[\s@:+!-]+/u, "")).join("\n") ?? "";
    timers.push({ path, text, user: null, isScript: true });
  }
  return timers;
}

export async function surveyJobs(
  terms: JobTerms,
  ownUnits: readonly string[],
): Promise<NonNullable<Survey["jobs"]>> {
  const jobs: NonNullable<Survey["jobs"]> = [];
  const others = [...(await readUnchangeableCrontabs()), ...(await readTimers(ownUnits))];
  for (const crontab of [...(await readCrontabs()), ...others]) {
    const canBeHeld = !others.includes(crontab) && takesCondition(crontab);
    for (const job of await applicationJobs(crontab, terms, isPackaged))
      jobs.push({ path: crontab.path, digest: jobDigest(job), canBeHeld });
  }
  return jobs.slice(0, SURVEY_ITEMS_MAX);
}
