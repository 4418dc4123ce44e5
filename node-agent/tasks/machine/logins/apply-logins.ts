/** Makes one change to the node's logins. Each is safe to repeat. */
import { existsSync, statSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { LoginChange } from "#model/machine/logins.ts";
import { feed } from "../../system/feed.ts";
import { AGING, localGroups, localUsers, type User } from "../../system/node-accounts.ts";
import { query } from "../../system/tools.ts";
import { asUser, writeFile } from "./write-file.ts";

const VISUDO = "/usr/sbin/visudo";
const GENERAL_SHELL = /\/(?:z|k|mk|t?c|fi)sh$/u;
/** cat(1): the file is missing. */
const NO_FILE = 1;

const run = (...command: readonly string[]): Promise<void> => feed(command, []);

export const findUser = async (name: string): Promise<User | undefined> =>
  (await localUsers()).find((one) => one.name === name);

/** The node chooses the ids and the home, because the machine's may be in use here. */
async function createUser(name: string): Promise<User> {
  const hasGroup = (await localGroups()).some((one) => one.name === name);
  await run("useradd", "--create-home", hasGroup ? `--gid=${name}` : "--user-group", "--", name);
  const user = await findUser(name);
  if (user === undefined) throw new Error(`useradd has not created ${name}`);
  return user;
}

async function changeGroup(user: User, { name, isRemoved }: LoginChange): Promise<void> {
  const groups = await localGroups();
  const group = groups.find((one) => one.name === name);
  if (!isRemoved) {
    if (group === undefined) await run("groupadd", "--", name);
    return await run("usermod", "--append", `--groups=${name}`, "--", user.name);
  }
  if (group?.members.includes(user.name)) await run("gpasswd", "--delete", user.name, "--", name);
  if (group?.id !== user.gid) return;
  await run("groupadd", "--force", "--", user.name);
  await run("usermod", `--gid=${user.name}`, "--", user.name);
}

/** The owner of the first directory in `path` that is not root's, who can redirect the rest. */
async function controllerOf(path: string): Promise<User | undefined> {
  for (const { index } of path.matchAll(/(?<=.)\//gu)) {
    const directory = path.slice(0, index);
    const id = statSync(directory, { throwIfNoEntry: false })?.uid ?? 0;
    if (id === 0) continue;
    const owner = (await localUsers()).find((one) => one.id === id);
    if (owner === undefined) throw new Error(`${directory} belongs to the unknown user ${id}`);
    return owner;
  }
  return undefined;
}

async function changeKey(user: User, { name, value, isRemoved }: LoginChange): Promise<void> {
  const isShared = name.startsWith("/");
  const path = isShared ? name : join(user.home, name);
  const owner = isShared ? await controllerOf(path) : user;
  const [program = "", ...args] = [...asUser(owner), "cat", "--", path];
  if (!existsSync(user.home) && !isShared) await createHome(user);
  const text = await query(program, args, [NO_FILE]);
  const others = text.split("\n").filter((line) => line !== "" && line.trim() !== value);
  const lines = [...others, ...(isRemoved ? [] : [value])].map((line) => `${line}\n`);
  await writeFile(path, lines.join(""), { mode: isShared ? "644" : "600", owner });
}

const createHome = ({ id, gid, home }: User): Promise<void> =>
  run("install", "--directory", "--mode=700", `--owner=${id}`, `--group=${gid}`, "--", home);

/** A rule with a syntax error could disable sudo on the node too. */
async function changeFile({ name, value, isRemoved }: LoginChange): Promise<void> {
  if (isRemoved) return await rm(name, { force: true });
  const isSudo = name.startsWith("/etc/sudoers");
  const checker = isSudo && existsSync(VISUDO) ? [VISUDO, "-cf"] : [];
  await writeFile(name, value, { mode: isSudo ? "440" : "644", checker });
}

/** A deleted account is disabled, so its files keep their owner for a rollback. */
export async function applyChange(change: LoginChange): Promise<void> {
  const { kind, value, isRemoved } = change;
  if (kind === "file") return await changeFile(change);
  const user = (await findUser(change.user)) ?? (await createUser(change.user));
  if (kind === "group") return await changeGroup(user, change);
  if (kind === "key") return await changeKey(user, change);
  if (kind === "password")
    return await feed(["chpasswd", "--encrypted"], [`${user.name}:${isRemoved ? "!" : value}\n`]);
  if (kind === "aging") {
    const ages = value.split(":").map((days, index) => `--${AGING[index]}=${days || -1}`);
    return await run("chage", ...(isRemoved ? ["--expiredate=1"] : ages), "--", user.name);
  }
  // A shell that only the machine has installed would lock its user out.
  const shell = GENERAL_SHELL.test(value) && !existsSync(value) ? "/bin/bash" : value;
  await run("usermod", `--shell=${isRemoved ? "/bin/false" : shell}`, "--", user.name);
}
