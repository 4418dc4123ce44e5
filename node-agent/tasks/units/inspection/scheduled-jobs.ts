/** Lists every job that cron, anacron, at or a systemd timer starts on this node. */
import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { readlink } from "node:fs/promises";
import { basename } from "node:path";
import {
  type CronJob,
  type Crontab,
  jobsOf,
  jobText,
  takesCondition,
} from "#model/units/standby/cron-jobs.ts";
import { LOCAL_UNITS } from "#model/units/standby/inventory.ts";
import { type Mount, readMounts } from "../../../platform/proc/mounts.ts";
import { foreignMountOn } from "../../system/host-paths.ts";
import { findOwners } from "../../system/package-database.ts";
import { filesIn, readCrontabs, readText, readUnchangeableCrontabs } from "./crontabs.ts";

const AT_FOLDERS = ["/var/spool/cron/atjobs", "/var/spool/at"];
const USER_TARGETS = ["timers", "paths", "default"];
const USER_TIMERS_MAX = 100;
const TRIGGER = /\.(?:timer|path)$/u;
/** The files in these folders are jobs of their own. */
const RUN_PARTS = /\brun-parts\b.* \/etc\/cron\.(?:hour|dai|week|month|year)ly$/u;
const PREPARATION = /^(?:$|(?:cd|test|\[|command -v) )/u;
const MODULE_CLAIM = /\/mirrorfarm-[^./]+\.conf$/u;

/** A timer is a script with the text of its service. `guard` says how its jobs can be kept from running. */
export type JobSource = Crontab & {
  readonly guard: "prefix" | "dropIn" | "none";
  readonly unit?: string;
};

export const serviceOf = (unit: string): string => unit.replace(TRIGGER, ".service");

/** Equal for a command with another schedule, and for timers of one name. */
export const jobKey = ({ unit }: Pick<JobSource, "unit">, job: CronJob): string =>
  hash("sha256", unit ?? jobText({ ...job, schedule: "" })).slice(0, 16);

function onlyRunsFolders(command: string): boolean {
  const parts = command.split(/[;&|(){}]/u).map((part) => part.trim());
  const others = parts.filter((part) => !PREPARATION.test(part));
  return others.length > 0 && others.every((part) => RUN_PARTS.test(part));
}

export const ownJobsOf = (source: JobSource): CronJob[] =>
  jobsOf(source).filter(({ command }) => source.isScript || !onlyRunsFolders(command));

/** The two shared tables belong to packages, but administrators add their own jobs to them. */
export async function findPackaged(paths: readonly string[]): Promise<string[]> {
  const owners = await findOwners(paths.filter((path) => !/^\/etc\/(?:ana)?crontab$/u.test(path)));
  return paths.filter((path) => owners.has(path.replace(/^\/lib/u, "/usr/lib")));
}

/** `ownUnits` are the application's units, which nothing may keep from starting. */
export async function readJobSources(ownUnits: readonly string[]): Promise<JobSource[]> {
  const unguarded = [
    ...(await readUnchangeableCrontabs()),
    await readAnacrontab(),
    ...(await readAtJobs()),
  ];
  return [
    ...(await readCrontabs()).map(
      (crontab): JobSource => ({ ...crontab, guard: takesCondition(crontab) ? "prefix" : "none" }),
    ),
    ...unguarded.map((crontab): JobSource => ({ ...crontab, guard: "none" })),
    ...(await readTimers(ownUnits)),
    ...(await readUserTimers()),
  ];
}

async function readAnacrontab(): Promise<Crontab> {
  const path = "/etc/anacrontab";
  const text = (await readText(path)).replace(/^[ \t]*[@\d]\w*\s+\d+\s+\S+/gmu, "@daily root");
  return { path, text, user: null, isScript: false };
}

async function readAtJobs(): Promise<Crontab[]> {
  const jobs: Crontab[] = [];
  for (const folder of AT_FOLDERS)
    for (const path of await filesIn(folder))
      if (/^[a-zA-Z][0-9a-f]{13}$/u.test(basename(path)))
        jobs.push({ path, text: await readText(path), user: null, isScript: true });
  return jobs;
}

async function linksIn(folder: string, suffix: string): Promise<string[]> {
  const folders = (await filesIn(folder)).filter((path) => path.endsWith(suffix));
  return (await Promise.all(folders.map(filesIn))).flat();
}

const enabledTriggersIn = async (folder: string): Promise<string[]> =>
  (await linksIn(folder, ".wants")).filter((path) => TRIGGER.test(path));

/** `path` is the unit's file, and may lead to a fenced mount. */
async function readUnit(unit: string, path: string): Promise<string> {
  const dropIns = (await filesIn(`${LOCAL_UNITS}/${unit}.d`)).filter((one) =>
    one.endsWith(".conf"),
  );
  const [texts, mounts]: [string[], Mount[]] = [[], readMounts()];
  for (const file of [path, ...dropIns])
    if ((await foreignMountOn(file, mounts)) === undefined) texts.push(await readText(file));
  return texts.join("\n");
}

/** A condition on such a service would also stop the starts that its timer does not cause. */
async function isNeeded(service: string, ownUnits: readonly string[]): Promise<boolean> {
  const dropIns = await filesIn(`${LOCAL_UNITS}/${service}.d`);
  if (ownUnits.includes(service) || dropIns.some((path) => MODULE_CLAIM.test(path))) return true;
  for (const unit of ownUnits) {
    const text = await readUnit(unit, `${LOCAL_UNITS}/${unit}`);
    const needs = text.match(/(?<=^\s*(?:Wants|Requires|BindsTo)\s*=).*/gmu) ?? [];
    if (needs.join(" ").split(/\s+/u).includes(service)) return true;
  }
  const isLinked = async (suffix: string): Promise<boolean> =>
    (await linksIn(LOCAL_UNITS, suffix)).some((path) => basename(path) === service);
  if (await isLinked(".requires")) return true;
  if (!(await isLinked(".wants"))) return false;
  // A job that also runs at boot is still a job.
  const text = await readUnit(service, `${LOCAL_UNITS}/${service}`);
  return (
    !/^\s*Type\s*=\s*oneshot/mu.test(text) || /^\s*RemainAfterExit\s*=\s*(?:y|t|on|1)/mu.test(text)
  );
}

/** A local timer counts even if it is not enabled, because it may have been started by hand. */
async function readTimers(ownUnits: readonly string[]): Promise<JobSource[]> {
  const links = await enabledTriggersIn(LOCAL_UNITS);
  const local = (await filesIn(LOCAL_UNITS)).filter((path) => /[^@]\.(?:timer|path)$/u.test(path));
  const fileOf = (unit: string): string => `${LOCAL_UNITS}/${unit.replace(/@.*\./u, "@.")}`;
  const timers: JobSource[] = [];
  for (const unit of new Set([...links, ...local].map((path) => basename(path)))) {
    const link = links.find((path) => basename(path) === unit);
    const target = link && (await readlink(link).catch(() => ""));
    const path = target?.startsWith("/") && !existsSync(fileOf(unit)) ? target : fileOf(unit);
    if (unit.startsWith("mirrorfarm-")) continue;
    if (ownUnits.includes(unit) || (path === fileOf(unit) && !existsSync(path))) continue;
    const text = await readUnit(unit, path);
    const service = /^\s*Unit\s*=\s*(\S+)/mu.exec(text)?.[1] ?? serviceOf(unit);
    // A service of another name may have other purposes.
    const isOnlyJob = service === serviceOf(unit) && !(await isNeeded(service, ownUnits));
    if (link === undefined && (!isOnlyJob || (await readText(path)) === "")) continue;
    timers.push({
      path,
      unit,
      text: commandsOf(await readText(fileOf(service))),
      user: null,
      isScript: true,
      guard: isOnlyJob ? "dropIn" : "none",
    });
  }
  return timers;
}

const commandsOf = (service: string): string =>
  (service.match(/(?<=^\s*(?:Exec|Working|Environment)\w*\s*=)(?:.*\\\n)*.*/gmu) ?? [])
    .map((value) => value.replace(/^[\s@:+!-]+/u, ""))
    .join("\n");

/** Only the users that linger run timers without a login. */
export async function readUserTimers(): Promise<JobSource[]> {
  const lingering = (await filesIn("/var/lib/systemd/linger")).map((path) => basename(path));
  if (lingering.length === 0) return [];
  const timers: JobSource[] = [];
  for (const line of (await readText("/etc/passwd")).split("\n")) {
    const [user = "", , , , , home] = line.split(":");
    const folder = `${home}/.config/systemd/user`;
    if (!lingering.includes(user)) continue;
    const links: string[] = [];
    // Their owner can link them anywhere.
    for (const wants of USER_TARGETS.map((target) => `${folder}/${target}.target.wants`))
      if ((await foreignMountOn(wants, readMounts())) === undefined)
        links.push(...(await filesIn(wants)).filter((path) => TRIGGER.test(path)));
    for (const link of links.slice(0, USER_TIMERS_MAX)) {
      const path = `${folder}/${basename(link)}`;
      timers.push({ path, unit: path, text: "", user: null, isScript: true, guard: "none" });
    }
  }
  return timers;
}
