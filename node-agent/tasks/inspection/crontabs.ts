/** Reads the node's crontabs, and finds an application's jobs in them. */
import { hash } from "node:crypto";
import { lstat, readdir } from "node:fs/promises";
import { basename } from "node:path";
import type { JobTerms } from "#model/contract/protect/standby.ts";
import { absolutePathsIn } from "#model/protect/named-paths.ts";
import {
  type CronJob,
  type Crontab,
  isApplicationJob,
  jobsOf,
  jobText,
} from "#model/standby/cron-jobs.ts";
import { readMounts } from "../../platform/proc/mounts.ts";
import { readRegularFile } from "../../platform/safe-path.ts";
import { foreignMountOn } from "./host-paths.ts";
import { findOwners } from "./package-database.ts";

export const SYSTEM_CRONTABS = "/etc/cron.d";
export const SCRIPT_FOLDERS = ["hourly", "daily", "weekly", "monthly"].map(
  (name) => `/etc/cron.${name}`,
);
/** Of Debian, and of Red Hat. */
const USER_FOLDERS = ["/var/spool/cron/crontabs", "/var/spool/cron"];
const CALLED_MAX = 8;
const TEXT_BYTES_MAX = 256 * 1024;
/** run-parts(8) skips backups, such as NAME.dpkg-old. */
const ACTIVE_NAME = /\/[\w-]+$/u;

const filesIn = async (folder: string): Promise<string[]> =>
  (await readdir(folder).catch(() => [])).sort().map((name) => `${folder}/${name}`);

/** Empty unless it is a small regular file in UTF-8, which can be written back unchanged. */
export async function readText(path: string): Promise<string> {
  const bytes = await readRegularFile(path, TEXT_BYTES_MAX).catch(() => Buffer.alloc(0));
  const text = bytes.toString();
  return bytes.includes(0) || !bytes.equals(Buffer.from(text)) ? "" : text;
}

export async function readCrontabs(): Promise<Crontab[]> {
  const crontabs: Crontab[] = [];
  const add = async (path: string, user: string | null, isScript: boolean): Promise<void> => {
    const stats = await lstat(path).catch(() => null);
    if (stats?.isFile() !== true || (isScript && (stats.mode & 0o100) === 0)) return;
    if (user !== null || ACTIVE_NAME.test(path))
      crontabs.push({ path, user, isScript, text: await readText(path) });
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
    const called = absolutePathsIn(job.command).filter(
      (path) => !/^\/(?:usr\/(?!local\/)|s?bin\/|lib\/)/u.test(path),
    );
    const scripts: string[] = [];
    for (const path of called.slice(0, CALLED_MAX))
      if ((await foreignMountOn(path, mounts)) === undefined) scripts.push(await readText(path));
    if (
      !isApplicationJob(
        job,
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
