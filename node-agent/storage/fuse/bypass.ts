/** Finds the processes that can write to a replicated directory without going through its mount. */
import { close, O_CLOEXEC, O_PATH, S_IFDIR, S_IFREG } from "../../platform/linux/file.ts";
import { withNul } from "../../platform/linux/library.ts";
import { openBeneath } from "../../platform/linux/open-beneath.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { isOpenForWriting, mountIdOf } from "../../platform/proc/descriptors.ts";
import { mountNamespaceOf, readLink } from "../../platform/proc/links.ts";
import { mountsOf, readMounts } from "../../platform/proc/mounts.ts";
import { type HeldFile, heldFiles } from "../../platform/proc/process-files.ts";
import { processIds, readProcess } from "../../platform/proc/process-table.ts";
import { type Location, uncoveredPaths } from "./mount-table.ts";

export type Bypass = {
  readonly processId: number;
  readonly how: HeldFile["how"] | "mount namespace";
  readonly path: string;
};

const LISTINGS_MAX = 5;
const NAMED_MAX = 3;

/** Processes that hold a directory, a writable file or a shared mapping within `rootFd`. */
export function findHolders(rootFd: number): Bypass[] {
  const root = new Stat();
  root.of(rootFd);
  const mountId = mountIdOf(rootFd);
  // On btrfs, stat(2) gives the subvolume's device and /proc/PID/maps the file system's.
  const devices = [root.deviceNumbers, readMounts().find(({ id }) => id === mountId)?.device];
  const holders: Bypass[] = [];
  for (const processId of otherProcesses()) {
    for (const file of heldFiles(processId)) {
      if (!devices.includes(file.device) || !allowsWrites(file)) continue;
      const path = file.how === "mapped file" ? file.path : readLink(file.link, "latin1");
      const isRoot = file.inode === root.inode && file.device === root.deviceNumbers;
      if (!isRoot && !isBeneath(rootFd, path, file.inode)) continue;
      holders.push({ processId, how: file.how, path: Buffer.from(path, "latin1").toString() });
      break;
    }
  }
  return holders;
}

/** Processes in mount namespaces where `location` is reachable without the replication mount. */
export function findUncoveredNamespaces(location: Location): Bypass[] {
  const found: Bypass[] = [];
  for (const processId of otherProcesses()) {
    if (!isInOtherNamespace(processId)) continue;
    // Read per process: the table is relative to the process's root.
    const [uncovered] = uncoveredPaths(mountsOf(processId), location);
    if (uncovered !== undefined)
      found.push({ processId, how: "mount namespace", path: uncovered.path });
  }
  return found;
}

export function describeBypasses(bypasses: readonly Bypass[]): string | null {
  if (bypasses.length === 0) return null;
  const named = bypasses.slice(0, NAMED_MAX).map(({ processId, how, path }) => {
    const access = how === "mount namespace" ? "private mount namespace with" : how;
    return `process ${processId} (${readProcess(processId)?.command ?? "exited"}, ${access} ${path})`;
  });
  const more = bypasses.length > NAMED_MAX ? ` and ${bypasses.length - NAMED_MAX} more` : "";
  const subject = bypasses.length === 1 ? "the process" : "these processes";
  return `${named.join(", ")}${more} would bypass replication: stop ${subject} and the start continues`;
}

/** All but this process and its agent. Lists again, because a daemon may fork and exit meanwhile. */
function* otherProcesses(): Generator<number> {
  const seen = new Set([process.pid, process.ppid]);
  for (let listing = 0; listing < LISTINGS_MAX; listing += 1) {
    const added = processIds().filter((id) => !seen.has(id));
    if (added.length === 0) return;
    for (const id of added) seen.add(id);
    yield* added;
  }
}

function isInOtherNamespace(processId: number): boolean {
  const namespace = mountNamespaceOf(processId);
  return namespace !== "" && namespace !== mountNamespaceOf("self");
}

/** Any directory descriptor allows openat(2); mprotect(2) can make a shared mapping writable. */
function allowsWrites(file: HeldFile): boolean {
  if (file.how === "mapped file") return file.isShared;
  if (file.type === S_IFDIR) return true;
  return file.how === "open file" && file.type === S_IFREG && isOpenForWriting(file.link);
}

/**
 * Bind mounts and namespaces change how a path begins, but not how it ends: the file is inside if
 * some suffix of its path leads from the directory to the same inode.
 */
function isBeneath(rootFd: number, path: string, inode: number): boolean {
  const names = path.split("/").slice(1);
  const stat = new Stat();
  return names.some((_, first) => {
    const suffix = Buffer.from(names.slice(first).join("/"), "latin1");
    const fd = openBeneath(rootFd, withNul(suffix), O_PATH | O_CLOEXEC, 0);
    if (fd < 0) return false;
    const isSame = stat.of(fd) === 0 && stat.inode === inode;
    close(fd);
    return isSame;
  });
}
