/** What an application's processes hold, are given, and touch during a short observation. */
import { posix } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { CONTAINER_LAYER, classifyPath } from "#model/protect/classify-path.ts";
import { absolutePathsIn } from "#model/units/plan/named-paths.ts";
import { readCgroups, unitOfCgroup } from "../../../platform/proc/cgroups.ts";
import { commandOf, readArguments } from "../../../platform/proc/process-table.ts";
import { mountViewOf, toHostPath } from "../../system/host-paths.ts";
import { isAmong, type NodeProcess } from "../../system/process-list.ts";
import { FileObserver } from "./file-observer.ts";
import { openFilesOf } from "./open-files.ts";
import type { Sightings } from "./sightings.ts";

export type ProcessEvidence = {
  /** Of the host, not of containers. */
  readonly programs: ReadonlySet<string>;
  readonly libraries: ReadonlySet<string>;
  /** By process name. */
  readonly commandLines: ReadonlyMap<string, string>;
};

/** The workers of a server are alike. */
const PROCESSES_PER_NAME_MAX = 8;
const OBSERVATION_MS = 3_000;
/** Short, because an event of a process that has exited cannot be attributed. */
const POLL_MS = 25;
const EVENTS_PER_POLL_MAX = 512;
const ACCESSES_MAX = 5_000;

export async function inspectProcesses(
  processes: readonly NodeProcess[],
  sightings: Sightings,
): Promise<ProcessEvidence> {
  const programs = new Set<string>();
  const libraries = new Set<string>();
  const commandLines = new Map<string, string>();
  const kinds = Map.groupBy(processes, ({ unit, name }) => `${unit} ${name}`);
  const sample = [...kinds.values()].flatMap((alike) => alike.slice(0, PROCESSES_PER_NAME_MAX));
  for (const { id, name, isContained } of sample) {
    const files = await openFilesOf(id, sightings.mounts);
    for (const { path, use } of files) {
      const isInImage = CONTAINER_LAYER.test(path);
      if (isInImage && use !== "written") continue;
      if (use === "program") programs.add(path);
      else if (/\.so[.\d]*$/u.test(path)) libraries.add(path);
      else await sightings.add(path, use, name, true);
    }
    if (isContained) await addVolumes(id, name, sightings);
    else {
      // A server that sets its title puts all arguments into the first.
      const [first = "", ...rest] = await readArguments(id);
      const args = [...first.split(" ").slice(1), ...rest].filter((word) => word !== "");
      commandLines.set(name, args.join("\n"));
      const directory = files.find(({ use }) => use === "working-directory")?.path;
      for (const path of pathsInArguments(args, directory))
        await sightings.add(path, "argument", name);
    }
  }
  return { programs, libraries, commandLines };
}

function pathsInArguments(args: readonly string[], directory: string | undefined): string[] {
  const values = args.map((word) => word.replace(/^-[\w.-]+=/u, ""));
  const relative = values.filter((word) => /^[\w.][^\s]*[./]\w/u.test(word));
  return [
    ...values.filter((word) => word.startsWith("/")),
    ...args.flatMap(absolutePathsIn),
    ...(directory === undefined ? [] : relative.map((word) => posix.resolve(directory, word))),
  ];
}

async function addVolumes(processId: number, name: string, sightings: Sightings): Promise<void> {
  const view = mountViewOf(processId);
  for (const mount of view.mounts) {
    const path = toHostPath(mount.path, view, sightings.mounts);
    // A sandboxed service sees the host's directories at their own paths, including the root.
    if (path === null || (path === mount.path && mount.root === "/")) continue;
    const { kind } = classifyPath(path, mount.type);
    if (kind !== "runtime" && kind !== "node" && !CONTAINER_LAYER.test(path)) {
      await sightings.add(path, "volume", name);
    }
  }
}

/** Adds the files that the processes open or write meanwhile. Returns the gaps in that evidence. */
export async function observe(units: readonly string[], sightings: Sightings): Promise<string[]> {
  const observer = new FileObserver("all", "descriptors");
  if (observer.failure !== null)
    return [`${observer.failure}, so files that are open only briefly were not observed`];
  const nameOf = (id: number): string | null =>
    isAmong(unitOfCgroup(readCgroups(id)), units) ? commandOf(id) || null : null;
  const seen = new Map<string, { path: string; isWrite: boolean; owner: string }>();
  try {
    for (const endMs = performance.now() + OBSERVATION_MS; performance.now() < endMs;) {
      await sleep(POLL_MS);
      for (const access of observer.drain(nameOf, EVENTS_PER_POLL_MAX).accesses) {
        if (seen.size < ACCESSES_MAX) seen.set(`${access.isWrite} ${access.path}`, access);
      }
    }
  } finally {
    observer.close();
  }
  for (const { path, isWrite, owner } of seen.values()) {
    await sightings.add(path, isWrite ? "written" : "read", owner);
  }
  return [];
}
