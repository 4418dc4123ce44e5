/**
 * An application's cron jobs run only where it serves. Each node puts a condition before the jobs in
 * its own crontabs, and keeps a copy of those that only its peer has. A standby's own jobs get a hold
 * if they name the application, and run nowhere. The others pause while their node is the primary.
 */
import * as z from "zod/mini";
import type { JobTerms } from "../contract/protect/standby.ts";
import { isInside } from "../module/directory.ts";
import { absolutePathsIn, withoutComments, wordsIn } from "../protect/named-paths.ts";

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

/** The application's part of one crontab: a script, or lines as /etc/cron.d has them. */
export const SharedJobs = z.object({ path: z.string(), text: z.string() });
export type SharedJobs = z.infer<typeof SharedJobs>;

const SCHEDULE = String.raw`\s*(@\w+|[\d*]\S*(?:\s+\S+){4})\s+`;
const USER_LINE = new RegExp(`^${SCHEDULE}()(\\S.*)$`, "u");
const SYSTEM_LINE = new RegExp(`^${SCHEDULE}(\\S+)\\s+(\\S.*)$`, "u");
const VARIABLE = /^\s*[A-Za-z_]\w*\s*=/u;
const SHELL_SCRIPT = /^#!.*\b(?:ba|da)?sh\b.*\n/u;

export const conditionOf = (moduleId: string): string =>
  `[ -e /run/mirrorfarm-${moduleId}.serving ] || exit 0;`;
/** A job with the conditions of two modules would run only where both serve. */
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

export function jobsOf({ text, user, isScript }: Crontab): CronJob[] {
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
  !isScript || SHELL_SCRIPT.test(text);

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

export const withConditions = (
  crontab: Crontab,
  jobs: readonly CronJob[],
  moduleId: string,
  isOfStandby: (job: CronJob) => boolean = () => false,
): string =>
  withPrefixes(
    crontab,
    // No module serves yet when the node boots.
    jobs.filter((job) => isUnclaimed(job) && (isPeriodic(job) || isOfStandby(job))),
    (job) => (isOfStandby(job) ? holdOf(moduleId) : conditionOf(moduleId)),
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

const withoutPrefix = (text: string, prefix: string): string =>
  text.replaceAll(`${prefix} `, "").replaceAll(`${prefix}\n`, "");

export const withoutConditions = (text: string, moduleId: string): string =>
  withoutPrefix(text, conditionOf(moduleId));

export const withoutHolds = (text: string, moduleId: string): string =>
  withoutPrefix(text, holdOf(moduleId));

export const jobsOfShared = ({ path, text }: SharedJobs): CronJob[] =>
  jobsOf({ path, text, user: null, isScript: SHELL_SCRIPT.test(text) });

/** A held job that the peer has too is the application's. It gets the condition, unless it runs at boot. */
export function withCommonJobs(
  crontab: Crontab,
  peer: readonly SharedJobs[],
  moduleId: string,
  isPeerBootJob: (job: CronJob) => boolean,
): string {
  const theirs = new Set(peer.flatMap(jobsOfShared).map(jobText));
  const lines = crontab.isScript ? [crontab.text] : crontab.text.split("\n");
  for (const { line } of jobsOf(crontab).filter((job) => theirs.has(jobText(job))))
    lines[line] = lines[line]?.replace(holdOf(moduleId), conditionOf(moduleId)) ?? "";
  for (const { line } of jobsOf(crontab).filter(isPeerBootJob))
    lines[line] = withoutHolds(lines[line] ?? "", moduleId);
  return lines.join("\n");
}

/** Null if no job of the crontab has the module's condition. */
export function sharedPart(crontab: Crontab, moduleId: string): SharedJobs | null {
  const { path, text, isScript } = crontab;
  const jobs = jobsOf(crontab).filter(({ command }) => command.includes(conditionOf(moduleId)));
  if (jobs.length === 0) return null;
  if (isScript) return { path, text };
  const lines = text.split("\n").flatMap((content, index) => {
    const job = jobs.find(({ line }) => line === index);
    if (job !== undefined) return `${job.schedule} ${job.user} ${job.command}\n`;
    return VARIABLE.test(content) ? `${content}\n` : [];
  });
  return { path, text: lines.join("") };
}

/** A script, or a line without the variables. */
export const itemsOf = ({ text }: SharedJobs): string[] =>
  SHELL_SCRIPT.test(text)
    ? [text]
    : text.split("\n").filter((line) => line !== "" && !VARIABLE.test(line));

/**
 * `before` are the jobs that both nodes have had in their own crontabs. One that only the peer still
 * has was changed or removed here, so it is not copied back. One that only this node has is stale.
 */
export function compareJobs(
  peer: readonly SharedJobs[],
  own: readonly SharedJobs[],
  before: readonly string[],
): { missing: SharedJobs[]; stalePaths: string[]; common: string[] } {
  const [theirs, ours] = [new Set(peer.flatMap(itemsOf)), new Set(own.flatMap(itemsOf))];
  const common = new Set([
    ...before.filter((item) => theirs.has(item) || ours.has(item)),
    ...[...ours].filter((item) => theirs.has(item)),
  ]);
  const isStale = (item: string): boolean => common.has(item) && !theirs.has(item);
  return {
    missing: peer.flatMap((jobs) => without(jobs, common)),
    stalePaths: own.filter((jobs) => itemsOf(jobs).some(isStale)).map(({ path }) => path),
    common: [...common],
  };
}

/** Each crontab stays apart, with its own variables. */
export function without(jobs: SharedJobs, known: ReadonlySet<string>): SharedJobs[] {
  if (itemsOf(jobs).every((item) => known.has(item))) return [];
  if (SHELL_SCRIPT.test(jobs.text)) return [jobs];
  const lines = jobs.text.split("\n").filter((line) => line !== "" && !known.has(line));
  return [{ path: jobs.path, text: `${lines.join("\n")}\n` }];
}
