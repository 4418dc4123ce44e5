/** Creates the entries of a manifest on this node. A file gets its name only once it is complete. */
import { createHash, type Hash } from "node:crypto";
import { constants } from "node:fs";
import {
  type FileHandle,
  lchown,
  lstat,
  mkdir,
  open,
  rename,
  rm,
  rmdir,
  symlink,
  unlink,
} from "node:fs/promises";
import { basename, dirname } from "node:path";
import { LOCAL_UNITS, withHostName } from "#model/units/standby/inventory.ts";
import type { Entry } from "#model/units/standby/manifest.ts";
import { setxattr } from "../../../platform/linux/file.ts";
import { cString } from "../../../platform/linux/library.ts";
import { through } from "../../../platform/path-walk.ts";
import { pathThrough } from "../../../platform/proc/links.ts";
import { DIRECTORY, openSafely } from "../../../platform/safe-path.ts";
import { ANY_HOST, CAPABILITY, HOSTS, shortHostName } from "./entry-reader.ts";
import type { LocalAccounts } from "./local-accounts.ts";
import type { ReplacedFiles } from "./replaced-files.ts";

export type EntryPorts = {
  readonly accounts: Pick<LocalAccounts, "idOf">;
  readonly replaced: ReplacedFiles;
  fetch(path: string): AsyncIterable<Buffer>;
};

/** systemd, cron and apt all skip this name. */
const TEMPORARY = ".mirrorfarm-sync~";
const SET_IDS = 0o6000;
const NOBODY = 65_534;

const heldIn = (parent: FileHandle, path: string): Buffer =>
  through(parent.fd, Buffer.from(basename(path)).toString("latin1"));

export async function installEntry(entry: Entry, ports: EntryPorts): Promise<void> {
  const { path, type } = entry;
  if (path.startsWith(`${LOCAL_UNITS}/`))
    await mkdir(dirname(path), { recursive: true, mode: 0o755 });
  await using parent = await openSafely(dirname(path), DIRECTORY);
  const [held, temporary] = [heldIn(parent, path), heldIn(parent, TEMPORARY)];
  const existing = await lstat(held).catch(() => null);
  if (existing !== null && (type === "empty" || (type === "parent" && existing.isDirectory())))
    return;
  if (type === "parent" || type === "directory") {
    if (existing?.isDirectory() === false) await removeEntry(path, ports.replaced);
    if (!existing?.isDirectory()) await mkdir(held, 0o700);
    await using directory = await open(held, DIRECTORY | constants.O_NOFOLLOW);
    await setAttributes(directory, entry, ports);
  } else {
    await rm(temporary, { force: true });
    try {
      await (type === "link" ? createLink : createFile)(temporary, entry, ports);
      if (existing?.isDirectory()) await rmdir(held);
      else if (existing !== null) await ports.replaced.keep(path, held);
      await rename(temporary, held);
    } finally {
      await rm(temporary, { force: true });
    }
  }
  await parent.sync();
}

export async function removeEntry(path: string, replaced: ReplacedFiles): Promise<void> {
  await using parent = await openSafely(dirname(path), DIRECTORY);
  const held = heldIn(parent, path);
  if ((await lstat(held)).isDirectory()) return await rmdir(held);
  await replaced.keep(path, held);
  await unlink(held);
}

async function createLink(
  held: Buffer,
  { content, owner, group }: Entry,
  { accounts }: EntryPorts,
): Promise<void> {
  await symlink(content, held);
  // Root trusts its own links, so the link of an account that this node lacks must not become one.
  const uid = accounts.idOf("uid", owner) || (owner === "root" ? 0 : NOBODY);
  await lchown(held, uid, accounts.idOf("gid", group));
}

async function createFile(held: Buffer, entry: Entry, ports: EntryPorts): Promise<void> {
  await using file = await open(held, "wx", 0o600);
  if (entry.type === "file") {
    const [hash, hosts]: [Hash, string[]] = [createHash("sha256"), []];
    for await (const chunk of ports.fetch(entry.path)) {
      hash.update(chunk);
      if (entry.path === HOSTS) hosts.push(chunk.toString("latin1"));
      else await file.appendFile(chunk);
    }
    await file.appendFile(withHostName(hosts.join(""), ANY_HOST, shortHostName()), "latin1");
    const [size, time] = entry.content.split(" ");
    if ((time ? String((await file.stat()).size) : hash.digest("hex")) !== size)
      throw new Error(`${entry.path} has changed during the copy: repeat the command`);
    if (time) await file.utimes(Number(time), Number(time));
  }
  await setAttributes(file, entry, ports);
  const capability = Buffer.from(entry.capability ?? "", "base64");
  if (capability.length > 0)
    setxattr(cString(pathThrough(file.fd)), CAPABILITY, capability, capability.length, 0);
  await file.sync();
}

/** Root stands in for an account that this node lacks, and must not lend its rights to that account's program. */
async function setAttributes(
  file: FileHandle,
  { owner, group, mode }: Entry,
  { accounts }: EntryPorts,
): Promise<void> {
  const [uid, gid] = [accounts.idOf("uid", owner), accounts.idOf("gid", group)];
  const isStandIn = (uid === 0 && owner !== "root") || (gid === 0 && group !== "root");
  await file.chown(uid, gid);
  await file.chmod(isStandIn ? mode & ~SET_IDS : mode);
}
