/** The node's users and groups, through NSS. */

import { existsSync } from "node:fs";
import { readFile, stat } from "node:fs/promises";
import type { LoginUser } from "#model/contract/protect/inspection.ts";
import { type Mount, readMounts } from "../../platform/proc/mounts.ts";
import { MOUNT_TYPE } from "../../storage/fuse/mount-table.ts";
import { foreignMountOn } from "./host-paths.ts";
import { linesOf, query } from "./tools.ts";

export type User = {
  readonly name: string;
  readonly id: number;
  readonly gid: number;
  readonly home: string;
  readonly shell: string;
};
export type Group = {
  readonly name: string;
  readonly id: number;
  readonly members: readonly string[];
};

/** getent(1): one or more keys were not found. */
const NOT_FOUND = 2;
export const ADMINISTRATOR_GROUPS = ["root", "sudo", "wheel", "admin", "adm"];
export const AGING = ["lastday", "mindays", "maxdays", "warndays", "inactive", "expiredate"];
const INTERACTIVE_SHELL = /\/(?:ba|da|z|k|t?c|fi)?sh$/u;

const fieldsOf = (text: string): string[][] => linesOf(text).map((line) => line.split(":"));
/** A failed read must not look like a node without accounts, which its standby would follow. */
const localFile = (path: string): Promise<string> =>
  readFile(path, "utf8").catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT" || error.code === "EACCES") return "";
    throw error;
  });
const lookUp = async (database: string, keys: readonly string[]): Promise<string> =>
  keys.length === 0 ? "" : query("getent", ["--", database, ...new Set(keys)], [NOT_FOUND]);
const unique = <T extends { name: string }>(accounts: readonly T[]): T[] => [
  ...new Map(accounts.map((account) => [account.name, account])).values(),
];

const parseUsers = (text: string): User[] =>
  fieldsOf(text).map(([name = "", , id, gid, , home = "", shell = ""]) => ({
    name,
    id: Number(id),
    gid: Number(gid),
    home,
    shell,
  }));

const parseGroups = (text: string): Group[] =>
  fieldsOf(text).map(([name = "", , id, members = ""]) => ({
    name,
    id: Number(id),
    members: members.split(","),
  }));

/** Keys are names or ids. Unknown ones are left out. */
export const findUsers = async (keys: readonly string[]): Promise<User[]> =>
  unique(parseUsers(await lookUp("passwd", keys)));
export const findGroups = async (keys: readonly string[]): Promise<Group[]> =>
  unique(parseGroups(await lookUp("group", keys)));

export const localGroups = async (): Promise<Group[]> => parseGroups(await localFile("/etc/group"));

export const localUsers = async (): Promise<User[]> => parseUsers(await localFile("/etc/passwd"));

export const shadowEntries = async (): Promise<string[][]> =>
  fieldsOf(await localFile("/etc/shadow"));

export const passwordEntries = async (): Promise<string[][]> =>
  (await shadowEntries()).filter(([, entry = ""]) => /^[^!*]/u.test(entry));

export const usersWithPassword = async (): Promise<string[]> =>
  (await passwordEntries()).map(([name = ""]) => name);

/** Only those of /etc/passwd: a directory service gives its users to both nodes. */
export async function loginUsers(): Promise<LoginUser[]> {
  const definitions = await localFile("/etc/login.defs");
  const limit = (name: string, fallback: number): number =>
    Number(new RegExp(`^${name}\\s+(\\d+)`, "mu").exec(definitions)?.[1] ?? fallback);
  const [first, last] = [limit("UID_MIN", 1_000), limit("UID_MAX", 60_000)];
  const privileged = (await localGroups()).filter(({ name }) =>
    ADMINISTRATOR_GROUPS.includes(name),
  );
  const mounts = readMounts();
  const users = (await localUsers()).filter(({ id }) => id >= first && id <= last);
  const found: LoginUser[] = [];
  for (const { name, id, gid, home, shell } of users) {
    const isAdministrator =
      privileged.some((group) => group.id === gid || group.members.includes(name)) ||
      (INTERACTIVE_SHELL.test(shell) &&
        (existsSync(`/run/systemd/users/${id}`) || (await mayHaveKeys(home, mounts))));
    found.push({ name, home, isAdministrator });
  }
  return found;
}

/** A network mount may hang, so it is not asked. A replicated home belongs to the application. */
async function mayHaveKeys(home: string, mounts: readonly Mount[]): Promise<boolean> {
  const path = `${home}/.ssh/authorized_keys`;
  const type = await foreignMountOn(path, mounts);
  if (type !== undefined) return type !== MOUNT_TYPE;
  return (await stat(path).catch(() => null)) !== null;
}
