/** The cgroups and the systemd unit of a process (cgroups(7)). */
import { readFileSync } from "node:fs";
import { parseMounts } from "./mounts.ts";
import { hasProcess } from "./process-table.ts";
import { readProc } from "./read.ts";

/** The input of the functions below; empty if the process has exited. */
export const readCgroups = (processId: number | "self"): string =>
  // The test is cheaper than the exception of a failed read.
  hasProcess(processId) ? readProc(`${processId}/cgroup`) : "";

const unifiedPath = (cgroups: string): string => /^0::(.*)$/mu.exec(cgroups)?.[1] ?? "";

/** The path in the unified hierarchy; empty if the process has exited. */
export const cgroupOf = (processId: number): string => unifiedPath(readCgroups(processId));

/** The outermost service or scope, for both versions of cgroups. */
export const unitOfCgroup = (cgroups: string): string =>
  /^\d+:(?:name=systemd)?:.*?\/([^/\n]+\.(?:service|scope))(?:\/|$)/mu.exec(cgroups)?.[1] ?? "";

/** The service in system.slice. `nested` includes the cgroups that a service has created itself. */
export function systemServiceOf(cgroups: string, depth: "direct" | "nested"): string | null {
  const service = "/system\\.slice/(?:[^/\n]+\\.slice/)*([^/\n]+\\.service)";
  return (
    new RegExp(service + (depth === "nested" ? "(?:/|$)" : "$"), "m").exec(cgroups)?.[1] ?? null
  );
}

export type CgroupFiles = { readonly mountinfo: string; readonly cgroup: string };

export const readCgroupFiles = (): CgroupFiles => ({
  mountinfo: readFileSync("/proc/self/mountinfo", "utf8"),
  cgroup: readFileSync("/proc/self/cgroup", "utf8"),
});

/**
 * The directory of the agent's cgroup, which is the parent of the modules' cgroups. Under systemd it
 * is the delegated subtree (systemd.resource-control(5), Delegate=). Null without a cgroup v2 mount.
 * The mount point is looked up, so that the hybrid layout ("unified" beside v1) works too.
 */
export function ownCgroupDirectory(files: CgroupFiles): string | null {
  const own = unifiedPath(files.cgroup);
  const mount = parseMounts(files.mountinfo).find(({ type }) => type === "cgroup2");
  if (own === "" || mount === undefined) return null;
  // A container may mount only a subtree, and the path is then relative to that subtree.
  const below =
    mount.root !== "/" && own.startsWith(mount.root) ? own.slice(mount.root.length) : own;
  return `${mount.path}${below}`.replace(/\/+$/, "");
}
