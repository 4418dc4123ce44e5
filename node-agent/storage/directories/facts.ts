/** Reads the properties that identify a replicated directory: inode, birth time, content and mark. */

import { createHash } from "node:crypto";
import { opendir, stat } from "node:fs/promises";
import { type Content, type DirectoryFacts, isWithin } from "#model/directories/identity.ts";
import { readMounts } from "../../platform/proc/mounts.ts";
import type { ReplicatedTree } from "../engine-port.ts";
import { Exclusions } from "../exclusions.ts";
import { readIdentityMark } from "../root-xattrs.ts";

/** Bounds the search for a file: a larger tree counts as having one. */
const EMPTY_DIRECTORIES_MAX = 1_000;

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

async function readContent(root: string, tree: ReplicatedTree): Promise<Content> {
  let content: Content = "none";
  let directories = 0;
  const exclusions = new Exclusions(tree.notReplicated);
  const hasFile = async (prefix: string): Promise<boolean> => {
    for await (const entry of await opendir(`${root}/${prefix}`)) {
      const path = prefix + entry.name;
      if (path === "lost+found") continue;
      if (exclusions.excludes(Buffer.from(path), () => entry.isDirectory())) continue;
      // A `<tocheck>` file has a check of its own.
      if (entry.isFile() && tree.toCheck?.includes(path)) continue;
      if (content === "none") content = "hidden";
      if (entry.name.startsWith(".")) continue;
      content = "directories";
      directories += 1;
      if (!entry.isDirectory() || directories > EMPTY_DIRECTORIES_MAX) return true;
      // A subdirectory that cannot be read, or was just renamed, is not known to be empty.
      if (await hasFile(`${path}/`).catch(() => true)) return true;
    }
    return false;
  };
  return (await hasFile("")) ? "files" : content;
}

/** Mount points, without replication mounts and automount triggers. */
export const diskMountPoints = (): string[] =>
  readMounts()
    .filter(({ type }) => !type.endsWith(".mirrorfarm") && type !== "autofs")
    .map(({ path }) => path);

export const mountPointOf = (resolvedPath: string): string =>
  diskMountPoints()
    .filter((mountPoint) => isWithin(resolvedPath, mountPoint))
    .reduce((longest, next) => (next.length > longest.length ? next : longest), "/");
