/** Changes the uid of a local user or the gid of a local group, and the owner of its files. */
import { globSync, readFileSync, rmSync } from "node:fs";
import { chmod, lstat, readFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod/mini";
import type { Account } from "../../../platform/account.ts";
import type { Accounts } from "../../../platform/accounts.ts";
import { readRecord, writeRecord } from "../../../platform/atomic-file.ts";
import { O_PATH, through, UnsafePath } from "../../../platform/path-walk.ts";
import type { Mount } from "../../../platform/proc/mounts.ts";
import { parseStatus } from "../../../platform/proc/process-status.ts";
import { openSafely } from "../../../platform/safe-path.ts";
import { MOUNT_TYPE } from "../../../storage/fuse/mount-table.ts";

export type AccountPorts = {
  readonly root: string;
  /** Records the change until it is complete. */
  readonly journal: string;
  /** No operator would repeat an interrupted change, so `settleIds` ends it. */
  readonly isUnattended?: boolean;
  readonly resolve: Accounts["resolve"];
  mounts(): readonly Pick<Mount, "path" | "type" | "isReadOnly">[];
  /** Returns the standard output. Rejects if the command fails. */
  run(command: string, args: readonly string[]): Promise<string>;
  /** Rejects unless the operator agrees. Absent if the operator has already agreed. */
  confirm?(consequence: readonly string[]): Promise<void>;
};

export class IdChangeError extends Error {
  override readonly name = "IdChangeError";
  readonly reason: "refused" | "notFound" | "failed" | "interrupted";
  readonly remedy: string;

  constructor(reason: IdChangeError["reason"], message: string, remedy = "") {
    super(message);
    this.reason = reason;
    this.remedy = remedy;
  }
}

const Change = z.object({
  kind: z.enum(["uid", "gid"]),
  name: z.string(),
  id: z.int(),
  oldId: z.int(),
});
type Change = z.infer<typeof Change>;
/** `within`: paths that contain all files with the old id. Absent: the whole machine. */
type Search = Change & { readonly within?: readonly string[] };
/** A setuid or setgid file, which loses these bits when its owner changes. */
const SpecialFile = z.object({ path: z.string(), inode: z.string(), mode: z.int() });
type SpecialFile = z.infer<typeof SpecialFile>;
const Journal = z.object({
  command: z.string(),
  changes: z.array(Change),
  specialFiles: z.optional(z.array(SpecialFile)),
  isUnattended: z.optional(z.boolean()),
});
type Journal = z.infer<typeof Journal>;

const DATABASE = { uid: "etc/passwd", gid: "etc/group" };
const LOCAL_FILE_SYSTEM = /^(ext[234]|xfs|btrfs|zfs|f2fs|tmpfs|devtmpfs)$/u;
/** Below /var/lib. In a container, the same number stands for another account. */
const CONTAINER_STORES = "docker containerd containers kubelet rancher machines lxc lxd incus";
const PATHS_SHOWN_MAX = 40;
const STARTING_POINTS_MAX = 200;

function refuse(message: string, remedy: string): never {
  throw new IdChangeError("refused", message, remedy);
}

const entriesOf = ({ root }: AccountPorts, kind: Account["kind"]): string[][] =>
  readFileSync(join(root, DATABASE[kind]), "utf8")
    .split("\n")
    .map((line) => line.split(":"));

/** Returns false if the accounts already had these ids. */
export async function setIds(ports: AccountPorts, desired: readonly Account[]): Promise<boolean> {
  const options = desired.map(({ kind, id }) => `--${kind} ${id}`).join(" ");
  const command = `mirrorfarm node set-ids ${desired[0]?.name} ${options}`;
  const pending = unfinished(ports, command);
  const changes = pending?.changes ?? desired.flatMap((one) => changeOf(ports, one));
  if (changes.length === 0) return false;
  for (const change of changes) await check(ports, change);
  if (ports.confirm !== undefined) {
    const consequence: string[] = [];
    for (const change of changes) consequence.push(...(await preview(ports, change)));
    await ports.confirm(consequence);
  }
  const searches: Search[] = [];
  for (const change of changes) searches.push(await narrowSearch(ports, change));
  // The searches and the prompt can take minutes.
  for (const change of changes) await check(ports, change);
  const specialFiles = pending?.specialFiles ?? (await findSpecialFiles(ports, searches));
  const { isUnattended } = ports;
  writeRecord(ports.journal, { command, changes, specialFiles, isUnattended });
  for (const search of searches) await apply(ports, search);
  await finish(ports, specialFiles);
  return true;
}

/** Ends an interrupted unattended change: the files get the id that their account has now. */
export async function settleIds(ports: AccountPorts): Promise<void> {
  const record = readRecord(ports.journal);
  if (record.kind === "none") return;
  if (record.kind === "damaged")
    refuse(record.detail, "check the owners of the last changed account's files, then remove it");
  const pending = Journal.parse(record.value);
  if (pending.isUnattended !== true) return;
  for (const change of pending.changes) {
    const { kind, name, id, oldId } = change;
    const current = entriesOf(ports, kind).find((entry) => entry[0] === name)?.[2];
    if (current === String(id)) await apply(ports, change);
    else await changeOwners(ports, { ...change, id: oldId, oldId: id });
  }
  await finish(ports, pending.specialFiles ?? []);
}

async function finish(ports: AccountPorts, specialFiles: readonly SpecialFile[]): Promise<void> {
  for (const file of specialFiles) await restoreMode(file);
  // Without a path, sync would also wait for a fenced machine's file system.
  const local = visibleMounts(ports).filter(isSearched);
  await ports.run("sync", ["--file-system", ports.root, ...local.map(({ path }) => path)]);
  rmSync(ports.journal);
}

/** The last mount at a path hides the others, such as an automount point. */
const visibleMounts = (ports: AccountPorts): ReturnType<AccountPorts["mounts"]> => [
  ...new Map(ports.mounts().map((mount) => [mount.path, mount])).values(),
];

const isSearched = ({ type, isReadOnly }: Pick<Mount, "type" | "isReadOnly">): boolean =>
  !isReadOnly && LOCAL_FILE_SYSTEM.test(type);

function unfinished({ journal }: AccountPorts, command: string): Journal | null {
  const record = readRecord(journal);
  if (record.kind === "none") return null;
  if (record.kind === "damaged") refuse(record.detail, "remove it, then repeat the last change");
  const pending = Journal.parse(record.value);
  if (pending.command === command) return pending;
  refuse(`${journal} records an unfinished change`, `finish it with ${pending.command}`);
}

function changeOf(ports: AccountPorts, account: Account): Change[] {
  const { kind, name, id } = account;
  const entries = entriesOf(ports, kind);
  const oldId = entries.find((entry) => entry[0] === name)?.[2];
  if (oldId === undefined)
    throw new IdChangeError("notFound", `${name} is not in /${DATABASE[kind]}`);
  if (Number(oldId) === id) return [];
  if (oldId === "0" || entries.some((entry) => entry[2] === oldId && entry[0] !== name)) {
    refuse(`${kind} ${oldId} belongs to root or to several accounts`, "change the other node");
  }
  return [{ ...account, oldId: Number(oldId) }];
}

async function check(ports: AccountPorts, { kind, name, id, oldId }: Change): Promise<void> {
  const [holder] = await ports.resolve(kind, [String(id)]);
  if (holder !== undefined && holder.name !== name) {
    refuse(
      `${kind} ${id} belongs to ${holder.name} on this node`,
      `give ${holder.name} another ${kind} first, or give ${name} a free ${kind} on both nodes`,
    );
  }
  const mount = ports.mounts().find(({ type }) => type === MOUNT_TYPE);
  if (mount !== undefined) {
    refuse(`${mount.path} is being replicated`, "stop the mirror modules on this node first");
  }
  const [user] = await processesWith(ports.root, kind, oldId);
  if (user !== undefined) {
    refuse(`process ${user.pid} (${user.program}) runs with ${kind} ${oldId}`, "stop it first");
  }
}

export async function processesWith(
  root: string,
  kind: Account["kind"],
  id: number,
): Promise<{ readonly pid: number; readonly program: string }[]> {
  const fields = kind === "uid" ? ["Uid"] : ["Gid", "Groups"];
  const found = [];
  for (const pid of globSync("[0-9]*", { cwd: join(root, "proc") })) {
    const text = await readFile(join(root, "proc", pid, "status"), "utf8").catch(() => "");
    const status = parseStatus(text);
    if (fields.flatMap(status).includes(`${id}`))
      found.push({ pid: Number(pid), program: status("Name").join(" ") });
  }
  return found;
}

/** Applies a find(1) expression to the files with the old id, on writable local file systems. */
async function find(ports: AccountPorts, change: Search, ...expression: string[]): Promise<string> {
  const { root } = ports;
  const { within = [root] } = change;
  if (within.length === 0) return "";
  const skipped = visibleMounts(ports)
    .filter((mount) => mount.path !== root && !isSearched(mount))
    .map(({ path }) => path)
    .concat(CONTAINER_STORES.split(" ").map((name) => join(root, "var/lib", name)))
    .flatMap((path) => ["-path", path.replace(/[*?[\\]/gu, "\\$&"), "-prune", "-o"]);
  const owned = [`-${change.kind}`, String(change.oldId)];
  const args = [...within, "-ignore_readdir_race", ...skipped, ...owned, ...expression];
  return await ports.run("find", args);
}

/** Searches the whole machine once, so that the later steps need not. */
async function narrowSearch(ports: AccountPorts, change: Change): Promise<Search> {
  const listing = await find(ports, change, "-print0", "-prune");
  const within = listing.split("\0").filter(Boolean);
  // A name that is not UTF-8 cannot be passed back.
  const isUsable = within.length <= STARTING_POINTS_MAX && !listing.includes("\uFFFD");
  return isUsable ? { ...change, within } : change;
}

async function preview(ports: AccountPorts, change: Change): Promise<string[]> {
  const { kind, name, id, oldId } = change;
  const paths = (await find(ports, change, "-print", "-prune")).split("\n").filter(Boolean);
  return [
    `This changes the ${kind} of ${name} from ${oldId} to ${id}, and of its files in ${paths.length} location(s):`,
    ...paths.slice(0, PATHS_SHOWN_MAX).map((path) => `  ${path}`),
  ];
}

async function changeOwners(ports: AccountPorts, change: Search): Promise<void> {
  const { kind, id, oldId } = change;
  const prefix = kind === "uid" ? "+" : ":+";
  const chown = ["chown", "--no-dereference", `--from=${prefix}${oldId}`, `${prefix}${id}`];
  await find(ports, change, "-execdir", ...chown, "{}", "+");
}

/** Every step can be repeated. The account changes last, so `ownersDiffer` stays until the end. */
async function apply(ports: AccountPorts, change: Search): Promise<void> {
  const { kind, name, id, oldId } = change;
  await changeOwners(ports, change);
  if (kind === "gid") {
    // An interrupted groupmod can leave the new id in /etc/group and the old one in /etc/passwd.
    await ports.run("groupmod", ["--non-unique", "--gid", String(oldId), "--", name]);
  }
  await ports.run(kind === "uid" ? "usermod" : "groupmod", [`--${kind}`, String(id), "--", name]);
}

async function findSpecialFiles(
  ports: AccountPorts,
  changes: readonly Search[],
): Promise<SpecialFile[]> {
  const files: SpecialFile[] = [];
  for (const change of changes) {
    const listing = await find(ports, change, "-type", "f", "-perm", "/6000", "-print0");
    for (const path of listing.split("\0").filter(Boolean)) {
      const { ino, mode } = await lstat(path, { bigint: true });
      files.push({ path, inode: String(ino), mode: Number(mode) & 0o7777 });
    }
  }
  return files;
}

/** Skips a file that was removed or replaced meanwhile, which must not gain these bits. */
async function restoreMode({ path, inode, mode }: SpecialFile): Promise<void> {
  await using file = await openSafely(path, O_PATH).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT" || error.code === "ELOOP" || error instanceof UnsafePath)
      return null;
    throw error;
  });
  if (file !== null && String((await file.stat({ bigint: true })).ino) === inode)
    await chmod(through(file.fd), mode);
}
