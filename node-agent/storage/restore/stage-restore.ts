/** Prepares a restore in place while the application runs: finds what differs, and stages it. */
import { randomBytes } from "node:crypto";
import { mkdir, readdir } from "node:fs/promises";
import { join } from "node:path";
import { bytesText } from "#model/shared/quantity-text.ts";
import type { ReplicatedTree, ReplicationEngine } from "../engine-port.ts";
import { ASIDE_FOLDER } from "../exclusions.ts";
import { RESTORE_FOLDER } from "../undo-port.ts";
import type { DeltaDirectory } from "./delta-folder.ts";
import type { RunTask } from "./delta-process.ts";
import type { Bases, TreeSource } from "./delta-source.ts";
import type { DeltaResult } from "./delta-tasks.ts";
import type { Origin, Progress, WorkingDirectory } from "./origin.ts";
import { inArchiveOrder, replayOnSkeletons } from "./replay-step.ts";
import {
  makeRestoreFolder,
  type OpenDirectory,
  openDirectories,
  openRestoreFolder,
  progressText,
  removeTree,
  requireSpace,
  withCopyProgress,
} from "./restore-disk.ts";
import { partBase } from "./restore-sets.ts";
import { NEEDS_COPY } from "./source-tree.ts";

export type RestoreTarget = {
  /** The module's folder in the state directory. */
  readonly folder: string;
  readonly trees: readonly ReplicatedTree[];
  /** Null while the directories are not mounted. */
  readonly engine: Pick<ReplicationEngine, "openSnapshot" | "closeSnapshot"> | null;
  readonly run: RunTask;
  readonly onProgress: Progress;
};

/** Lives only in the agent's memory: after a restart, the comparison is repeated. */
export type Staged = {
  readonly text: string;
  readonly setId: string;
  readonly origin: Origin;
  /** The origin was copied, with its further changes. */
  readonly isCopied: boolean;
  /** The origin is read directly, and is kept for as long as the set. */
  readonly isHeld: boolean;
  readonly sources: ReadonlyMap<string, TreeSource>;
  /** Frees the space of a restore that does not go on. */
  discard(): Promise<void>;
};

export const workingFolder = ({ hidden }: OpenDirectory): string => join(hidden, RESTORE_FOLDER);

export async function openWorking(
  paths: readonly string[],
  setId: string,
  handles: AsyncDisposableStack,
): Promise<WorkingDirectory[]> {
  const working: WorkingDirectory[] = [];
  for (const [index, one] of (await openDirectories(paths, handles)).entries()) {
    const folder = await openRestoreFolder(workingFolder(one), handles);
    working.push({ ...one, folder, base: partBase(setId, index) });
  }
  return working;
}

/** The arguments of a task, apart from a mounted backup. */
export async function taskArguments(
  { trees }: Pick<RestoreTarget, "trees">,
  { origin, isCopied, sources }: Pick<Staged, "origin" | "isCopied" | "sources">,
  working: readonly WorkingDirectory[],
  handles: AsyncDisposableStack,
): Promise<{ directories: DeltaDirectory[]; bases: Bases }> {
  const directories = working.map((one) => {
    const [tree, source] = [trees.find(({ path }) => path === one.path), sources.get(one.path)];
    if (tree === undefined || source === undefined)
      throw new Error(`${one.path} is no longer a directory of the module`);
    return { ...one, notReplicated: tree.notReplicated, source };
  });
  const own = Object.fromEntries(working.map(({ base, folder }) => [base, folder]));
  const others = isCopied ? {} : await origin.direct?.openBases(handles);
  return { directories, bases: { ...others, ...own } };
}

/** No earlier restore may be unfinished. */
export async function stageRestore(target: RestoreTarget, origin: Origin): Promise<Staged> {
  if (await shouldCopy(origin)) return await stage(target, origin, true);
  try {
    await origin.direct?.hold?.();
  } catch (error) {
    // A copy makes the set independent, so a read-only or full repository can still be restored.
    if (!(await shouldCopy({ ...origin, prefersCopy: true }))) throw error;
    return await stage(target, origin, true);
  }
  return await stage(target, origin, false).catch((error: Error) =>
    error.message === NEEDS_COPY && origin.copy !== undefined
      ? stage(target, origin, true)
      : Promise.reject(error),
  );
}

async function shouldCopy({ direct, copy, prefersCopy, sizes }: Origin): Promise<boolean> {
  if (direct === undefined || copy === undefined) return copy !== undefined;
  await using handles = new AsyncDisposableStack();
  const directories = await openDirectories([...sizes.keys()], handles);
  for (const one of directories) await removeTree(workingFolder(one));
  // Into empty directories, restic's parallel download is faster than a mount.
  const names = (await Promise.all(directories.map(({ root }) => readdir(root)))).flat();
  const areEmpty = names.every((name) => name === ASIDE_FOLDER || name === "lost+found");
  return (
    (prefersCopy === true || areEmpty) &&
    (await requireSpace(directories, sizes).then(
      () => true,
      () => false,
    ))
  );
}

async function stage(target: RestoreTarget, origin: Origin, isCopied: boolean): Promise<Staged> {
  const { engine, run, onProgress } = target;
  const { name, sizes, changes } = origin;
  const [paths, setId] = [[...sizes.keys()], randomBytes(8).toString("hex")];
  let watchId: string | undefined;
  const discard = async (): Promise<void> => {
    if (watchId !== undefined) await engine?.closeSnapshot(watchId);
    await using handles = new AsyncDisposableStack();
    for (const one of await openDirectories(paths, handles)) await removeTree(workingFolder(one));
  };
  await discard();
  try {
    await using handles = new AsyncDisposableStack();
    for (const one of await openDirectories(paths, handles))
      await makeRestoreFolder(workingFolder(one), handles);
    const working = await openWorking(paths, setId, handles);
    const direct = isCopied ? undefined : origin.direct;
    const sources = new Map<string, TreeSource>();
    const isHeld = direct?.hold !== undefined;
    let warning =
      isHeld || direct?.condition === undefined
        ? ""
        : `. Warning: the restore keeps no copy of it, and can be undone only while ${direct.condition}`;
    if (direct === undefined) warning = await copyOrigin(origin, working, sources, onProgress);
    else for (const one of working) sources.set(one.path, await direct.source(one));
    const { directories, bases } = await taskArguments(
      target,
      { origin, isCopied, sources },
      working,
      handles,
    );
    const totalBytes = [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0);
    const plan = async (mounted: Bases): Promise<DeltaResult> => {
      const task = { directories, bases: { ...bases, ...mounted } };
      if (direct !== undefined && changes !== undefined)
        await replayOnSkeletons(target, changes, task);
      // Without a watch, the files that change from now on are compared again after the stop.
      const watch = await engine?.openSnapshot({ isWatch: true });
      if (watch?.ok) watchId = watch.value.id;
      onProgress(progressText("Comparing", 0, totalBytes));
      return await run({ kind: "plan", ...task }, (bytes) =>
        onProgress(progressText("Comparing", bytes, totalBytes)),
      );
    };
    const { differingBytes = 0 } = await (direct?.withBackup?.(plan) ?? plan({}));
    const text = `${name} is ready to replace ${paths.join(", ")}; ${bytesText(differingBytes)} differ${warning}`;
    return { text, setId, origin, isCopied, isHeld, sources, discard };
  } catch (error) {
    await discard();
    throw error;
  }
}

/** Fills `sources`. Returns a warning to append, or nothing. */
async function copyOrigin(
  { sizes, copy, changes }: Origin,
  working: readonly WorkingDirectory[],
  sources: Map<string, TreeSource>,
  onProgress: Progress,
): Promise<string> {
  const downloads = join(working[0]?.folder ?? "", "changes");
  if (changes !== undefined) {
    await mkdir(downloads);
    await changes.download(downloads, onProgress);
  }
  await requireSpace(working, sizes);
  let warning = "";
  const directories: { path: string; root: string }[] = [];
  for (const one of working) {
    if (copy === undefined) break;
    const copied = await withCopyProgress(one.root, sizes.get(one.path) ?? 0, onProgress, () =>
      copy(one),
    );
    sources.set(one.path, copied.source);
    directories.push({ path: one.path, root: join(one.folder, copied.source.path) });
    warning ||= copied.warning;
  }
  if (changes === undefined) return warning;
  const roots = inArchiveOrder(changes, directories).map(({ root }) => root);
  await changes.apply(downloads, roots, onProgress);
  await removeTree(downloads);
  return warning;
}
