/**
 * An application's cron jobs have one copy, which follows the primary. Each node has it in the same
 * crontabs: as its author wrote it while the node serves, and commented out at all other times.
 */
import * as z from "zod/mini";
import { areEqual } from "../../shared/equal.ts";
import {
  type CronJob,
  type Crontab,
  conditionOf,
  crontabAt,
  jobsOf,
  jobText,
  withoutPrefix,
} from "./cron-jobs.ts";

/** The application's lines of one crontab, or a whole script. Each character is one byte. */
export const SharedJobs = z.object({ path: z.string(), text: z.string() });
export type SharedJobs = z.infer<typeof SharedJobs>;

/** `base` is the last copy that both nodes have had. */
export const JobCopy = z.object({
  parts: z.array(SharedJobs),
  base: z.optional(z.array(SharedJobs)),
});
export type JobCopy = z.infer<typeof JobCopy>;

/** `isShared` has the indexes of the application's lines in `crontab`, where none is commented out. */
type Divided = { readonly crontab: Crontab; readonly isShared: ReadonlySet<number> };

const VARIABLE = /^\s*([A-Za-z_]\w*)\s*=/u;
const EMPTY_SCRIPT = "#!/bin/sh\n";

const commentOf = (moduleId: string): string => `#mirrorfarm-${moduleId}# `;
const linesOf = (text: string): string[] =>
  text === "" ? [] : text.replace(/\n$/u, "").split("\n");
const textOf = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join("");

const jobsOfPart = ({ path, text }: SharedJobs): CronJob[] => jobsOf(crontabAt(path, text));
export const jobTexts = (parts: readonly SharedJobs[]): Set<string> =>
  new Set(parts.flatMap(jobsOfPart).map(jobText));

/** The lines after the node's last own job go with the application's jobs among them. */
export function divide(
  given: Crontab,
  moduleId: string,
  isShared: (job: CronJob) => boolean,
): Divided {
  const comment = commentOf(moduleId);
  // A deploy does not recognize its job while that is commented out, and adds it again.
  const written = linesOf(
    given.isScript ? given.text.replace(EMPTY_SCRIPT + comment, comment) : given.text,
  );
  const again = new Set(jobsOf(given).map(({ line }) => comment + written[line]));
  const all = written.filter((line) => !again.has(line));
  const isCommented = (index: number): boolean => all[index]?.startsWith(comment) === true;
  const lines = all.map((line, index) => (isCommented(index) ? line.slice(comment.length) : line));
  const crontab = { ...given, text: textOf(lines) };
  const jobs = jobsOf(crontab);
  const shared = jobs
    .filter((job) => isCommented(job.line) || isShared(job))
    .map(({ line }) => line);
  const lastOwn = Math.max(
    jobs.findLast(({ line }) => !shared.includes(line))?.line ?? -1,
    lines.findLastIndex((line) => line.startsWith("#mirrorfarm-")),
  );
  const hasTail = shared.some((line) => line > lastOwn);
  const indexes = [...lines.keys()].filter(
    (at) => shared.includes(at) || (hasTail && at > lastOwn),
  );
  return { crontab, isShared: new Set(indexes) };
}

/** The application's lines, each job with the variables that are set before it. */
export function partOf({ crontab, isShared }: Divided): SharedJobs[] {
  const jobs = new Set(jobsOf(crontab).map(({ line }) => line));
  const [lines, pending]: [string[], Map<string, string>] = [[], new Map()];
  for (const [index, line] of linesOf(crontab.text).entries()) {
    const name = VARIABLE.exec(line)?.[1];
    if (name !== undefined) pending.delete(name);
    if (isShared.has(index) && jobs.has(index)) {
      lines.push(...pending.values());
      pending.clear();
    }
    if (isShared.has(index)) lines.push(line);
    else if (name !== undefined) pending.set(name, line);
  }
  return lines.length === 0 ? [] : [{ path: crontab.path, text: textOf(lines) }];
}

/** The crontab's text with `parts` as the application's lines. */
export function withParts(
  divided: Divided,
  parts: readonly SharedJobs[],
  moduleId: string,
  isLive: boolean,
): string {
  const { crontab, isShared } = divided;
  const wanted = parts.flatMap(({ path, text }) => (path === crontab.path ? text : [])).join("");
  const shown = (line: string): string => (isLive ? line : commentOf(moduleId) + line);
  const lines = linesOf(crontab.text);
  if (crontab.isScript && wanted !== "")
    return (isLive ? "" : EMPTY_SCRIPT) + textOf(linesOf(wanted).map(shown));
  if (wanted === (partOf(divided)[0]?.text ?? ""))
    return textOf(lines.map((line, index) => (isShared.has(index) ? shown(line) : line)));
  return textOf([
    ...lines.filter((_, index) => !isShared.has(index)),
    ...linesOf(wanted).map(shown),
  ]);
}

/** The node's own variables that reach a job of `parts`, except the mail settings. Cron cannot unset one. */
export function inheritedVariables(
  { crontab, isShared }: Divided,
  parts: readonly SharedJobs[],
): string[] {
  const part = parts.find(({ path }) => path === crontab.path);
  if (crontab.isScript || part === undefined) return [];
  const namesIn = (lines: readonly string[]): string[] =>
    lines.flatMap((line) => VARIABLE.exec(line)?.[1] ?? []);
  const set = namesIn(linesOf(part.text).slice(0, jobsOfPart(part)[0]?.line));
  // `partOf` includes the variables before each job.
  const isInPlace = part.text === partOf({ crontab, isShared })[0]?.text;
  const own = isInPlace ? [] : linesOf(crontab.text).filter((_, index) => !isShared.has(index));
  return namesIn(own).filter((name) => !name.startsWith("MAIL") && !set.includes(name));
}

export function withoutJobs(
  parts: readonly SharedJobs[],
  texts: ReadonlySet<string>,
): SharedJobs[] {
  return parts.flatMap(({ path, text }) => {
    const jobs = jobsOfPart({ path, text });
    const dropped = jobs.filter((job) => texts.has(jobText(job))).map(({ line }) => line);
    if (dropped.length === jobs.length) return [];
    return { path, text: textOf(linesOf(text).filter((_, index) => !dropped.includes(index))) };
  });
}

/**
 * The primary's copy wins, unless only the standby's has changed, just before it ceased to serve.
 * `unsent` are the jobs that would be lost because both have changed.
 */
export function nextCopy(
  own: JobCopy,
  peer: JobCopy,
  isPrimary: boolean,
): JobCopy & { unsent: SharedJobs[] } {
  const taken = { parts: peer.parts, base: peer.parts, unsent: [] };
  if (areEqual(own.parts, peer.parts)) return taken;
  const [primary, standby] = isPrimary ? [own, peer] : [peer, own];
  const isBehind =
    areEqual(primary.parts, primary.base ?? []) && areEqual(standby.base, primary.base);
  if (isPrimary) return isBehind ? taken : { ...own, unsent: [] };
  if (isBehind) return { ...own, unsent: [] };
  return {
    ...taken,
    unsent: withoutJobs(own.parts, jobTexts([...(own.base ?? []), ...peer.parts])),
  };
}

/** Release 0.5.0 has lines as in /etc/cron.d, with a condition before each command. */
export function fromConditional({ path, text }: SharedJobs, moduleId: string): SharedJobs {
  const condition = conditionOf(moduleId);
  const { user } = crontabAt(path, "");
  const lines = user === null ? text : text.replaceAll(` ${user} ${condition}`, ` ${condition}`);
  return { path, text: withoutPrefix(lines, condition) };
}
