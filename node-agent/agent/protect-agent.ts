import { lockCode } from "../platform/overload/lock-code.ts";
import { prioritize } from "../platform/overload/priority.ts";
import { keepServiceWeight } from "../platform/overload/service-weight.ts";
import { ownCgroupDirectory, readCgroupFiles } from "../platform/proc/cgroups.ts";

/** Keeps an overloaded machine from delaying the installed service's leases and heartbeats. */
export function protectAgent(log: (text: string) => void): void {
  prioritize(process.pid);
  const cgroup = ownCgroupDirectory(readCgroupFiles());
  if (cgroup?.endsWith("/mirrorfarm.service")) keepServiceWeight(cgroup);
  const error = lockCode();
  if (error !== null) log(`I agent cannot lock its code in memory (${error})`);
}
