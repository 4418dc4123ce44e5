/** Restores a backup to a directory, without changing the application's data. */
import { lstat, mkdir, readdir, rename, rm, rmdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { readMounts } from "../../platform/proc/mounts.ts";
import { isWithin, MOUNT_TYPE } from "../../storage/fuse/mount-table.ts";
import { runInChild } from "../../storage/restore/delta-process.ts";
import type { FurtherChanges, Progress } from "../../storage/restore/origin.ts";
import { extractPath } from "../../storage/restore/replay-step.ts";
import {
  exists,
  makeRestoreFolder,
  openDestination,
  pathOf,
  removeTree,
  requireSpace,
  resolved,
  runTool,
  withCopyProgress,
} from "../../storage/restore/restore-disk.ts";
import { NEEDS_COPY } from "../../storage/restore/source-tree.ts";
import { areNested } from "../../storage/restore/tree-list.ts";
import { PARTIAL } from "../../storage/tree/copy.ts";
import type { BackupRepository } from "./backup-repository.ts";
import { backupOrigin } from "./restore-origins.ts";
import { nameOf, type RestoreSource } from "./restore-source.ts";

const NOT_FOUND = "is not in this backup: give the full path of a replicated file or folder";

async function applyChanges(
  changes: FurtherChanges | undefined,
  folder: string,
  files: string,
  onProgress: Progress,
): Promise<void> {
  if (changes === undefined) return;
  await mkdir(folder, { mode: 0o700 });
  await changes.download(folder, onProgress);
  await changes.apply(
    folder,
    changes.paths.map((path) => join(files, path)),
    onProgress,
  );
  await removeTree(folder);
}

/** Also considers the directories of other modules, while they are mounted. */
export function requireOutside(path: string, directories: readonly string[]): void {
  const mounted = readMounts().flatMap((mount) => (mount.type === MOUNT_TYPE ? mount.path : []));
  const inside = [...directories, ...mounted].find((one) =>
    isWithin(resolved(path), resolved(one)),
  );
  if (inside !== undefined)
    throw new Error(`${path} is in the replicated directory ${inside}: use another path`);
}

/** The files get their final names only when all of them are on the disk. */
export async function restoreToDirectory(
  repository: BackupRepository,
  source: RestoreSource,
  destination: string,
  nodeId: string,
  options: {
    readonly path?: string | undefined;
    readonly onProgress?: Progress;
    /** The module's folder in the state directory. With it, one path of an archive needs no copy of the base. */
    readonly folder?: string;
  } = {},
): Promise<string> {
  const { backup, changes } = source;
  const { onProgress = () => undefined, folder } = options;
  const only = options.path && resolve(options.path);
  // Further changes can move any file to that path, so a copy needs all of the base.
  const included = changes === undefined ? only : undefined;
  const bytes =
    included === undefined
      ? await repository.size(backup)
      : (await repository.describe(backup, [included])).sizes.get(included);
  if (bytes === undefined || (only && changes?.paths.every((one) => !areNested(one, only))))
    throw new Error(`${only} ${NOT_FOUND}`);
  const path = resolved(destination);
  await using handles = new AsyncDisposableStack();
  // The application's user may own the destination, so it is used only through a descriptor.
  const to = pathOf(handles.use(await openDestination(destination)));
  if ((await readdir(to)).some((name) => name !== PARTIAL && name !== "lost+found")) {
    throw new Error(`${path} is not empty: use a new directory`);
  }
  const partial = join(to, PARTIAL);
  await removeTree(partial);
  // The descriptor's own path is a symlink, which restic would try to replace.
  const files = join(await makeRestoreFolder(partial, handles), "files");
  await mkdir(files);
  const copy = async (): Promise<string> => {
    await requireSpace([{ path, root: to }], new Map([[path, bytes]]));
    const text = await withCopyProgress(to, bytes, onProgress, () =>
      repository.restore(backup, files, included),
    );
    await applyChanges(changes, join(files, "../changes"), files, onProgress);
    return text;
  };
  const extract = async (): Promise<string> => {
    if (!only || changes === undefined || folder === undefined) return await copy();
    const work = join(files, "../work");
    const origin = await backupOrigin({ repository, folder }, source, changes.paths);
    const runner = { run: runInChild, onProgress };
    const text = await extractPath(runner, origin, { path: only, to: files, work }).catch(
      (error: Error) => (error.message === NEEDS_COPY ? null : Promise.reject(error)),
    );
    await removeTree(work);
    return text ?? (await copy());
  };
  const restore = async (): Promise<string> => {
    const text = await extract();
    if (only !== undefined) await keepOnly(files, only);
    return text;
  };
  const warning = await restore().catch(async (error: unknown) => {
    await removeTree(partial);
    throw error;
  });
  await runTool("sync", "-f", to);
  for (const name of await readdir(files)) await rename(join(files, name), join(to, name));
  await rmdir(files);
  await rmdir(partial);
  await runTool("sync", to);
  if (only !== undefined)
    return `${nameOf(source)}: ${only} is restored as ${join(destination, only)} on ${nodeId}${warning}`;
  return `${nameOf(source)} is restored below ${destination} on ${nodeId}${warning}`;
}

/** Removes all but `path`, which may have come into being only through further changes. */
async function keepOnly(files: string, path: string): Promise<void> {
  let parent = files;
  for (const name of path.split("/").filter((part) => part !== "")) {
    if (!(await lstat(parent)).isDirectory() || !(await exists(join(parent, name))))
      throw new Error(`${path} ${NOT_FOUND}`);
    const others = (await readdir(parent, "buffer")).filter((one) => String(one) !== name);
    for (const other of others)
      await rm(Buffer.concat([Buffer.from(`${parent}/`), other]), { recursive: true });
    parent = join(parent, name);
  }
}
