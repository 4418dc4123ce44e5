/** Finds the processes that a unit has started in other cgroups: containers and login sessions. */
import { basename } from "node:path";
import { readCgroups } from "../../platform/proc/cgroups.ts";
import { readProcess } from "../../platform/proc/process-table.ts";
import { needByName } from "./node-units.ts";
import { scopeCgroups, unitCgroups } from "./unit-cgroups.ts";
import { isPattern } from "./unit-facts.ts";
import { processIdsBelow, unitProcessIds } from "./unit-processes.ts";

/** The first process of each scope, which saves reading all of its processes at each check. */
let founders = new Map<string, number>();

/** The engine and the id of a container's scope; null for any other unit. */
export function containerOf(unit: string): { engine: string; id: string } | null {
  const [, kind, id] = /^(libpod|docker)-([0-9a-f]{64})\.scope$/.exec(unit) ?? [];
  return id === undefined ? null : { engine: kind === "libpod" ? "podman" : "docker", id };
}

/** Replaces each pattern by its running instances, and adds the units' scopes. */
export function expandUnits(units: readonly string[]): string[] {
  const instances = unitCgroups(units.filter(isPattern)).map((path) => basename(path));
  return [
    ...new Set([...units.filter((unit) => !isPattern(unit)), ...instances, ...scopesOf(units)]),
  ];
}

/**
 * The scopes whose first process is a child of one of the units, as a container is of its monitor.
 * Later processes do not count, because any unit can run a command in another's container.
 */
export function scopesOf(units: readonly string[]): string[] {
  const scopes = units.length === 0 ? [] : scopeCgroups();
  if (scopes.length === 0) return [];
  // Administrators' sessions are children of the node's sshd.
  const owned = new Set(unitProcessIds(units.filter((unit) => needByName(unit) === null)));
  if (owned.size === 0) return [];
  founders = new Map(scopes.map((path) => [path, founderOf(path)]));
  const parents = new Map(
    [...founders].map(([path, id]) => [path, readProcess(id)?.parentId ?? 0]),
  );
  const found = new Set<string>();
  for (let size = -1; size < found.size;) {
    size = found.size;
    for (const [path, parentId] of parents) {
      if (found.has(path) || !owned.has(parentId)) continue;
      const processIds = processIdsBelow(path);
      if (processIds.length === 0) continue;
      found.add(path);
      for (const id of processIds) owned.add(id);
    }
  }
  return [...found].map((path) => basename(path));
}

function founderOf(scope: string): number {
  const known = founders.get(scope) ?? 0;
  if (readCgroups(known).includes(`/${basename(scope)}`)) return known;
  const started = processIdsBelow(scope).map((id) => ({
    id,
    ticks: readProcess(id)?.startTicks ?? Number.MAX_SAFE_INTEGER,
  }));
  return started.sort((a, b) => a.ticks - b.ticks || a.id - b.id)[0]?.id ?? 0;
}
