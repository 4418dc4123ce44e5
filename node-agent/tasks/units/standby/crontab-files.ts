/** Changes the node's crontabs, and notices when a user has. */
import { existsSync, globSync } from "node:fs";
import { rm, stat, writeFile } from "node:fs/promises";
import { describeError } from "#model/shared/describe-error.ts";
import { type Crontab, crontabAt } from "#model/units/standby/cron-jobs.ts";
import { LOCAL_UNITS } from "#model/units/standby/inventory.ts";
import { programOutput } from "../../../platform/exec-file.ts";
import { replaceFile } from "../../../platform/files/replace-file.ts";
import { feed } from "../../system/feed.ts";
import { findUsers } from "../../system/node-accounts.ts";
import { stampOfPaths } from "../../system/stamps.ts";
import { readCrontab, readCrontabs } from "../inspection/crontabs.ts";
import { readUserTimers } from "../inspection/scheduled-jobs.ts";

const CRONTABS = ["/etc/{,ana}crontab", "/etc/cron.*/*", "/var/spool/{at,cron,cron/*}/*"];

export const crontabStamp = (): string => stampOfPaths(globSync(CRONTABS));

export const timerStamp = async (): Promise<string> =>
  stampOfPaths(globSync(`${LOCAL_UNITS}/{*,*.d/*}`)) + JSON.stringify(await readUserTimers());

export type CrontabError = { readonly path: string; readonly text: string };

export const errorTexts = (errors: readonly CrontabError[]): string[] =>
  errors.map(({ text }) => text);

/** Rewrites each crontab, including those of `paths` that do not exist yet. Returns the errors. */
export async function changeCrontabs(
  textOf: (crontab: Crontab) => string | Promise<string>,
  paths: readonly string[] = [],
): Promise<CrontabError[]> {
  const crontabs = await readCrontabs();
  const added = [...new Set(paths)].filter((path) => crontabs.every((one) => one.path !== path));
  const errors: CrontabError[] = [];
  for (const crontab of [...crontabs, ...added.map((path) => crontabAt(path, ""))])
    try {
      await rewrite(crontab, await textOf(crontab));
    } catch (error) {
      const { path } = crontab;
      errors.push({ path, text: `${path} cannot be changed: ${describeError(error)}` });
    }
  return errors;
}

/** Removes a crontab that becomes empty. Rejects if it has been edited since it was read. */
async function rewrite(crontab: Crontab, changed: string): Promise<void> {
  const { path, user, text, isScript } = crontab;
  if (changed === text) return;
  const now = await readCrontab(crontab);
  if ((now ?? "") !== text || (now === null && existsSync(path)))
    throw new Error("it has changed meanwhile, or is no plain crontab");
  const bytes = Buffer.from(changed, "latin1");
  // userdel(8) leaves the crontab, which crontab(1) then refuses to change.
  if (user !== null && now !== null && (await findUsers([user])).length === 0)
    await (changed === "" ? rm(path) : writeFile(path, bytes, { flush: true }));
  else if (user !== null && changed === "") await programOutput("crontab", ["-u", user, "-r"]);
  else if (user !== null) await feed(["crontab", "-u", user, "-"], [bytes]);
  else if (changed === "") await rm(path);
  else {
    const mode = now === null ? (isScript ? 0o700 : 0o600) : (await stat(path)).mode & 0o777;
    try {
      replaceFile(path, bytes, { mode, ignoresUmask: true, flush: true });
    } finally {
      // Red Hat's cron would run the jobs of a file that could not be renamed.
      await rm(`${path}.new`, { force: true });
    }
  }
}
