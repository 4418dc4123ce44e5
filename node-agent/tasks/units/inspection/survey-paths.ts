/** Measures paths, and finds their owners and the other units that write there. */
import { lstat, opendir, realpath, statfs } from "node:fs/promises";
import { join } from "node:path";
import {
  SURVEY_ITEMS_MAX,
  type SurveyedPath,
  type SurveyQuestion,
} from "#model/contract/protect/inspection.ts";
import { isInside } from "#model/module/directory.ts";
import { classifyPath, isRemoteFileSystem, prefixesOf } from "#model/protect/classify-path.ts";
import { type Mount, readMounts } from "../../../platform/proc/mounts.ts";
import { findUnsuitability } from "../../../storage/files/suitability.ts";
import { mountOf } from "../../system/host-paths.ts";
import type { NodeProcess } from "../../system/process-list.ts";
import { openFilesOf } from "./open-files.ts";

type Tree = Pick<SurveyedPath, "hasContent" | "bytes" | "isMeasured" | "uids" | "gids">;

type Budget = { readonly endMs: number; readonly entriesMin: number };

/** Limits only the measurement of sizes, which reports when it is incomplete. */
const SURVEY_MS_MAX = 2_500;
/** Shared among the paths, and read even after the time is over: a sample of the owners. */
const ENTRIES_MIN = 6_000;
const ENTRIES_MAX = 100_000;
const BLOCK_BYTES = 512;

export async function surveyPaths(
  paths: SurveyQuestion["paths"],
  others: readonly NodeProcess[],
): Promise<SurveyedPath[]> {
  const endMs = performance.now() + SURVEY_MS_MAX;
  const mounts = readMounts();
  const surveyed: Omit<SurveyedPath, "writers">[] = [];
  for (const [index, { path, hasOwners }] of paths.entries()) {
    const shareMs = (endMs - performance.now()) / (paths.length - index);
    const found = await surveyPath(path, mounts, {
      endMs: performance.now() + shareMs,
      entriesMin: ENTRIES_MIN / paths.length,
    });
    surveyed.push(hasOwners ? found : { ...found, uids: [], gids: [] });
  }
  const files = await writtenFiles(others, mounts);
  return surveyed.map((found) => {
    const units = files.filter(({ path }) => isInside(path, found.path)).map(({ unit }) => unit);
    return { ...found, writers: [...new Set(units)].slice(0, SURVEY_ITEMS_MAX) };
  });
}

async function writtenFiles(
  processes: readonly NodeProcess[],
  mounts: readonly Mount[],
): Promise<{ path: string; unit: string }[]> {
  const files: { path: string; unit: string }[] = [];
  for (const { id, unit } of processes) {
    for (const { path, use } of await openFilesOf(id, mounts)) {
      if (use === "written" && classifyPath(path).kind !== "runtime") files.push({ path, unit });
    }
  }
  return files;
}

async function surveyPath(
  path: string,
  mounts: readonly Mount[],
  budget: Budget,
): Promise<Omit<SurveyedPath, "writers">> {
  const empty = {
    path,
    hasContent: false,
    bytes: 0,
    isMeasured: true,
    uids: [],
    gids: [],
    mounts: [],
  };
  const mount = mountOf(mounts, path);
  const disk = mount?.path ?? "/";
  if (isRemoteFileSystem(mount?.type ?? "")) return { ...empty, type: "other", disk, freeBytes: 0 };
  const { bavail, bsize } = await statfs(await nearestExisting(path));
  const space = { disk, freeBytes: bavail * bsize };
  const stats = await lstat(path).catch(() => null);
  if (stats === null) return { ...empty, ...space, type: "missing" };
  if (!stats.isFile() && !stats.isDirectory()) return { ...empty, ...space, type: "other" };
  const below = mounts
    .map((other) => other.path)
    .filter((point) => point !== path && isInside(point, path));
  return {
    path,
    type: stats.isFile() ? "file" : "directory",
    ...space,
    ...(stats.isFile() && { unsuitability: await findUnsuitability(path) }),
    ...(await measure(path, below, budget)),
    mounts: below.slice(0, SURVEY_ITEMS_MAX),
  };
}

async function nearestExisting(path: string): Promise<string> {
  for (const prefix of prefixesOf(path).reverse()) {
    const found = await realpath(prefix).catch(() => null);
    if (found !== null) return found;
  }
  return "/";
}

async function measure(
  root: string,
  mountPoints: readonly string[],
  { endMs, entriesMin }: Budget,
): Promise<Tree> {
  const [uids, gids] = [new Set<number>(), new Set<number>()];
  const tree = { hasContent: false, bytes: 0, isMeasured: true };
  const queue = [root];
  // Breadth first: the loop also visits the paths that it appends.
  for (const [index, path] of queue.entries()) {
    if (index >= entriesMin && performance.now() > endMs) {
      tree.isMeasured = false;
      break;
    }
    try {
      const stats = await lstat(path);
      uids.add(stats.uid);
      gids.add(stats.gid);
      if (stats.isFile()) {
        tree.hasContent = true;
        tree.bytes += Math.min(stats.size, stats.blocks * BLOCK_BYTES);
      }
      if (!stats.isDirectory()) continue;
      for await (const { name } of await opendir(path)) {
        if (queue.length >= ENTRIES_MAX) {
          tree.isMeasured = false;
          break;
        }
        if (!mountPoints.includes(join(path, name))) queue.push(join(path, name));
      }
    } catch {
      // The application removes files while they are measured.
    }
  }
  const first = (ids: Set<number>): number[] => [...ids].slice(0, SURVEY_ITEMS_MAX);
  return {
    ...tree,
    hasContent: tree.hasContent || !tree.isMeasured,
    uids: first(uids),
    gids: first(gids),
  };
}
