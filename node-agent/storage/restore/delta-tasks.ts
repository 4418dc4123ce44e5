/** The blocking parts of a restore in place. delta-main.ts runs them in a child process. */
import { closeSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { syncfs } from "../../platform/linux/file.ts";
import { incompleteMarker } from "../change-log/incomplete-marker.ts";
import { invalidateRollbackLog } from "../change-log/rollback-state.ts";
import type { CopyCounts } from "../tree/copy.ts";
import { bytesOf, checkCall, showPath } from "../tree/tree.ts";
import { UndoSet } from "../undo/undo-set.ts";
import { UndoWriter } from "../undo/undo-writer.ts";
import { revert, StepApplier } from "./delta-apply.ts";
import { exportTree } from "./delta-export.ts";
import { type Extraction, extractReplayed } from "./delta-extract.ts";
import { type DeltaDirectory, DeltaFolder, type OnStep } from "./delta-folder.ts";
import { planDirectory } from "./delta-plan.ts";
import { listReplayed, type ReplayListing } from "./delta-replay.ts";
import { type Bases, openUndoLog, SourceReader } from "./delta-source.ts";
import { listSteps, NeedsSource, type StepList } from "./delta-steps.ts";
import type { Entry } from "./tree-list.ts";

export type DeltaTask =
  | {
      readonly kind: "plan" | "replace";
      readonly directories: readonly DeltaDirectory[];
      readonly bases: Bases;
      /** The module's state directory, whose rollback log `replace` invalidates. */
      readonly stateDirectory?: string;
    }
  | ({ readonly kind: "replay" } & ReplayListing)
  | ({ readonly kind: "extract" } & Extraction)
  | {
      readonly kind: "revert";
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
  let doneBytes = 0;
  let totalBytes: number | undefined;
  const onStep: OnStep = (bytes) => {
    doneBytes += bytes;
    onBytes(doneBytes, totalBytes);
  };
  using stack = new DisposableStack();
  if (task.kind === "export") {
    const source = stack.use(new SourceReader(task.bases));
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
        for (const log of logs) revert(log, directory.folder, () => onStep(0));
      });
    }
    return {};
  }
  if (task.kind === "plan") for (const directory of task.directories) createWorkingFiles(directory);
  const folders = task.directories.map((one) =>
    stack.use(new DeltaFolder(one, task.bases, onStep)),
  );
  if (task.kind === "plan") {
    let differingBytes = 0;
    for (const folder of folders) differingBytes += await planDirectory(folder);
    // Whatever is flushed now need not be flushed while the service is down.
    for (const { patchFd } of folders) checkCall(syncfs(patchFd), "syncfs");
    return { differingBytes };
  }
  try {
    const lists: { folder: DeltaFolder; list: StepList }[] = [];
    for (const folder of folders) lists.push({ folder, list: await listSteps(folder) });
    [doneBytes, totalBytes] = [0, lists.reduce((sum, { list }) => sum + list.writtenBytes, 0)];
    let unsupported: string | undefined;
    // The promotion would roll an interrupted resync back, over the restored files.
    if (task.stateDirectory !== undefined && incompleteMarker(task.stateDirectory).isSet())
      invalidateRollbackLog(task.stateDirectory, "a backup was restored");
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
    }
    return { bases: [...new Set(lists.flatMap(({ list }) => list.bases))], unsupported };
  } catch (error) {
    if (error instanceof NeedsSource) return { needsSource: true };
    throw error;
  }
}

function withUndoSet(
  { root, folder }: Pick<DeltaDirectory, "root" | "folder">,
  use: (set: UndoSet) => void,
): void {
  using stack = new DisposableStack();
  const rootFd = stack.adopt(openSync(root, "r"), closeSync);
  const set = UndoSet.openRequired((own) => [openUndoLog(folder, rootFd, own)]);
  use(stack.adopt(set, () => set.release()));
}

function createWorkingFiles(directory: DeltaDirectory): void {
  for (const name of ["files", "kept"]) mkdirSync(join(directory.folder, name));
  for (const name of ["patch", "journal", "blocks"])
    writeFileSync(join(directory.folder, name), "");
  withUndoSet(directory, ({ logs }) => {
    for (const log of logs) log.commit();
  });
}
