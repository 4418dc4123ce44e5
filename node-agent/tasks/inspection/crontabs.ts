/** Reads the node's crontabs, and finds an application's jobs in them. */
import { hash } from "node:crypto";
import { existsSync } from "node:fs";
import { lstat, readdir, stat } from "node:fs/promises";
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
/** Debian's cron and run-parts(8) skip every name with a dot. Those of other systems skip only backups. */
const DEBIAN_NAME = /^[\w-]+$/u;
const BACKUP_NAME = /^[.#]|(?:~|,v?|\.(?:rpm(?:save|orig|new)|cfsaved|swp))$/u;

export const filesIn = async (folder: string): Promise<string[]> =>
  (await readdir(folder).catch(() => [])).sort().map((name) => `${folder}/${name}`);

/** Empty unless it is a small regular file in UTF-8, which can be written back unchanged. */
export async function readText(path: string): Promise<string> {
  const bytes = await readRegularFile(path, TEXT_BYTES_MAX).catch(() => Buffer.alloc(0));
  const text = bytes.toString();
  return bytes.includes(0) || !bytes.equals(Buffer.from(text)) ? "" : text;
}

/** A symlink has no entry, and a file that cannot be written back has no text. */
export async function readCrontabs(): Promise<Crontab[]> {
  const crontabs: Crontab[] = [];
  for (const { path, user, isScript } of await listCrontabs(false))
    crontabs.push({ path, user, isScript, text: await readText(path) });
  return crontabs;
}

/** The crontabs whose jobs `readCrontabs` leaves out, although cron runs them. */
export async function readUnchangeableCrontabs(): Promise<Crontab[]> {
  const crontabs: Crontab[] = [];
  for (const { isLink, ...found } of await listCrontabs(true)) {
    if (!isLink && (await readText(found.path)) !== "") continue;
    const bytes = await readRegularFile(found.path, TEXT_BYTES_MAX).catch(() => Buffer.alloc(0));
    if (!bytes.includes(0)) crontabs.push({ ...found, text: bytes.toString() });
  }
  return crontabs;
}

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
