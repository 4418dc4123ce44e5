/** Limits a machine's CPU or memory, so that a test can overload it without loading the host. */
import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { waitFor } from "./command.ts";
import { CGROUP_ROOT, removeGroups } from "./control-groups.ts";
import { readIfThere } from "./read-if-there.ts";

const PERIOD_US = 100_000;
const RELEASE_MS_MAX = 30_000;
const V1_FILES = { cpu: "cpu.cfs_quota_us", memory: "memory.limit_in_bytes" };
/** Like a VM's CPUs, the quota must not depend on the host's other work. */
const CPU_WEIGHT = { v1: "20480", v2: "2000", v2Default: "100" };

/** A machine, or any other group directly below `CGROUP_ROOT`. */
type Group = { readonly cgroup: string };
export type Release = () => Promise<unknown>;

export const confineCpu = (machine: Group, cores: number): Release =>
  confine(machine, "cpu", Math.round(cores * PERIOD_US));

/** Leaves the machine this much more than it uses now. */
export function confineMemory(machine: Group, freeBytes: number): Release {
  const usedBytes = Number(readIfThere(join(machine.cgroup, "memory.current")));
  return confine(machine, "memory", usedBytes + freeBytes);
}

function confine(machine: Group, controller: "cpu" | "memory", limit: number): Release {
  const cgroups = readFileSync("/proc/self/cgroup", "utf8");
  const v1Path = new RegExp(`[:,]${controller}(?:,\\w+)*:(.*)`).exec(cgroups)?.[1];
  if (v1Path === undefined) {
    const file = join(machine.cgroup, `${controller}.max`);
    if (!existsSync(file))
      writeFileSync(join(CGROUP_ROOT, "cgroup.subtree_control"), `+${controller}`);
    writeFileSync(file, `${limit}`);
    const setWeight = (weight: string): void => {
      if (controller === "cpu") writeFileSync(join(machine.cgroup, "cpu.weight"), weight);
    };
    setWeight(CPU_WEIGHT.v2);
    return async () => {
      writeFileSync(file, "max");
      setWeight(CPU_WEIGHT.v2Default);
    };
  }
  // With cgroup v1, create the group below this process's own, whose limits then still apply.
  const group = join("/sys/fs/cgroup", controller, v1Path, basename(machine.cgroup));
  mkdirSync(group, { recursive: true });
  writeFileSync(join(group, V1_FILES[controller]), `${limit}`);
  if (controller === "cpu") writeFileSync(join(group, "cpu.shares"), CPU_WEIGHT.v1);
  moveProcesses(machine.cgroup, group);
  const remove = (): true | null => {
    moveProcesses(group, dirname(group));
    return removeGroups(group) || null;
  };
  return () => waitFor(`the removal of ${group}`, remove, RELEASE_MS_MAX);
}

function moveProcesses(from: string, to: string): void {
  const lists = globSync(join(from, "**/cgroup.procs")).map((file) => readIfThere(file));
  for (const id of lists.join("\n").match(/\d+/g) ?? []) {
    try {
      writeFileSync(join(to, "cgroup.procs"), id);
    } catch (error) {
      if (existsSync(`/proc/${id}`)) throw error;
    }
  }
}
