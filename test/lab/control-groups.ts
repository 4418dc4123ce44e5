import { existsSync, mkdirSync, readdirSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import { readIfThere } from "./read-if-there.ts";

/** The cgroup v2 mount point, in the hybrid or the unified layout. */
export const CGROUP_ROOT = existsSync("/sys/fs/cgroup/unified/cgroup.procs")
  ? "/sys/fs/cgroup/unified"
  : "/sys/fs/cgroup";

/** Creates a group below that of this process. Null without the permission. */
export function createOwnGroup(name: string): string | null {
  const own = /^0::(.*)/m.exec(readIfThere("/proc/self/cgroup"))?.[1];
  if (own === undefined) return null;
  try {
    mkdirSync(join(CGROUP_ROOT, own, name));
    return join(CGROUP_ROOT, own, name);
  } catch {
    return null;
  }
}

export const cpuSecondsOf = (path: string): number =>
  Number(/^usage_usec (\d+)/.exec(readIfThere(join(path, "cpu.stat")))?.[1] ?? 0) / 1e6;

/** The total of the groups that this process has removed, which are those of its machines. */
export const removedGroups = { cpuSeconds: 0 };

/** Removes a control group and those below it; false while one is still busy. */
export function removeGroups(path: string): boolean {
  const below = groupsBelow(path);
  const cpuSeconds = cpuSecondsOf(path);
  try {
    for (const folder of below) rmdirSync(folder);
    removedGroups.cpuSeconds += cpuSeconds;
    return true;
  } catch {
    return false;
  }
}

function groupsBelow(path: string): string[] {
  const found: string[] = [];
  const visit = (folder: string) => {
    for (const entry of readDirectories(folder)) visit(join(folder, entry));
    found.push(folder);
  };
  if (existsSync(path)) visit(path);
  return found;
}

function readDirectories(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map((entry) => entry.name);
}
