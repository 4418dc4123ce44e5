/**
 * Carries the change log over to a module version with other directories, so that the next resync
 * compares only the added ones. The log refers to directories by index, so the installation *parks*
 * it under a name that nothing else reads, and the next mount renumbers it.
 *
 * Every step is optional: a crash or an error leaves no log, which causes a full resync.
 */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { isCheckpoint } from "#model/replication/change-record.ts";
import { concatenated, type DirtySnapshot, NOTHING } from "#model/replication/dirty-set.ts";
import { syncDirectory } from "../../platform/atomic-file.ts";
import { fileOfStore } from "../../platform/file-stores.ts";
import { fsync } from "../../platform/linux/file.ts";
import { decodeLog, type StoredLog } from "../change-log/change-log-format.ts";
import { changeLogPath, recordWrittenMs, writeRecordNow } from "../change-log/change-store.ts";
import { incompleteMarker } from "../change-log/incomplete-marker.ts";
import { subtreeEntry } from "../resync/find-names.ts";
import { syncPointOfRoots, writeRootXattr } from "../root-xattrs.ts";
import { readOfflineChanges } from "./changes-file.ts";
import { readMountRecord } from "./mount-record.ts";

const PARKED = "changes.parked-";

type MountedDirectory = {
  readonly path: string;
  readonly rootFd: number;
  readonly notReplicated: readonly string[];
};

/** Names the last mount, so that a log is never used after a later mount. */
function parkedPath(stateDirectory: string): string | null {
  const [mount, checked] = [readMountRecord(stateDirectory), readOfflineChanges(stateDirectory)];
  if (mount === null || checked === null) return null;
  const hash = createHash("sha256").update(JSON.stringify([mount, checked.directories]));
  return join(stateDirectory, PARKED + hash.digest("hex").slice(0, 16));
}

/** `paths` are those of the version that wrote the log. The module must be stopped. */
export function parkLog(stateDirectory: string, paths: readonly string[]): void {
  const parked = parkedPath(stateDirectory);
  const mounted = readOfflineChanges(stateDirectory)?.directories.map(
    ({ path }) => fileOfStore(stateDirectory, path) ?? path,
  );
  if (parked === null || mounted?.join("\n") !== paths.join("\n")) return;
  if (recordWrittenMs(stateDirectory) === undefined) return;
  if (incompleteMarker(stateDirectory).isSet()) return;
  renameSync(changeLogPath(stateDirectory), parked);
  syncDirectory(stateDirectory);
}

/** Call after a mount, before the offline changes are updated. Throws if a parked log cannot be removed. */
export function resumeParkedLog(stateDirectory: string, trees: readonly MountedDirectory[]): void {
  const names = listParked(stateDirectory);
  if (names.length === 0) return;
  try {
    if (recordWrittenMs(stateDirectory) === undefined) restore(stateDirectory, trees);
  } catch {
    // The parked log is stale or unreadable, or the state disk is full.
  }
  for (const name of names) rmSync(join(stateDirectory, name));
  syncDirectory(stateDirectory);
}

function listParked(stateDirectory: string): string[] {
  try {
    return readdirSync(stateDirectory).filter((name) => name.startsWith(PARKED));
  } catch {
    return [];
  }
}

function restore(stateDirectory: string, trees: readonly MountedDirectory[]): void {
  const parked = parkedPath(stateDirectory);
  if (parked === null) return;
  const decoded = decodeLog(readFileSync(parked));
  if (decoded.kind !== "record") return;
  const before = readOfflineChanges(stateDirectory)?.directories ?? [];
  const indexes = before.map(({ path }) => trees.findIndex((tree) => tree.path === path));
  const hasOtherExclusions = before.some(({ path, notReplicated }) =>
    trees.some((tree) => tree.path === path && `${tree.notReplicated}` !== `${notReplicated}`),
  );
  const keptFds = indexes.flatMap((index) => trees[index]?.rootFd ?? []);
  if (hasOtherExclusions || keptFds.length === 0) return;
  const added = [...trees.entries()].filter(([index]) => !indexes.includes(index));
  const record = renumbered(
    decoded.record,
    indexes,
    added.map(([index]) => index),
  );
  const point = syncPointOfRoots(keptFds, record.points);
  if (point === null) return;
  for (const [, { rootFd }] of added)
    if (writeRootXattr(rootFd, point) < 0 || fsync(rootFd) < 0) return;
  writeRecordNow(stateDirectory, record);
}

/** `indexes` maps each old index to the new one, or to -1. Added directories count as changed. */
function renumbered(
  record: StoredLog,
  indexes: readonly number[],
  added: readonly number[],
): StoredLog {
  const move = <T extends { readonly tree: number }>(items: readonly T[]): T[] =>
    items
      .map((item) => ({ ...item, tree: indexes[item.tree] ?? -1 }))
      .filter(({ tree }) => tree >= 0);
  const moveAll = (paths: DirtySnapshot): DirtySnapshot => ({
    ...paths,
    entries: move(paths.entries),
    sought: move(paths.sought),
  });
  const { activity, points, partialPoints = 0 } = record;
  const entries = added.map((tree) => subtreeEntry(tree, new Uint8Array()));
  // The peer's checkpoint of an unfinished resync has the old indexes.
  const isKept = (point: string): boolean => !isCheckpoint(point);
  return {
    ...record,
    points: points.filter(isKept),
    partialPoints: points.slice(0, partialPoints).filter(isKept).length,
    changes: concatenated(moveAll(record.changes), { ...NOTHING, entries }),
    ...(activity && {
      activity: {
        ...activity,
        paths: moveAll(activity.paths),
        flushes: { ...activity.flushes, files: move(activity.flushes.files) },
      },
    }),
  };
}
