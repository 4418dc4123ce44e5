/** The node's own crontabs, and its copies of the peer's. */
import { stat } from "node:fs/promises";
import type { Crontab } from "#model/standby/cron-jobs.ts";
import { replaceFile } from "../../platform/files/replace-file.ts";
import { readCrontabs, readText } from "../inspection/crontabs.ts";
import { feed } from "./install-accounts.ts";

const COPY = /\/mirrorfarm-(.*)-[0-9a-f]{8}$/u;

export const isCopy = ({ path }: Crontab): boolean => COPY.test(path);

export const ownCrontabs = async (): Promise<Crontab[]> =>
  (await readCrontabs()).filter((crontab) => !isCopy(crontab));

export const copiedCrontabs = async (moduleId: string): Promise<Crontab[]> =>
  (await readCrontabs()).filter(
    ({ path, user }) => user === null && COPY.exec(path)?.[1] === moduleId,
  );

/** Leaves a crontab alone that has been edited since it was read. */
export async function rewrite({ path, user, text }: Crontab, changed: string): Promise<void> {
  if (changed === text || (await readText(path)) !== text) return;
  // crontab(1) would repeat its header.
  if (user !== null)
    return await feed(
      ["crontab", "-u", user, "-"],
      [changed.replace(/^# DO NOT EDIT.*\n(?:# \(.*\n){2}/u, "")],
    );
  replaceFile(path, changed, {
    mode: (await stat(path)).mode & 0o777,
    ignoresUmask: true,
    flush: true,
  });
}
