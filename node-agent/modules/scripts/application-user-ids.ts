import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import type { ModuleConfig } from "#model/module/config.ts";
import { applicationUsers, PARTS_FOLDER } from "#model/module-file/application-users.ts";
import { systemAccounts } from "../../platform/accounts.ts";
import { systemctl } from "../../platform/systemd/tools.ts";
import { unitsInScripts } from "./script-units.ts";

const FILES_MAX = 200;
const FILE_BYTES_MAX = 128 * 1024;
const START_SCRIPTS = ["prestart", "start_prim", "start_second", "start_both"];

/** The accounts of this node that an unpacked module's scripts and units run programs as. */
export async function applicationUserIds(
  folder: string,
  { user, errd }: ModuleConfig,
): Promise<readonly number[]> {
  const variables = user?.vars ?? [];
  const environment = Object.fromEntries(variables.map(({ name, value }) => [name, value]));
  const units = [
    ...(errd?.procs ?? []).filter(({ isService }) => isService).map(({ name }) => name),
    ...unitsInScripts(join(folder, "bin"), START_SCRIPTS, environment),
  ];
  const names = [
    ...applicationUsers(await readTexts(folder), variables),
    ...(await usersOf(units)),
  ];
  const accounts = await systemAccounts.resolve("uid", names);
  // A container's user may have no account.
  const numbers = names.filter((name) => /^\d{1,9}$/.test(name)).map(Number);
  return [...accounts.map(({ id }) => id), ...numbers];
}

async function readTexts(folder: string): Promise<readonly string[]> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  const paths = entries
    .filter((one) => one.isFile() && one.parentPath !== join(folder, PARTS_FOLDER))
    .map((one) => join(one.parentPath, one.name));
  const texts: string[] = [];
  for (const path of paths.sort().slice(0, FILES_MAX)) {
    if ((await stat(path)).size <= FILE_BYTES_MAX) texts.push(await readFile(path, "latin1"));
  }
  return texts.filter((text) => !text.includes("\0"));
}

async function usersOf(units: readonly string[]): Promise<readonly string[]> {
  if (units.length === 0) return [];
  const args = ["show", "--property=User", "--value", "--", ...units];
  const { error, stdout } = await systemctl.run(args);
  // After a timeout, the users of the last lookup must keep their access.
  if (error?.killed) throw error;
  return stdout.match(/\S+/g) ?? [];
}
