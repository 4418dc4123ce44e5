/**
 * Detects offline changes: files that were modified while a replicated directory was not mounted,
 * and so were not replicated. The check runs after each mount, while the mount is still read-only,
 * and stores the changed paths for the next resync.
 *
 * A file has changed offline if its ctime is outside the period of the last mount (mount-record.ts)
 * and differs from the ctime that the previous check saw (inventory.ts).
 */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { type DirtySnapshot, NOTHING } from "#model/replication/dirty-set.ts";
import {
  type MountPeriod,
  mayPrecedeCrash,
  mountPeriodOf,
} from "#model/replication/mount-period.ts";
import { unionOf } from "#model/replication/offline-changes.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { bootMs } from "../../platform/linux/clock.ts";
import { errnoName } from "../../platform/linux/errno.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { readRecordNow, recordWrittenMs, writeRecordNow } from "../change-log/change-store.ts";
import { joinedMarker } from "../change-log/incomplete-marker.ts";
import { unloggedSinceMs, withRecentEntries } from "../change-log/recovery.ts";
import { rollbackStateFile } from "../change-log/rollback-state.ts";
import type { CopyNotice } from "../engine-port.ts";
import { isPattern } from "../exclusions.ts";
import { discardResyncProgress, removeJournal } from "../resync-journal/journal-file.ts";
import type { FileLocation } from "../tree/tree.ts";
import { FileFailure, showPath, Tree } from "../tree/tree.ts";
import { discardRollbackLog } from "../undo/rollback-store.ts";
import { resumeParkedLog } from "./carried-log.ts";
import {
  type CheckedDirectory,
  hasOfflineChanges,
  readOfflineChanges,
  type StoredOfflineChanges,
  writeOfflineChanges,
} from "./changes-file.ts";
import { readInventory, writeInventory } from "./inventory.ts";
import { currentBoot, type MountRecorder, readMountRecord } from "./mount-record.ts";
import { Scan } from "./scan.ts";

const PROGRESS_EVERY_MS = 1000;
/** A copy in sync rewrites its change record at most this long after a write. */
const RECORD_AGE_MS_MAX = 12_000;

export type CheckOptions = {
  readonly stateDirectory: string;
  readonly trees: readonly {
    readonly path: string;
    /** The real directory, beneath the mount. */
    readonly rootFd: number;
    readonly notReplicated: readonly string[];
  }[];
  /** Started only after the result is stored, so that an interrupted check is repeated. */
  readonly mountRecorder: Pick<MountRecorder, "start" | "extend">;
  notify(notice: CopyNotice): void;
  isCancelled(): boolean;
};

/** `changed` is repeated by every later check until a resync has completed. */
export type CheckVerdict = "unchanged" | "changed";

export async function checkOfflineChanges(
  options: CheckOptions,
): Promise<Result<CheckVerdict, string>> {
  try {
    return ok(await runCheck(options));
  } catch (error) {
    const cause =
      error instanceof FileFailure
        ? `${error.operation} ${fullPath(options, error.location)}: ${errnoName(error.errno)}`
        : describeError(error);
    return err(`cannot check for changes made while not mounted: ${cause}`);
  } finally {
    options.notify({ kind: "checkEnded" });
  }
}

async function runCheck(options: CheckOptions): Promise<CheckVerdict> {
  const { stateDirectory } = options;
  resumeParkedLog(stateDirectory, options.trees);
  const stored = readOfflineChanges(stateDirectory);
  const rootFds = options.trees.map(({ rootFd }) => rootFd);
  const log = readRecordNow(stateDirectory, rootFds);
  // After a power cut, the change log may lack the last changes. The scan adds them by ctime.
  const recentMs = log.kind === "record" ? unloggedSinceMs(log) : null;
  const { scan, directories } = await scanTrees(options, stored, recentMs);
  const carriedOver = (paths: DirtySnapshot = NOTHING): DirtySnapshot =>
    renumber(paths, stored?.directories ?? [], directories);
  const offlineChanges: StoredOfflineChanges = {
    directories,
    isChanged: scan.changeCount > 0 || stored?.isChanged === true,
    certain: unionOf(carriedOver(stored?.certain), scan.certain.snapshot()),
    possible: unionOf(carriedOver(stored?.possible), scan.possible.snapshot()),
  };
  const isRenumbered =
    directories.length < (stored?.directories.length ?? 0) ||
    directories.some(({ path }, at) => stored?.directories[at]?.path !== path);
  if (isRenumbered) removeJournal(stateDirectory);
  else if (!scan.certain.isEmpty) discardResyncProgress(stateDirectory);
  if (rollbackStateFile(stateDirectory).isSet() && !isRollbackLogValid(stateDirectory, scan)) {
    discardRollbackLog({ stateDirectory, rootFds }, "the copy was changed outside the resync");
  }
  try {
    mkdirSync(stateDirectory, { recursive: true, mode: 0o700 });
    writeOfflineChanges(stateDirectory, offlineChanges);
  } catch (error) {
    // Ignore a full state disk if there are no changes to store.
    if (hasOfflineChanges(offlineChanges)) throw error;
  }
  try {
    writeInventory(stateDirectory, scan.fingerprints);
    options.mountRecorder.start();
  } catch {
    // The state disk is full or read-only.
    options.mountRecorder.extend(readMountRecord(stateDirectory));
  }
  if (log.kind === "record" && recentMs !== null) {
    try {
      writeRecordNow(stateDirectory, withRecentEntries(log.record, scan.recent.snapshot()));
    } catch {
      // The activity log stays incomplete, and is therefore not used.
    }
  }
  if (scan.changeCount > 0) {
    const paths = scan.examples.map((location) => fullPath(options, location));
    options.notify({ kind: "changesFound", count: scan.changeCount, paths });
  }
  // Changes matter only if this copy has been in sync with the peer before.
  return offlineChanges.isChanged && joinedMarker(stateDirectory).isSet() ? "changed" : "unchanged";
}

/** An offline change invalidates the rollback log, unless the interrupted resync itself made it. */
function isRollbackLogValid(stateDirectory: string, scan: Scan): boolean {
  const mountRecord = readMountRecord(stateDirectory);
  if (mountRecord?.knowsFallbacks !== true) return false;
  return scan.certain.isEmpty || mayPrecedeCrash(mountRecord, currentBoot(), scan.lastChangeMs);
}

async function scanTrees(
  options: CheckOptions,
  stored: StoredOfflineChanges | null,
  recentMs: number | null,
): Promise<{ scan: Scan; directories: CheckedDirectory[] }> {
  const inventory = readInventory(options.stateDirectory);
  const period = lastMountPeriod(options.stateDirectory, inventory.length > 0);
  const scan = new Scan(inventory, recentMs);
  if (period?.isClockStepped === true) scan.possible.changedEverything();
  const directories: CheckedDirectory[] = [];
  const root = new Stat();
  let reportedMs = bootMs();
  for (const [index, { path, rootFd, notReplicated }] of options.trees.entries()) {
    root.of(rootFd);
    directories.push({ path, rootInode: root.inode, notReplicated });
    const previous = stored?.directories.find((directory) => directory.path === path);
    const isAdded = stored !== null && previous === undefined;
    const hasOtherPatterns =
      previous?.notReplicated.filter(isPattern).join() !== notReplicated.filter(isPattern).join();
    if (stored !== null && (previous?.rootInode !== root.inode || hasOtherPatterns)) {
      scan.addUnknown(index, new Uint8Array());
    }
    // A path that is no longer excluded has never been replicated.
    for (const excluded of previous?.notReplicated ?? []) {
      if (isPattern(excluded) || notReplicated.includes(excluded)) continue;
      scan.addUnknown(index, Buffer.from(excluded));
    }
    const exclusions = notReplicated.map((excluded) => Buffer.from(excluded));
    for (const _ of scan.walk(new Tree(index, { rootFd, exclusions }), isAdded ? null : period)) {
      await nextTurn();
      if (options.isCancelled()) throw new Error("cancelled");
      if (bootMs() - reportedMs < PROGRESS_EVERY_MS) continue;
      reportedMs = bootMs();
      const checked = scan.fingerprints.length;
      options.notify({ kind: "checkProgress", checked, expected: inventory.length });
    }
  }
  return { scan, directories };
}

/** Null if the directories were never replicated. */
function lastMountPeriod(stateDirectory: string, hasInventory: boolean): MountPeriod | null {
  const mountRecord = readMountRecord(stateDirectory);
  if (mountRecord !== null) return mountPeriodOf(mountRecord, currentBoot());
  // The record is lost, or an earlier release wrote none. Estimate from the change log's age.
  const wasReplicated = hasInventory || joinedMarker(stateDirectory).isSet();
  const writtenMs = recordWrittenMs(stateDirectory) ?? (wasReplicated ? 0 : null);
  if (writtenMs === null) return null;
  return {
    fromMs: 0,
    certainUntilMs: writtenMs,
    possibleUntilMs: writtenMs + RECORD_AGE_MS_MAX,
    isClockStepped: false,
  };
}

/** Updates the tree numbers after the module has added, removed or reordered directories. */
function renumber(
  paths: DirtySnapshot,
  before: readonly CheckedDirectory[],
  after: readonly CheckedDirectory[],
): DirtySnapshot {
  const numbers = before.map(({ path }) => after.findIndex((other) => other.path === path));
  const entries = paths.entries.map((entry) => ({ ...entry, tree: numbers[entry.tree] ?? -1 }));
  return { ...paths, entries: entries.filter(({ tree }) => tree >= 0) };
}

const fullPath = ({ trees }: CheckOptions, { tree, path }: FileLocation): string =>
  join(trees[tree]?.path ?? "", showPath(path));
