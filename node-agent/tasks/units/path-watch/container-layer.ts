/**
 * Finds the files that a container has written outside its volumes. They are exactly the files in the
 * upper directory of its overlay, for which fanotify reports no events before Linux 6.5.
 */
import { lstat, opendir } from "node:fs/promises";
import { classifyAccess, pathInContainer } from "#model/units/paths/watched-paths.ts";
import { overlayRootOf } from "../../../platform/proc/mounts.ts";

/** An entry point generates its files again at each start. */
const START_MS = 30_000;
const ENTRIES_MAX = 1_000;
const ENTRIES_PER_DIRECTORY_MAX = 64;

export type Layer = { readonly upper: string; readonly work: string };

export function layerOf(processId: number): Layer | null {
  const [upper, work] = overlayRootOf(processId);
  const isContainer = upper !== undefined && pathInContainer(`${upper}/file`) !== null;
  return isContainer && work !== undefined ? { upper, work } : null;
}

/** Yields once for each entry, so that the caller can pause: a path of the host, or null. */
export async function* writtenFilesIn({ upper, work }: Layer): AsyncGenerator<string | null> {
  // Only a mount changes the work directory itself.
  const mounted = await lstat(work).catch(() => null);
  if (mounted === null) return;
  const queue = [upper];
  for (const path of queue) {
    const stats = await lstat(path).catch(() => null);
    if (stats?.isDirectory() && queue.length < ENTRIES_MAX) {
      const children = (await firstNamesIn(path).catch(() => [])).map((name) => `${path}/${name}`);
      queue.push(...children.filter((child) => classifyAccess(child, true) !== null));
    }
    yield stats?.isFile() && stats.mtimeMs > mounted.mtimeMs + START_MS ? path : null;
  }
}

async function firstNamesIn(directory: string): Promise<string[]> {
  const names: string[] = [];
  for await (const { name } of await opendir(directory)) {
    if (names.push(name) >= ENTRIES_PER_DIRECTORY_MAX) break;
  }
  return names;
}
