/** Reads the node's crontabs, and finds an application's jobs in them. */
import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { lstat, readdir, stat } from "node:fs/promises";
import { basename } from "node:path";
import type { JobTerms } from "#model/contract/protect/standby.ts";
import { absolutePathsIn } from "#model/units/plan/named-paths.ts";
import {
  type CronJob,
  type Crontab,
  isApplicationJob,
  jobsOf,
  jobText,
} from "#model/units/standby/cron-jobs.ts";
import { readMounts } from "../../../platform/proc/mounts.ts";
import { readRegularFile } from "../../../platform/safe-path.ts";
import { foreignMountOn } from "../../system/host-paths.ts";
import { findOwners } from "../../system/package-database.ts";

const SYSTEM_CRONTABS = "/etc/cron.d";
const SCRIPT_FOLDERS = ["hourly", "daily", "weekly", "monthly"].map((name) => `/etc/cron.${name}`);
/** Of Debian, and of Red Hat. */
const USER_FOLDERS = ["/var/spool/cron/crontabs", "/var/spool/cron"];
const CALLED_MAX = 8;
const TEXT_BYTES_MAX = 256 * 1024;
/** Debian's cron and run-parts(8) skip every name with a dot. Those of other systems skip only backups. */
const DEBIAN_NAME = /^[\w-]+$/u;
const BACKUP_NAME = /^[.#]|(?:~|,v?|\.(?:rpm(?:save|orig|new)|cfsaved|swp))$/u;

export const filesIn = async (folder: string): Promise<string[]> =>
  (await readdir(folder).catch(() => [])).sort().map((name) => `${folder}/${name}`);

/** Empty unless it is a small regular file in UTF-8. */
export async function readText(path: string): Promise<string> {
  const bytes = await readRegularFile(path, TEXT_BYTES_MAX).catch(() => Buffer.alloc(0));
  const text = bytes.toString();
  return bytes.includes(0) || !bytes.equals(Buffer.from(text)) ? "" : text;
}

/** Each character is one byte, so that any encoding survives. Null unless it is a small text file. */
export async function readCrontab({ path, user }: Omit<Crontab, "text">): Promise<string | null> {
  const bytes = await readRegularFile(path, TEXT_BYTES_MAX).catch(() => null);
  const text = bytes === null || bytes.includes(0) ? null : bytes.toString("latin1");
  // crontab(1) adds its header again.
  return user === null ? text : (text?.replace(/^# DO NOT EDIT.*\n(?:# \(.*\n){2}/u, "") ?? null);
}

async function readListed(areLinks: boolean): Promise<Crontab[]> {
  const crontabs: Crontab[] = [];
  for (const { isLink, ...found } of await listCrontabs(areLinks))
    if (isLink === areLinks) crontabs.push({ ...found, text: (await readCrontab(found)) ?? "" });
  return crontabs;
}

export const readCrontabs = (): Promise<Crontab[]> => readListed(false);

/** The symbolic links, whose jobs cron runs too. */
export const readUnchangeableCrontabs = (): Promise<Crontab[]> => readListed(true);

type Listed = Omit<Crontab, "text"> & { readonly isLink: boolean };

/** A link may lead to a fenced mount, on which a call blocks. */
async function listCrontabs(followsLinks: boolean): Promise<Listed[]> {
  const crontabs: Listed[] = [];
  const isDebian = existsSync("/etc/debian_version");
  const add = async (path: string, user: string | null, isScript: boolean): Promise<void> => {
    const name = basename(path);
    if (user === null && (isDebian ? !DEBIAN_NAME.test(name) : BACKUP_NAME.test(name))) return;
    const entry = await lstat(path).catch(() => null);
    const isLink = entry?.isSymbolicLink() === true;
    const follows =
      isLink && followsLinks && (await foreignMountOn(path, readMounts())) === undefined;
    const stats = follows ? await stat(path).catch(() => null) : entry;
    if (stats?.isFile() === true && (!isScript || (stats.mode & 0o100) !== 0))
      crontabs.push({ path, user, isScript, isLink });
  };
  for (const path of ["/etc/crontab", ...(await filesIn(SYSTEM_CRONTABS))])
    await add(path, null, false);
  for (const folder of SCRIPT_FOLDERS)
    for (const path of await filesIn(folder)) await add(path, null, true);
  for (const folder of USER_FOLDERS)
    for (const path of await filesIn(folder)) await add(path, basename(path), false);
  return crontabs;
}

export const jobDigest = (job: CronJob): string => hash("sha256", jobText(job)).slice(0, 16);

export const isPackaged = async (path: string): Promise<boolean> =>
  (await findOwners([path])).size > 0;

/** A package's own job counts only by its user: most of them tidy up the node, and test for the service. */
export async function applicationJobs(
  crontab: Crontab,
  terms: JobTerms,
  isPackaged: (path: string) => boolean | Promise<boolean>,
): Promise<CronJob[]> {
  const jobs: CronJob[] = [];
  const mounts = readMounts();
  for (const job of jobsOf(crontab)) {
    const command = Buffer.from(job.command, "latin1").toString();
    const called = absolutePathsIn(command).filter(
      (path) => !/^\/(?:usr\/(?!local\/)|s?bin\/|lib\/)/u.test(path),
    );
    const scripts: string[] = [];
    for (const path of called.slice(0, CALLED_MAX))
      if ((await foreignMountOn(path, mounts)) === undefined) scripts.push(await readText(path));
    if (
      !isApplicationJob(
        { ...job, command },
        scripts.filter((text) => text.startsWith("#!")),
        terms,
      )
    )
      continue;
    const isOwn = crontab.path === "/etc/crontab" || terms.users.includes(job.user);
    if (isOwn || !(await isPackaged(crontab.path))) jobs.push(job);
  }
  return jobs;
}
