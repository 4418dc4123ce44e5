/** Names the scheduled jobs that only the standby has, and that would work on the application's data. */
import type { Survey } from "../contract/protect/inspection.ts";
import { isInside } from "../module/directory.ts";
import { blocker, type Finding, listText, type NodePair, warning } from "./findings.ts";

export function checkStandbyJobs(
  surveys: Readonly<Record<keyof NodePair, Pick<Survey, "jobs">>>,
  { primary, standby }: NodePair,
  excluded: readonly string[],
): Finding[] {
  const own = (surveys.standby.jobs ?? []).filter(
    ({ path, digest }) =>
      !surveys.primary.jobs?.some((other) => other.digest === digest) &&
      !excluded.some((one) => isInside(path, one)),
  );
  const pathsOf = (canBeHeld: boolean): string =>
    listText([
      ...new Set(own.filter((job) => job.canBeHeld === canBeHeld).map(({ path }) => path)),
    ]);
  const [held, running] = [pathsOf(true), pathsOf(false)];
  const allow = "with --exclude FILE, it can run on the live data";
  return [
    held !== "" &&
      warning(
        "standby-job-held",
        `only ${standby} has cron jobs in ${held} that use the application, so they will run on neither node`,
        `if a job is needed, add it on ${primary}; ${allow}`,
      ),
    running !== "" &&
      blocker(
        "standby-job-runs",
        `only ${standby} has ${running}, which would run on the live data after a failover`,
        `disable or remove it on ${standby}; ${allow}`,
      ),
  ].filter((finding) => finding !== false);
}
