import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import { commandLineOf, readProcess, signal } from "../../platform/proc/process-table.ts";
import { unitCgroups } from "./unit-cgroups.ts";

export const unitProcessIds = (units: readonly string[]): number[] =>
  unitCgroups(units).flatMap(processIdsBelow);

/** All services and containers, except the agent's own service with its modules. */
export const serviceProcessIds = (): number[] => unitProcessIds(["system.slice", "machine.slice"]);

/** Leaves out workers, which come and go while their unit stays active. */
export function withoutChildren(processIds: readonly number[]): number[] {
  const all = new Set(processIds);
  return processIds.filter((id) => !all.has(readProcess(id)?.parentId ?? 0));
}

/**
 * systemd 257 starts a command such as ExecReload= inside the unit's cgroup and waits for its
 * execve(2). In a frozen unit that blocks all of systemd, so the command is killed, and fails.
 */
export function unblockSystemd(units: readonly string[]): void {
  if (units.length === 0) return;
  const manager = readProcess(1);
  if (manager?.state !== "D") return;
  for (const id of unitCgroups(units).filter(isFrozen).flatMap(processIdsBelow)) {
    const entry = readProcess(id);
    const isClone = entry?.parentId === 1 && entry.command === manager.command;
    if (isClone && commandLineOf(id) === commandLineOf(1)) signal(id, "SIGKILL");
  }
}

const isFrozen = (cgroup: string): boolean =>
  readOrEmpty(join(cgroup, "cgroup.freeze")).trim() === "1";

export function processIdsBelow(cgroup: string): number[] {
  try {
    const own = readFileSync(join(cgroup, "cgroup.procs"), "utf8").split("\n").map(Number);
    const nested = readdirSync(cgroup, { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .flatMap(({ name }) => processIdsBelow(join(cgroup, name)));
    const ids = [...own.filter((id) => id > 0), ...nested];
    return /\.(service|scope)$/.test(cgroup) && ids.includes(process.pid) ? [] : ids;
  } catch {
    // The unit stopped meanwhile.
    return [];
  }
}
