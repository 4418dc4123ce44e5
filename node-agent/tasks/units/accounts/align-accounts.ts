/** Gives this node the users and groups of a protection plan, with the primary's ids. */
import type { AccountChange } from "#model/contract/protect/protect-job.ts";
import type { Account } from "../../../platform/account.ts";
import type { AccountPorts } from "./account-ids.ts";

export type AlignPorts = Pick<AccountPorts, "resolve" | "run"> & {
  /** Gives an existing account, and its files, another id. */
  renumber(account: Account, id: number): Promise<void>;
  /** Finishes or undoes a `renumber` that failed or was interrupted. */
  settle(): Promise<void>;
};

const SYSTEM_ID_MAX = 999;
/** Distributions allocate system ids from 100 up or from 999 down, and other ids from 1000 up. */
const FREE_IDS_FROM = { system: 799, regular: 59_999 };
const FREE_IDS_TRIED = 300;

export const outdated = (text: string): Error =>
  new Error(`${text}, unlike in the plan: repeat the command`);

/** Safe to repeat. Returns a phrase for each change. */
export async function alignAccounts(
  ports: AlignPorts,
  accounts: readonly AccountChange[],
): Promise<string[]> {
  const changes: string[] = [];
  const groupsFirst = accounts.toSorted((a, b) => a.kind.localeCompare(b.kind));
  for (const account of groupsFirst) changes.push(...(await align(ports, account, accounts)));
  for (const account of accounts) changes.push(...(await joinGroups(ports, account)));
  return changes;
}

async function align(
  ports: AlignPorts,
  account: AccountChange,
  all: readonly AccountChange[],
): Promise<string[]> {
  const { kind, name, id, action, displaces } = account;
  const [current] = await ports.resolve(kind, [name]);
  if (current?.id === id) return [];
  if (action !== (current === undefined ? "create" : "renumber")) {
    throw outdated(current ? `${name} has ${kind} ${current.id}` : `${name} does not exist`);
  }
  const changes: string[] = [];
  const [holder] = await ports.resolve(kind, [String(id)]);
  if (holder !== undefined) {
    if (holder.name !== displaces) throw outdated(`${kind} ${id} belongs to ${holder.name}`);
    const free = await freeId(ports, holder, all);
    await ports.renumber(holder, free);
    changes.push(`moved ${holder.name} to ${kind} ${free}`);
  }
  if (current === undefined) await create(ports, account);
  else await ports.renumber(current, id);
  return [...changes, `${current ? "changed" : "created"} ${name} (${kind} ${id})`];
}

async function freeId(
  ports: AlignPorts,
  { kind, name, id }: Account,
  planned: readonly AccountChange[],
): Promise<number> {
  const first = FREE_IDS_FROM[id <= SYSTEM_ID_MAX ? "system" : "regular"];
  const candidates = Array.from({ length: FREE_IDS_TRIED }, (_, index) => first - index);
  const taken = [...(await ports.resolve(kind, candidates.map(String))), ...planned];
  const free = candidates.find((candidate) =>
    taken.every((other) => other.kind !== kind || other.id !== candidate),
  );
  if (free === undefined) throw new Error(`found no free ${kind} for ${name}`);
  return free;
}

async function create({ run }: AlignPorts, { name, id, user }: AccountChange): Promise<void> {
  const system = id <= SYSTEM_ID_MAX ? ["--system"] : [];
  if (user === null) {
    await run("groupadd", [...system, `--gid=${id}`, "--", name]);
    return;
  }
  await run("useradd", [
    ...system,
    `--uid=${id}`,
    `--gid=${user.group}`,
    `--home-dir=${user.home}`,
    `--shell=${user.shell}`,
    "--no-create-home",
    // No password matches. Unlike the default, "!", this lets sshd accept the user's keys.
    "--password=*",
    "--",
    name,
  ]);
}

/** Groups that this node lacks are skipped: the plan lists those that the application needs. */
async function joinGroups(ports: AlignPorts, { name, user }: AccountChange): Promise<string[]> {
  if (user === null || user.groups.length === 0) return [];
  const current = (await ports.run("id", ["--groups", "--name", "--", name])).trim().split(" ");
  const missing = user.groups.filter((group) => !current.includes(group));
  const groups = (await ports.resolve("gid", missing)).map((group) => group.name);
  if (groups.length === 0) return [];
  await ports.run("usermod", ["--append", `--groups=${groups.join()}`, "--", name]);
  return [`added ${name} to ${groups.join(", ")}`];
}
