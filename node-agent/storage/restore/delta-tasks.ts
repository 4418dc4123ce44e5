/** The blocking parts of a restore in place. delta-main.ts runs them in a child process. */

import { closeSync, mkdirSync, openSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { syncfs } from "../../platform/linux/file.ts";
import { incompleteMarker } from "../change-log/incomplete-marker.ts";
import { invalidateRollbackLog } from "../change-log/rollback-state.ts";
import type { CopyCounts } from "../tree/copy.ts";
import { removeEntry } from "../tree/remove.ts";
import { bytesOf, checkCall, showPath, treeAt } from "../tree/tree.ts";
import { withDirectory } from "../tree/with-directory.ts";
import { UndoSet } from "../undo/undo-set.ts";
import { UndoWriter } from "../undo/undo-writer.ts";
import { requireRestored } from "./check-restored.ts";
import { revert, StepApplier } from "./delta-apply.ts";
import { exportTree } from "./delta-export.ts";
import { type Extraction, extractReplayed } from "./delta-extract.ts";
import { type DeltaDirectory, DeltaFolder, type OnStep } from "./delta-folder.ts";
import { PLANNED, planDirectory } from "./delta-plan.ts";
import { listReplayed, type ReplayListing } from "./delta-replay.ts";
import { type Bases, openUndoLog, SourceReader } from "./delta-source.ts";
import type { Planned } from "./delta-stager.ts";
import { listSteps, NeedsSource, type StepList } from "./delta-steps.ts";
import { deleteDoomed, HELD, type Holding, Survey } from "./delta-survey.ts";
import { coveredBy } from "./grafts.ts";
import type { Entry } from "./tree-list.ts";
import { ListWriter, readList } from "./tree-list.ts";

type FolderTask = {
  readonly kind: "plan" | "replace" | "survey" | "delete";
  readonly directories: readonly DeltaDirectory[];
  readonly bases: Bases;
  /** The module's state directory, whose rollback log `replace` and `delete` invalidate. */
  readonly stateDirectory?: string;
  /** One for each directory, if `survey` is to list the previous files. */
  readonly holdings?: readonly Holding[] | undefined;
};

export type DeltaTask =
  | FolderTask
  | ({ readonly kind: "replay" } & ReplayListing)
  | ({ readonly kind: "extract" } & Extraction)
  | {
      readonly kind: "revert";
      readonly directories: readonly Pick<DeltaDirectory, "root" | "folder">[];
    }
  /** Follows a `revert`, and makes the plan usable again. */
  | {
      readonly kind: "reset";
      readonly directories: readonly Pick<DeltaDirectory, "root" | "folder">[];
    }
  | {
      readonly kind: "export";
      readonly copies: readonly { readonly base: string; readonly to: string }[];
      readonly bases: Bases;
      readonly suffix: string;
    };

export type DeltaResult = {
  readonly differingBytes?: number;
  /** The full paths that a `plan` decides, with Latin-1 below their directories. */
  readonly covered?: readonly string[];
  /** For each directory: the space that a `plan` stages, or the growth that a `survey` finds. */
  readonly spaceBytes?: readonly number[];
  /** `replace` has changed nothing, and must be repeated with the backup mounted. */
  readonly needsSource?: boolean;
  /** What the previous tree is stored relative to. */
  readonly bases?: readonly string[];
  /** A file whose extended attributes could not be stored. */
  readonly unsupported?: string | undefined;
  readonly counts?: readonly CopyCounts[];
  /** The files that `export` has left out, because their source is gone. */
  readonly lost?: { readonly count: number; readonly example: string } | undefined;
};

/** Reports the bytes that are done, and their total if the task knows it. `replay` reports its time. */
export type OnBytes = (bytes: number, totalBytes?: number) => void;

export async function runDeltaTask(task: DeltaTask, onBytes: OnBytes): Promise<DeltaResult> {
  if (task.kind === "replay") {
    await listReplayed(task, onBytes);
    return {};
  }
  if (task.kind === "extract") return { unsupported: await extractReplayed(task, onBytes) };
  if (task.kind === "export") {
    using source = new SourceReader(task.bases);
    let lost: DeltaResult["lost"];
    const onLost = (path: string): void => {
      lost = { count: (lost?.count ?? 0) + 1, example: lost?.example ?? showPath(bytesOf(path)) };
    };
    const counts: CopyCounts[] = [];
    for (const { base, to: destination } of task.copies) {
      const entries = (): Generator<Entry> => source.entries({ kind: "set", base }, () => false);
      counts.push(await exportTree(source, { entries, destination, suffix: task.suffix, onLost }));
    }
    return { counts, lost };
  }
  if (task.kind === "revert") {
    for (const directory of task.directories) {
      withUndoSet(directory, ({ logs }) => {
        for (const log of logs) log.load();
        for (const log of logs) revert(log, directory.folder, () => onBytes(0));
      });
    }
    return {};
  }
  if (task.kind === "reset") {
    for (const directory of task.directories) resetWorkingFiles(directory);
    return {};
  }
  return await runOnFolders(task, onBytes);
}

async function runOnFolders(task: FolderTask, onBytes: OnBytes): Promise<DeltaResult> {
  let doneBytes = 0;
  let totalBytes: number | undefined;
  const onStep: OnStep = (bytes) => {
    doneBytes += bytes;
    onBytes(doneBytes, totalBytes);
  };
  using stack = new DisposableStack();
  if (task.kind === "plan") for (const directory of task.directories) createWorkingFiles(directory);
  const folders = task.directories.map((one) =>
    stack.use(new DeltaFolder(one, task.bases, onStep)),
  );
  if (task.kind === "plan") {
    const plans: Awaited<ReturnType<typeof planDirectory>>[] = [];
    for (const folder of folders) plans.push(await planDirectory(folder));
    // Whatever is flushed now need not be flushed while the service is down.
    for (const { patchFd } of folders) checkCall(syncfs(patchFd), "syncfs");
    const differingBytes = plans.reduce((sum, plan) => sum + plan.differingBytes, 0);
    const covered = folders.flatMap((folder) =>
      coveredBy(readList(folder.file("plan"))).map((path) => join(folder.directory.path, path)),
    );
    return { differingBytes, covered, spaceBytes: plans.map(({ stagedBytes }) => stagedBytes) };
  }
  if (task.kind === "survey") return await survey(folders, task.holdings);
  if (task.kind === "delete") {
    beforeFirstChange(task);
    for (const folder of folders) deleteDoomed(folder);
    return {};
  }
  try {
    const lists: { folder: DeltaFolder; list: StepList }[] = [];
    for (const folder of folders) lists.push({ folder, list: await listSteps(folder) });
    [doneBytes, totalBytes] = [0, lists.reduce((sum, { list }) => sum + list.writtenBytes, 0)];
    let unsupported: string | undefined;
    beforeFirstChange(task);
    for (const { folder, list } of lists) {
      const { directory } = folder;
      // The state that the undo log leads back to must survive a power cut too.
      checkCall(syncfs(folder.patchFd), "syncfs");
      withUndoSet(directory, (set) => {
        for (const log of set.logs) {
          log.load();
          const applier = new StepApplier(folder, list, new UndoWriter(set, log, () => false));
          applier.run();
          if (applier.unsupported !== undefined)
            unsupported ??= join(directory.path, showPath(bytesOf(applier.unsupported)));
        }
      });
      requireRestored(folder);
    }
    return { bases: [...new Set(lists.flatMap(({ list }) => list.bases))], unsupported };
  } catch (error) {
    if (error instanceof NeedsSource) return { needsSource: true };
    throw error;
  }
}

async function survey(
  folders: readonly DeltaFolder[],
  holdings: FolderTask["holdings"],
): Promise<DeltaResult> {
  const [spaceBytes, bases]: [number[], string[]] = [[], []];
  for (const [index, folder] of folders.entries()) {
    const [found, holding] = [new Survey(folder), holdings?.[index]];
    if (holding !== undefined) bases.push(...(await found.hold(holding)));
    found.listDoomed();
    spaceBytes.push(found.growthBytes);
    if (holding !== undefined) checkCall(syncfs(folder.patchFd), "syncfs");
  }
  return { spaceBytes, bases: [...new Set(bases)] };
}

/** The promotion would roll an interrupted resync back, over the restored files. */
function beforeFirstChange({ stateDirectory }: FolderTask): void {
  if (stateDirectory !== undefined && incompleteMarker(stateDirectory).isSet())
    invalidateRollbackLog(stateDirectory, "a backup was restored");
}

function resetWorkingFiles(directory: Pick<DeltaDirectory, "root" | "folder">): void {
  const path = (name: string): string => join(directory.folder, name);
  const changed = new Set<string | undefined>();
  withUndoSet(directory, ({ logs }) => {
    for (const log of logs) log.load();
    for (const log of logs) for (const [inode] of log.allInodes()) changed.add(inode);
  });
  {
    using plan = new ListWriter<Planned>(path("plan.new"));
    for (const entry of readList<Planned>(path("plan"))) {
      const { reuse } = entry;
      const isVoid = changed.has(reuse?.inode);
      plan.add({
        ...entry,
        reuse: reuse && {
          ...reuse,
          isVoid: isVoid || reuse.isVoid,
          isRetried: reuse.ranges.length > 0,
        },
      });
    }
    plan.flush();
  }
  renameSync(path("plan.new"), path("plan"));
  const unplanned = readdirSync(path("files")).filter((name) => !name.startsWith(PLANNED));
  for (const name of ["kept", HELD, ...unplanned.map((one) => `files/${one}`)])
    withDirectory(`${directory.folder}/.`, (fd) => removeEntry(treeAt(fd), Buffer.from(name)));
  createUndoLog(directory);
}

function withUndoSet(
  { root, folder, mode }: Pick<DeltaDirectory, "root" | "folder" | "mode">,
  use: (set: UndoSet) => void,
): void {
  using stack = new DisposableStack();
  const rootFd = stack.adopt(openSync(root, "r"), closeSync);
  const set = UndoSet.openRequired((own) => [openUndoLog(folder, rootFd, own)], mode !== undefined);
  use(stack.adopt(set, () => set.release()));
}

function createWorkingFiles(directory: DeltaDirectory): void {
  mkdirSync(join(directory.folder, "files"));
  writeFileSync(join(directory.folder, "patch"), "");
  createUndoLog(directory);
}

function createUndoLog(directory: Pick<DeltaDirectory, "root" | "folder">): void {
  mkdirSync(join(directory.folder, "kept"));
  for (const name of ["journal", "blocks"]) writeFileSync(join(directory.folder, name), "");
  withUndoSet(directory, ({ logs }) => {
    for (const log of logs) log.commit();
  });
}
