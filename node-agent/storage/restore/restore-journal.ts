/**
 * The journal of a restore in place keeps the module from starting until the directories hold either
 * the restored files or, after a rollback, the previous ones.
 */

import { existsSync, readFileSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod/mini";
import { describeError } from "#model/shared/describe-error.ts";
import { readRecord, writeRecordAsync } from "../../platform/atomic-file.ts";
import {
  fullWantedMarker,
  incompleteMarker,
  restoreJournalPath,
  unservedMarker,
} from "../change-log/incomplete-marker.ts";
import { invalidateRollbackLog } from "../change-log/rollback-state.ts";
import { flushDirectory } from "../directories/records.ts";
import { preferStore } from "../files/file-records.ts";
import { isWithin } from "../fuse/mount-table.ts";
import { WATCH_FILES } from "../undo-port.ts";
import { HELD } from "./delta-survey.ts";
import { exists, openDirectories, openRestoreFolder, removeTree, runTool } from "./restore-disk.ts";
import { partName, readChecked, registerSet, restoreSets } from "./restore-sets.ts";
import { openWorking, type RestoreTarget, STAGED, workingFolder } from "./working-folders.ts";

const Broken = z.object({
  /** A restore without an undo log has left these directories half replaced. */
  paths: z.array(z.string()),
  /** The parts of them that it has touched. Default: all. */
  covered: z.optional(z.array(z.string())),
  /** The set with their files from before that restore. Empty if those were given up. */
  previousSetId: z.optional(z.string()),
});
type Broken = z.infer<typeof Broken>;
/** Also fits the journal of release 0.3.0. */
const BrokenJournal = z.extend(Broken, { format: z.optional(z.never()) });

const Journal = z.object({
  format: z.literal(2),
  jobId: z.string(),
  setId: z.string(),
  paths: z.array(z.string()),
  /** What the journal becomes after a rollback. */
  brokenPaths: z.optional(Broken.shape.paths),
  covered: Broken.shape.covered,
  previousSetId: Broken.shape.previousSetId,
  /** The folders `HELD` are complete, and become the set `previousSetId` with these bases. */
  previousBases: z.optional(z.array(z.string())),
  /** The present files are those of an unfinished resync or restore. */
  isIncomplete: z.optional(z.boolean()),
  /** This restore replaces only half-restored files, so it leaves no set of its own. */
  leavesNoSet: z.optional(z.boolean()),
  /** The rollback is complete, and only its working folders are left. */
  isReverted: z.optional(z.boolean()),
  /** Present once all changes are flushed. The restore is then completed instead of rolled back. */
  bases: z.optional(z.array(z.string())),
});
export type Journal = z.infer<typeof Journal>;

/** The last finished job. `setId` is empty if it has left no set. */
const Finished = z.object({
  jobId: z.string(),
  setId: z.string(),
  isDiscarded: z.optional(z.boolean()),
});
type Finished = z.infer<typeof Finished>;

const FINISHED = "restore.json";
const TEMPORARY = [
  "plan",
  "patch",
  "steps",
  "files",
  "work",
  "doomed",
  STAGED,
  ...Object.values(WATCH_FILES),
];
/** The temporary files of release 0.4.0, whose restore this one may complete. */
const RELEASED_TEMPORARY = ["replayed", "supplement", "corrections"];

export function finishedJob(folder: string, jobId: string): Finished | undefined {
  const finished = readChecked(join(folder, FINISHED), Finished);
  return finished?.jobId === jobId ? finished : undefined;
}

export const recordFinished = (folder: string, finished: Finished): Promise<void> =>
  writeRecordAsync(join(folder, FINISHED), finished);

export const writeJournal = (folder: string, journal: Journal | Broken): Promise<void> =>
  writeRecordAsync(restoreJournalPath(folder), journal);

/** Undefined if no undo log is needed: the file is absent, emptied by an operator, or `Broken`. */
function readJournal(folder: string): Journal | "unreadable" | undefined {
  const path = restoreJournalPath(folder);
  try {
    const record = readRecord(path);
    if (record.kind === "none") return undefined;
    if (record.kind === "damaged")
      return readFileSync(path, "utf8").trim() === "" ? undefined : "unreadable";
    return BrokenJournal.safeParse(record.value).success ? undefined : Journal.parse(record.value);
  } catch {
    return "unreadable";
  }
}

/** The working folders hold an undo log that is still needed. */
export const isInterrupted = (folder: string): boolean => readJournal(folder) !== undefined;

/** The directories that no undo log can repair. Undefined if there are none. */
export function readBroken({
  folder,
  trees,
}: Pick<RestoreTarget, "folder" | "trees">): Broken | undefined {
  const journal = readJournal(folder);
  if (typeof journal === "object")
    return (
      journal.brokenPaths && {
        paths: journal.brokenPaths,
        covered: journal.covered,
        previousSetId: journal.previousSetId,
      }
    );
  const path = restoreJournalPath(folder);
  if (!existsSync(path)) return undefined;
  const broken = journal === undefined ? readChecked(path, BrokenJournal) : undefined;
  return broken ?? { paths: trees.map((tree) => tree.path) };
}

const isCovered = (path: string, by: readonly string[]): boolean =>
  by.some((one) => isWithin(path, one));

/** An earlier attempt has given up the previous files at all these paths, or has put them in its set. */
export function areOnlyRemains(target: RestoreTarget, covered: readonly string[]): boolean {
  const broken = readBroken(target);
  if (broken?.previousSetId === undefined) return false;
  return covered.every((path) => isCovered(path, broken.covered ?? broken.paths));
}

/** The replicated paths that would stay half replaced after a restore of `covered`. */
export function leftBroken(target: RestoreTarget, covered: readonly string[]): string[] {
  const broken = readBroken(target);
  const replicated = target.trees.map(({ path }) => path);
  return (broken?.covered ?? broken?.paths ?? []).filter(
    (path) => isCovered(path, replicated) && !isCovered(path, covered),
  );
}

/** The job whose changes a rollback would take back. */
export function revertibleJob(folder: string): string | undefined {
  const journal = readJournal(folder);
  const isRevertible =
    typeof journal === "object" && !journal.bases && journal.previousSetId === undefined;
  return isRevertible ? journal.jobId : undefined;
}

/** Stands in for a journal that cannot be read, from the working folders that have an undo log. */
async function rebuildJournal({ trees }: RestoreTarget): Promise<Journal> {
  await using handles = new AsyncDisposableStack();
  const all = trees.map(({ path }) => path);
  const paths: string[] = [];
  for (const one of await openDirectories(all, handles))
    if (await exists(join(workingFolder(one), "steps"))) paths.push(one.path);
  return { format: 2, jobId: "", setId: "", paths, brokenPaths: all };
}

export type Settling = {
  /** If the rollback fails, its folders are renamed, and the directories stay half replaced. */
  readonly mayGiveUp?: boolean | undefined;
  /** The set of a restore that goes on, and whose plan therefore stays. */
  readonly resumedSetId?: string | undefined;
};

/** Completes an interrupted restore or rolls it back. Returns the id of a job whose files it has brought back. */
export async function settleInterrupted(
  target: RestoreTarget,
  { mayGiveUp, resumedSetId }: Settling = {},
): Promise<string | undefined> {
  const { folder } = target;
  const stored = readJournal(folder);
  if (stored === undefined) return undefined;
  const journal = stored === "unreadable" ? await rebuildJournal(target) : stored;
  if (journal.bases !== undefined) {
    await finish(folder, { ...journal, bases: journal.bases });
    return undefined;
  }
  target.onProgress("Rolling back an unfinished restore");
  try {
    await publishPrevious(folder, journal);
    await runOnWorking(target, "revert", journal.isReverted ? [] : journal.paths);
  } catch (error) {
    if (mayGiveUp) return await giveUp(folder, journal);
    throw new Error(
      `cannot roll back the unfinished restore (${describeError(error)}): repeat the restore, or add --discard to give up the files from before it`,
      { cause: error },
    );
  }
  await closeJournal(target, journal, resumedSetId === journal.setId && !journal.isReverted);
  return journal.previousSetId === undefined ? journal.jobId : undefined;
}

async function runOnWorking(
  { run }: RestoreTarget,
  kind: "revert" | "reset",
  paths: readonly string[],
): Promise<void> {
  await using handles = new AsyncDisposableStack();
  await run({ kind, directories: await openWorking(paths, "", handles) }, () => undefined);
}

/** Follows a rollback. The working folders go first, because they hold further links to the application's files. */
export async function closeJournal(
  target: RestoreTarget,
  journal: Journal,
  keepsPlan = false,
): Promise<void> {
  const { folder } = target;
  const { paths, brokenPaths, covered, previousSetId } = journal;
  // On a full disk this fails, and the removal makes room.
  await writeJournal(folder, { ...journal, isReverted: true }).catch(() => undefined);
  const isReset =
    keepsPlan &&
    (await runOnWorking(target, "reset", paths).then(
      () => true,
      () => false,
    ));
  await using handles = new AsyncDisposableStack();
  for (const one of await openDirectories(isReset ? [] : paths, handles))
    await removeTree(workingFolder(one));
  if (brokenPaths === undefined) await rm(restoreJournalPath(folder));
  else await writeJournal(folder, { paths: brokenPaths, covered, previousSetId });
  await flushDirectory(folder);
}

/** Keeps the working folders under another name, because they hold the files that the restore had removed. */
async function giveUp(folder: string, { paths, brokenPaths = [] }: Journal): Promise<undefined> {
  await using handles = new AsyncDisposableStack();
  for (const one of await openDirectories(paths, handles)) {
    const working = workingFolder(one);
    if (await exists(working)) await rename(working, `${working}-failed-${Date.now()}`);
  }
  await writeJournal(folder, { paths: [...new Set([...paths, ...brokenPaths])] });
  return undefined;
}

/** Ends a restore that the peer has overtaken, so that a resync can replace this copy. */
export async function abandonInterrupted(target: RestoreTarget): Promise<void> {
  const { folder } = target;
  fullWantedMarker(folder).set();
  await settleInterrupted(target, { mayGiveUp: true });
  if (!existsSync(restoreJournalPath(folder))) return;
  // Like the target of an unfinished resync, the half-replaced copy must not serve.
  incompleteMarker(folder).set();
  invalidateRollbackLog(folder, "a restore has not finished");
  await rm(restoreJournalPath(folder));
  await flushDirectory(folder);
}

/** Renames the folder `inside` of each working folder to a part of the set, and returns the parts. Safe to repeat. */
async function moveToParts(
  paths: readonly string[],
  setId: string,
  inside: string,
  handles: AsyncDisposableStack,
): Promise<string[]> {
  const parts: string[] = [];
  for (const [index, directory] of (await openDirectories(paths, handles)).entries()) {
    const part = join(directory.hidden, partName(setId, index));
    if (!(await exists(part))) await rename(join(workingFolder(directory), inside), part);
    await flushDirectory(directory.hidden);
    parts.push(await openRestoreFolder(part, handles));
  }
  return parts;
}

/** Safe to repeat. */
export async function publishPrevious(folder: string, journal: Journal): Promise<void> {
  const { jobId, paths, previousSetId: id, previousBases: bases } = journal;
  if (!id || bases === undefined) return;
  await using handles = new AsyncDisposableStack();
  await moveToParts(paths, id, HELD, handles);
  await registerSet(folder, { id, jobId, paths, bases, isIncomplete: journal.isIncomplete });
}

/** Turns the working folders into a set-aside set. Safe to repeat. */
export async function finish(
  folder: string,
  journal: Journal & { bases: string[] },
): Promise<void> {
  const { jobId, setId, paths, bases, previousSetId = "", leavesNoSet } = journal;
  await using handles = new AsyncDisposableStack();
  for (const path of paths) {
    await preferStore(folder, path);
    unservedMarker(folder, path).set();
  }
  if (leavesNoSet) {
    for (const one of await openDirectories(paths, handles)) await removeTree(workingFolder(one));
    // An undo of this job must find the files from before the first attempt.
    const previous = (await restoreSets(folder)).find(({ id }) => id === previousSetId);
    if (previous !== undefined) await registerSet(folder, { ...previous, jobId });
    await recordFinished(folder, {
      jobId,
      setId: previous?.id ?? "",
      isDiscarded: previous === undefined,
    });
  } else {
    const parts = await moveToParts(paths, setId, "", handles);
    const names = [...TEMPORARY, ...RELEASED_TEMPORARY];
    await runTool("rm", "-rf", ...parts.flatMap((part) => names.map((name) => join(part, name))));
    await registerSet(folder, {
      id: setId,
      jobId,
      paths,
      bases,
      isIncomplete: journal.isIncomplete,
    });
    await recordFinished(folder, { jobId, setId });
  }
  await rm(restoreJournalPath(folder), { force: true });
  await flushDirectory(folder);
}
