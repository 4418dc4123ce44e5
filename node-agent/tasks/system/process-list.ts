/** The node's processes with their systemd units. */
import { setImmediate } from "node:timers/promises";
import { readCgroups, unitOfCgroup } from "../../platform/proc/cgroups.ts";
import { readStatus } from "../../platform/proc/process-status.ts";
import { processIds } from "../../platform/proc/process-table.ts";

export type NodeProcess = {
  readonly id: number;
  readonly parentId: number;
  readonly name: string;
  /** Effective ids. */
  readonly uid: number;
  readonly gid: number;
  /** The service or scope; empty for a kernel thread. */
  readonly unit: string;
  /** Has a PID namespace of its own. */
  readonly isContained: boolean;
};

/** The reads are synchronous, and must not delay heartbeats. */
const PROCESSES_PER_TURN = 32;

export async function listNodeProcesses(): Promise<NodeProcess[]> {
  const found: NodeProcess[] = [];
  for (const id of processIds()) {
    if (found.length % PROCESSES_PER_TURN === 0) await setImmediate();
    const field = readStatus(id);
    if (field === null) continue;
    found.push({
      id,
      parentId: Number(field("PPid")[0]),
      name: field("Name").join(" "),
      uid: Number(field("Uid")[1]),
      gid: Number(field("Gid")[1]),
      unit: unitOfCgroup(readCgroups(id)),
      isContained: field("NSpid").length > 1,
    });
  }
  return found;
}

/** `units` may contain `NAME@*.service`, which stands for all instances. */
export const isAmong = (unit: string, units: readonly string[]): boolean =>
  units.includes(unit) || units.includes(unit.replace(/@.*\./u, "@*."));

/** The processes of the units, and the containers that descend from them in scopes of their own. */
export function processesOf(units: readonly string[], all: readonly NodeProcess[]): NodeProcess[] {
  const members = new Set(all.filter(({ unit }) => isAmong(unit, units)).map(({ id }) => id));
  for (let size = 0; size < members.size;) {
    size = members.size;
    for (const { id, parentId, isContained } of all) {
      if (isContained && members.has(parentId)) members.add(id);
    }
  }
  return all.filter(({ id }) => members.has(id));
}
