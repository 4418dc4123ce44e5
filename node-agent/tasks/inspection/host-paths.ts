/** Translates the paths of a process in another mount namespace or a chroot to paths of the host. */
import { posix } from "node:path";
import { isInside } from "#model/module/directory.ts";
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
