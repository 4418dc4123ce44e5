/** Translates the paths of a process in another mount namespace or a chroot to paths of the host. */
import { readlink } from "node:fs/promises";
import { posix } from "node:path";
import { isInside } from "#model/module/directory.ts";
import { classifyPath, isRemoteFileSystem } from "#model/protect/classify-path.ts";
import { mountNamespaceOf, processLink, readLink } from "../../platform/proc/links.ts";
import { type Mount, mountsOf } from "../../platform/proc/mounts.ts";

export type MountView = {
  /** The process's root directory, as its links in /proc show it. */
  readonly root: string;
  /** With paths as the links in /proc show them. Empty in the host's namespace. */
  readonly mounts: readonly Mount[];
};

export function mountViewOf(processId: number): MountView {
  const root = readLink(processLink(processId, "root")) || "/";
  if (mountNamespaceOf(processId) === mountNamespaceOf("self")) return { root, mounts: [] };
  // mountinfo is relative to a chroot, but the links are not.
  const mounts = mountsOf(processId);
  return { root, mounts: mounts.map((mount) => ({ ...mount, path: join(root, mount.path) })) };
}

const join = (directory: string, path: string): string => posix.resolve(directory, `./${path}`);

/** Of several mounts on one path, the last covers the others. */
export function mountOf(mounts: readonly Mount[], path: string): Mount | undefined {
  let found: Mount | undefined;
  for (const mount of mounts) {
    if (isInside(path, mount.path) && mount.path.length >= (found?.path.length ?? 0)) found = mount;
  }
  return found;
}

/** Null if the host has not mounted that part of the file system, as with a private tmpfs. */
export function toHostPath(path: string, view: MountView, host: readonly Mount[]): string | null {
  const mount = mountOf(view.mounts, path);
  if (mount === undefined) return path;
  const inFileSystem = join(mount.root, path.slice(mount.path.length));
  const candidates = host
    .filter(({ device, root }) => device === mount.device && isInside(inFileSystem, root))
    .sort((a, b) => a.root.length - b.root.length)
    .map((found) => join(found.path, inFileSystem.slice(found.root.length)));
  return candidates.includes(path) ? path : (candidates[0] ?? null);
}

/** Access to a FUSE or network mount could block, and its files are not this node's own. */
export const isOnOwnDisk = (path: string, mounts: readonly Mount[]): boolean =>
  classifyPath("/", mountOf(mounts, path)?.type).reason === undefined;

const LINKS_MAX = 40;

/** The type of the first FUSE or network mount that the path leads into, without touching it. */
export async function foreignMountOn(
  path: string,
  mounts: readonly Mount[],
): Promise<string | undefined> {
  const names = path.split("/");
  for (let [reached, links] = ["/", 0]; names.length > 0 && links < LINKS_MAX;) {
    const next = posix.join(reached, names.shift() ?? "");
    const type = mountOf(mounts, next)?.type ?? "";
    if (isRemoteFileSystem(type)) return type;
    const content = await readlink(next).catch(() => null);
    if (content === null) reached = next;
    else {
      links += 1;
      names.unshift(...content.split("/"));
      if (content.startsWith("/")) reached = "/";
    }
  }
  return undefined;
}

/** The symbolic links through which a path leads, with their absolute targets. */
export async function linksOn(path: string): Promise<{ link: string; target: string }[]> {
  const links: { link: string; target: string }[] = [];
  const names = path.split("/");
  for (let reached = "/"; names.length > 0 && links.length < LINKS_MAX;) {
    const link = posix.join(reached, names.shift() ?? "");
    const content = await readlink(link).catch(() => null);
    if (content === null) reached = link;
    else {
      links.push({ link, target: posix.resolve(reached, content) });
      names.unshift(...content.split("/"));
      if (content.startsWith("/")) reached = "/";
    }
  }
  return links;
}
