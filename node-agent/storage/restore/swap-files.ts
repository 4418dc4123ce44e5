/**
 * Applies a staged restore to a stopped module. A journal keeps the module from starting until the
 * directories hold either the restored files or, after a rollback, the previous ones.
 */
import { existsSync, readFileSync } from "node:fs";
import { rename, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod/mini";
import { mountPeriodOf } from "#model/replication/mount-period.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { readRecord, writeRecordAsync } from "../../platform/atomic-file.ts";
import { restoreJournalPath } from "../change-log/incomplete-marker.ts";
import { flushDirectory } from "../directories/records.ts";
import { preferStore } from "../files/file-records.ts";
import { currentBoot, readMountRecord } from "../offline-changes/mount-record.ts";
import { WATCH_FILES } from "../undo-port.ts";
import { type Bases, REPLAYED } from "./delta-source.ts";
import type { WorkingDirectory } from "./origin.ts";
import {
  exists,
  openDirectories,
  openRestoreFolder,
  progressText,
  removeTree,
  requireUnused,
  runTool,
  unsupportedText,
} from "./restore-disk.ts";
import { partName, readChecked, registerSet } from "./restore-sets.ts";
import {
  openWorking,
  type RestoreTarget,
  type Staged,
  taskArguments,
  workingFolder,
} from "./stage-restore.ts";

const Journal = z.object({
  format: z.literal(2),
  jobId: z.string(),
  setId: z.string(),
  paths: z.array(z.string()),
  /** An earlier restore, which has no undo log, had left these directories half replaced. */
  brokenPaths: z.optional(z.array(z.string())),
  /** The rollback is complete, and only its working folders are left. */
  isReverted: z.optional(z.boolean()),
  /** Present once all changes are flushed. The restore is then completed instead of rolled back. */
  bases: z.optional(z.array(z.string())),
});
type Journal = z.infer<typeof Journal>;
/** Also fits the journal of release 0.3.0. */
const Broken = z.object({ format: z.optional(z.never()), paths: z.array(z.string()) });
/** The last finished job. Release 0.3.0 wrote the same fields. */
const Finished = z.object({ jobId: z.string(), setId: z.string() });

const FINISHED = "restore.json";
const CTIME_WAIT_MS_MAX = 5_000;
const TEMPORARY = [
  "plan",
  "patch",
  "steps",
  "files",
  REPLAYED,
  "supplement",
  "corrections",
  ...Object.values(WATCH_FILES),
];

export type SwapTarget = RestoreTarget & { isStopped(): boolean };

/** The id of the job's set; empty if the job has only rolled an interrupted restore back. */
export function finishedSet(folder: string, jobId: string): string | undefined {
  const finished = readChecked(join(folder, FINISHED), Finished);
  return finished?.jobId === jobId ? finished.setId : undefined;
}

export const recordFinished = (folder: string, jobId: string, setId: string): Promise<void> =>
  writeRecordAsync(join(folder, FINISHED), { jobId, setId });

/** Undefined if no undo log is needed: the file is absent, emptied by an operator, or `Broken`. */
function readJournal(path: string): Journal | "unreadable" | undefined {
  try {
    const record = readRecord(path);
    if (record.kind === "none") return undefined;
    if (record.kind === "damaged")
      return readFileSync(path, "utf8").trim() === "" ? undefined : "unreadable";
    return Broken.safeParse(record.value).success ? undefined : Journal.parse(record.value);
  } catch {
    return "unreadable";
  }
}

/** Completes an interrupted restore or rolls it back. Returns the id of a job that it rolled back. */
export async function settleInterrupted(target: RestoreTarget): Promise<string | undefined> {
  const path = restoreJournalPath(target.folder);
  const journal = readJournal(path);
  if (journal === undefined) return undefined;
  if (journal === "unreadable") {
    throw new Error(
      `cannot read the journal of an unfinished restore: check the state disk, then repeat the restore. To give up the previous files instead, empty ${path} first`,
    );
  }
  if (journal.bases !== undefined) {
    await finish(target.folder, { ...journal, bases: journal.bases });
    return undefined;
  }
  target.onProgress("Rolling back an unfinished restore");
  try {
    await using handles = new AsyncDisposableStack();
    const directories = await openWorking(
      journal.isReverted ? [] : journal.paths,
      journal.setId,
      handles,
    );
    await target.run({ kind: "revert", directories }, () => undefined);
  } catch (error) {
    throw new Error(
      `cannot roll back the unfinished restore (${describeError(error)}): repeat the restore. To give up the previous files instead, empty ${path} first`,
      { cause: error },
    );
  }
  await discardJournal(target.folder, journal);
  return journal.jobId;
}

/** The working folders go first, because they hold further links to the application's files. */
async function discardJournal(folder: string, journal: Journal): Promise<void> {
  const { paths, brokenPaths } = journal;
  const path = restoreJournalPath(folder);
  await using handles = new AsyncDisposableStack();
  const directories = await openDirectories(paths, handles);
  // On a full disk this fails, and the removal makes room.
  await writeRecordAsync(path, { ...journal, isReverted: true }).catch(() => undefined);
  for (const directory of directories) await removeTree(workingFolder(directory));
  if (brokenPaths === undefined) await rm(path);
  else await writeRecordAsync(path, { paths: brokenPaths });
  await flushDirectory(folder);
}

/** The working folders hold an undo log that is still needed. */
export const isInterrupted = (folder: string): boolean =>
  readJournal(restoreJournalPath(folder)) !== undefined;

/** Returns a warning to append to the result, or nothing. After a failure, the files are unchanged. */
export async function swapFiles(
  target: SwapTarget,
  jobId: string,
  staged: Staged,
): Promise<string> {
  const { folder, onProgress } = target;
  const { setId, origin } = staged;
  const paths = [...staged.sources.keys()];
  await using handles = new AsyncDisposableStack();
  const working = await openWorking(paths, setId, handles);
  const { directories, bases } = await taskArguments(target, staged, working, handles);
  const path = restoreJournalPath(folder);
  const brokenPaths = existsSync(path)
    ? (readChecked(path, Broken)?.paths ?? target.trees.map((tree) => tree.path))
    : undefined;
  const omitted = brokenPaths?.find(
    (one) => target.trees.some((tree) => tree.path === one) && !paths.includes(one),
  );
  if (omitted !== undefined)
    throw new Error(`an interrupted restore has changed ${omitted}: restore it too`);
  await Promise.all(working.map(requireUnused));
  const journal: Journal = { format: 2, jobId, setId, paths, brokenPaths };
  await writeRecordAsync(path, journal);
  if (!target.isStopped()) {
    await discardJournal(folder, journal);
    throw new Error("the module was started meanwhile: repeat the restore");
  }
  await leaveMountPeriod(folder, working);
  const task = { kind: "replace", directories, stateDirectory: folder } as const;
  const replace = (mounted: Bases) =>
    target.run({ ...task, bases: { ...bases, ...mounted } }, (bytes, total) =>
      onProgress(
        total === undefined ? "Checking for late changes" : progressText("Writing", bytes, total),
      ),
    );
  try {
    let result = await replace({});
    if (result.needsSource) result = (await origin.direct?.withBackup?.(replace)) ?? result;
    if (result.bases === undefined) throw new Error("the source of the restore is not available");
    await runTool("sync", "-f", ...working.map(({ root }) => root));
    const applied = { ...journal, bases: [...result.bases] };
    await writeRecordAsync(path, applied);
    await finish(folder, applied);
    return unsupportedText(result.unsupported);
  } catch (error) {
    const state = await settleInterrupted(target).then(
      (rolledBack) =>
        rolledBack === undefined ? "Repeat the restore" : "The files are as they were",
      (failure: Error) =>
        `Repeat the restore: it is unfinished (${describeError(failure.cause ?? failure)})`,
    );
    throw new Error(`${describeError(error)}. ${state}`);
  }
}

/**
 * The secondary's delta resync covers the files whose ctime shows that they changed while unmounted
 * (storage/offline-changes). A ctime that is too close to the last mount would not show that.
 */
async function leaveMountPeriod(
  folder: string,
  working: readonly WorkingDirectory[],
): Promise<void> {
  const record = readMountRecord(folder);
  if (record === null) return;
  const ctimes = await Promise.all(
    working.map(async ({ folder: one }) => (await stat(one)).ctimeMs),
  );
  const resolutionMs = ctimes.some((ms) => ms % 1000 === 0) ? 1000 : 20;
  const waitMs = mountPeriodOf(record, currentBoot()).possibleUntilMs + resolutionMs - Date.now();
  if (waitMs > 0) await sleep(Math.min(waitMs, CTIME_WAIT_MS_MAX));
}

/** Turns the working folders into a set-aside set. Safe to repeat. */
async function finish(
  folder: string,
  { jobId, setId, paths, bases }: Journal & { bases: string[] },
): Promise<void> {
  await using handles = new AsyncDisposableStack();
  const directories = await openDirectories(paths, handles);
  const parts: string[] = [];
  for (const [index, directory] of directories.entries()) {
    const part = join(directory.hidden, partName(setId, index));
    if (!(await exists(part))) await rename(workingFolder(directory), part);
    await flushDirectory(directory.hidden);
    await preferStore(folder, directory.path);
    parts.push(await openRestoreFolder(part, handles));
  }
  await runTool("rm", "-rf", ...parts.flatMap((part) => TEMPORARY.map((name) => join(part, name))));
  await registerSet(folder, { id: setId, jobId, paths, bases });
  await recordFinished(folder, jobId, setId);
  await rm(restoreJournalPath(folder), { force: true });
  await flushDirectory(folder);
}
