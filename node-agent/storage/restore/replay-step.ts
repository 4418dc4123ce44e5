/** The agent's side of a replay on skeletons, for a restore in place or of one path. */
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { utcText } from "#model/shared/utc-text.ts";
import type { RunTask } from "./delta-process.ts";
import type { ReplayedTrees, ReplayListing } from "./delta-replay.ts";
import { SKELETON } from "./delta-source.ts";
import type { FurtherChanges, Origin, Progress } from "./origin.ts";
import { progressText, removeTree, unsupportedText } from "./restore-disk.ts";
import { needsCopy } from "./restore-error.ts";

type Runner = { readonly run: RunTask; readonly onProgress: Progress };

export const replayText = (reachedMs: number): string =>
  `Replaying the archive: at ${utcText(reachedMs)}`;

/** The module may list its directories in another order by now. */
export const inArchiveOrder = <T extends { readonly path: string }>(
  { paths }: FurtherChanges,
  directories: readonly T[],
): T[] =>
  paths.map((path) => {
    const directory = directories.find((one) => one.path === path);
    if (directory === undefined) throw new Error(`the archive also needs the directory ${path}`);
    return directory;
  });

export async function replayOnSkeletons(
  { run, onProgress }: Runner,
  changes: FurtherChanges,
  task: Pick<ReplayListing, "directories" | "bases" | "usesReserve">,
): Promise<void> {
  const { logs, untilMs } = changes;
  const directories = inArchiveOrder(changes, task.directories);
  onProgress("Replaying the archive");
  await run({ kind: "replay", ...task, directories, logs, untilMs }, (reachedMs) =>
    onProgress(replayText(reachedMs)),
  );
  for (const { work } of directories) await removeTree(join(work, SKELETON));
}

/**
 * Calls `use` while the base and the logs are mounted. `work` is a new folder. Rejects with
 * `needsCopy` before that call.
 */
export async function withReplayedTrees<T>(
  runner: Runner,
  { direct, changes, paths }: Origin,
  work: string,
  use: (trees: ReplayedTrees) => Promise<T>,
): Promise<T> {
  if (direct?.withBackup === undefined || changes === undefined) throw needsCopy();
  const directories: ReplayListing["directories"][number][] = [];
  for (const [index, one] of paths.entries()) {
    const folder = join(work, `${index}`);
    await mkdir(folder, { recursive: true });
    const host = { path: one.storedAt, folder, base: "", root: folder, hidden: folder };
    const source = await direct.source({ ...one, work: folder, host, isExact: false });
    directories.push({ path: one.storedAt, work: folder, source });
  }
  return await direct.withBackup(async (bases) => {
    await replayOnSkeletons(runner, changes, { directories, bases });
    return await use({ directories, bases });
  });
}

/**
 * Writes `path` below `to`, and nothing else of the base. `work` is a new folder on the same file
 * system. Returns a warning to append, or nothing. Rejects with `needsCopy` before it writes to `to`.
 */
export async function extractPath(
  runner: Runner,
  origin: Origin,
  { path, to, work }: Readonly<Record<"path" | "to" | "work", string>>,
): Promise<string> {
  const { unsupported } = await withReplayedTrees(runner, origin, work, (trees) =>
    runner.run({ kind: "extract", ...trees, path, to }, (bytes, totalBytes = 0) =>
      runner.onProgress(progressText("Copying", bytes, totalBytes)),
    ),
  );
  return unsupportedText(unsupported);
}
