/** Reads what identifies a directory on this machine. */
import { createHash } from "node:crypto";
import { opendir, stat } from "node:fs/promises";
import { type Content, type DirectoryFacts, isWithin } from "#model/directories/identity.ts";
import { mountPoints } from "../adapters/linux/mount.ts";
import type { ReplicatedTree } from "../replication/engine.ts";
import { readIdentityMark } from "../resync/copy-mark.ts";

export const ownerOf = (moduleId: string, path: string): string =>
  createHash("sha256").update(`${moduleId}:${path}`).digest("hex").slice(0, 8);

/** `path` must lead to the directory itself, not to the replication mount over it. */
export async function readFacts(path: string, tree: ReplicatedTree): Promise<DirectoryFacts> {
  const own = await stat(path, { bigint: true });
  const root = await stat("/", { bigint: true });
  return {
    inode: String(own.ino),
    birthNs: String(own.birthtimeNs),
    content: await readContent(path, tree),
    isOnRootDisk: own.dev === root.dev,
    mark: readIdentityMark(path),
  };
}

async function readContent(path: string, tree: ReplicatedTree): Promise<Content> {
  let content: Content = "none";
  for await (const entry of await opendir(path)) {
    const { name } = entry;
    if (name === "lost+found" || tree.notReplicated.includes(name)) continue;
    // A `<tocheck>` file has a check of its own.
    if (entry.isFile() && tree.toCheck?.includes(name)) continue;
    if (!name.startsWith(".")) return "files";
    content = "hidden";
  }
  return content;
}

/** Mount points, without replication mounts and automount triggers. */
export const diskMountPoints = (): string[] =>
  mountPoints()
    .filter(({ type }) => !type.endsWith(".mirrorfarm") && type !== "autofs")
    .map(({ path }) => Buffer.from(path, "latin1").toString());

export const mountPointOf = (resolvedPath: string): string =>
  diskMountPoints()
    .filter((mountPoint) => isWithin(resolvedPath, mountPoint))
    .reduce((longest, next) => (next.length > longest.length ? next : longest), "/");
