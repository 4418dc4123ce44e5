/**
 * Reads cron jobs, and marks a standby's own. Those that name the application get a hold, and run
 * nowhere. The others pause while their node is the primary. job-copy.ts has the application's jobs.
 */
import type { JobTerms } from "../../contract/protect/standby.ts";
import { isInside } from "../../module/directory.ts";
import { absolutePathsIn, withoutComments, wordsIn } from "../plan/named-paths.ts";

/** `user`: the owner of a user's crontab. `isScript`: a file of /etc/cron.daily or the like. */
export type Crontab = {
  readonly path: string;
  readonly text: string;
  readonly user: string | null;
  readonly isScript: boolean;
};

/** `line` is the index in its crontab. A script is one job, with its text as the command. */
export type CronJob = {
  readonly line: number;
  readonly schedule: string;
  readonly user: string;
  readonly command: string;
};

/** A crontab with those of its jobs that belong to the application. */
export type FoundJobs = { readonly crontab: Crontab; readonly jobs: readonly CronJob[] };

const SCHEDULE = String.raw`\s*(@\w+|[\d*]\S*(?:\s+\S+){4})\s+`;
const USER_LINE = new RegExp(`^${SCHEDULE}()(\\S.*)$`, "u");
const SYSTEM_LINE = new RegExp(`^${SCHEDULE}(\\S+)\\s+(\\S.*)$`, "u");
const OTHER_SHELL = /^\s*SHELL\s*=(?!.*sh["']?\s*$)/mu;
const CRONTAB_PATH =
  /^\/etc\/(?:crontab|cron\.d\/[^/]+|(cron\.\w+ly\/[^/]+))$|^\/var\/spool\/cron\/(?:crontabs\/)?([^/]+)$/u;
const SHELL_SCRIPT = /^#!.*\b(?:ba|da)?sh\b.*\n/u;

/** Release 0.5.0 put it before each job. An operator can still give a job to the application with it. */
export const conditionOf = (moduleId: string): string =>
  `[ -e /run/mirrorfarm-${moduleId}.serving ] || exit 0;`;
const ANY_CONDITION = /\[ -e \/run\/mirrorfarm-\S+\.serving \] \|\| exit 0;/u;
export const holdOf = (moduleId: string): string => `: held by mirrorfarm-${moduleId}; exit 0;`;
const ANY_HOLD = /: held by mirrorfarm-\S+; exit 0;/u;
/** Exists from a takeover until the node is an in-sync secondary again. Any account can test it. */
export const primaryMarkerOf = (moduleId: string): string =>
  `/var/lib/mirrorfarm-${moduleId}.primary`;
export const pauseOf = (moduleId: string): string =>
  `[ ! -e ${primaryMarkerOf(moduleId)} ] || exit 0;`;
const ANY_PAUSE = /\[ ! -e \/var\/lib\/mirrorfarm-\S+\.primary \] \|\| exit 0;/u;
const ANY_PREFIX = new RegExp(
  `(?:${ANY_CONDITION.source}|${ANY_HOLD.source}|${ANY_PAUSE.source})[ \\n]`,
  "gu",
);

export const isCrontabPath = (path: string): boolean => CRONTAB_PATH.test(path);

export function crontabAt(path: string, text: string): Crontab {
  const [, script, user = null] = CRONTAB_PATH.exec(path) ?? [];
  return { path, text, user, isScript: script !== undefined };
}

export function jobsOf({ text, user, isScript }: Crontab): CronJob[] {
  // Such a script is commented out.
  if (isScript && text.startsWith("#!/bin/sh\n#mirrorfarm-")) return [];
  if (isScript) return [{ line: 0, schedule: "", user: "root", command: text }];
  return text.split("\n").flatMap((content, line) => {
    const [, schedule, named, command] =
      (user === null ? SYSTEM_LINE : USER_LINE).exec(content) ?? [];
    if (schedule === undefined || command === undefined) return [];
    return { line, schedule: schedule.replace(/\s+/gu, " "), user: user ?? named ?? "", command };
  });
}

/** `scripts` are the texts of the local scripts that the job calls. */
export function isApplicationJob(
  { user, command }: CronJob,
  scripts: readonly string[],
  terms: JobTerms,
): boolean {
  if (terms.users.includes(user)) return true;
  const text = [command, ...scripts.map(withoutComments)].join("\n");
  const names = [...wordsIn(text)].map((word) => word.replace(/^\/usr\/s?bin\//u, ""));
  return (
    absolutePathsIn(text).some((path) => terms.paths.some((own) => isInside(path, own))) ||
    terms.programs.some((program) => names.includes(program))
  );
}

export const isHeld = ({ command }: CronJob): boolean => ANY_HOLD.test(command);

export const isPeriodic = ({ schedule }: CronJob): boolean => schedule !== "@reboot";

export const isUnclaimed = (job: CronJob): boolean =>
  !ANY_CONDITION.test(job.command) && !isHeld(job);

/** The job as its author wrote it. */
export const jobText = ({ schedule, user, command }: CronJob): string =>
  `${schedule} ${user} ${command.replace(ANY_PREFIX, "")}`;

export const takesCondition = ({ isScript, text }: Crontab): boolean =>
  isScript ? SHELL_SCRIPT.test(text) : !OTHER_SHELL.test(text);

function withPrefixes(
  crontab: Crontab,
  jobs: readonly CronJob[],
  prefixOf: (job: CronJob) => string,
): string {
  if (!takesCondition(crontab)) return crontab.text;
  const lines = crontab.text.split("\n");
  for (const job of jobs) {
    const { line, command } = job;
    const content = lines[line] ?? "";
    lines[line] = crontab.isScript
      ? `${content}\n${prefixOf(job)}`
      : `${content.slice(0, -command.length)}${prefixOf(job)} ${command}`;
  }
  return lines.join("\n");
}

export const withHolds = (crontab: Crontab, jobs: readonly CronJob[], moduleId: string): string =>
  withPrefixes(crontab, jobs, () => holdOf(moduleId)).replaceAll(
    `${holdOf(moduleId)} ${conditionOf(moduleId)}`,
    holdOf(moduleId),
  );

/** Exactly the jobs that `isPaused` selects have the module's pause afterwards. */
export function withPauses(
  crontab: Crontab,
  moduleId: string,
  isPaused: (job: CronJob) => boolean,
): string {
  const pause = pauseOf(moduleId);
  // Two modules would otherwise reorder their pauses at every check.
  if (jobsOf(crontab).every((job) => job.command.includes(pause) === isPaused(job)))
    return crontab.text;
  const plain = { ...crontab, text: withoutPrefix(crontab.text, pause) };
  return withPrefixes(plain, jobsOf(plain).filter(isPaused), () => pause);
}

export const withoutPrefix = (text: string, prefix: string): string =>
  text.replaceAll(`${prefix} `, "").replaceAll(`${prefix}\n`, "");
