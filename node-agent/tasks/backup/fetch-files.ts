/** Restores a backup to a directory, without changing the application's data. */
import { lstat, mkdir, readdir, rename, rm, rmdir } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { areNested } from "#model/backup/match-paths.ts";
import { readMounts } from "../../platform/proc/mounts.ts";
import { DIRECTORY, openSafely } from "../../platform/safe-path.ts";
import { isWithin, MOUNT_TYPE } from "../../storage/fuse/mount-table.ts";
import { runInChild } from "../../storage/restore/delta-process.ts";
import type { ImageTask } from "../../storage/restore/image-copy-main.ts";
import type { FurtherChanges, Progress } from "../../storage/restore/origin.ts";
import { extractPath } from "../../storage/restore/replay-step.ts";
import {
  exists,
  makeRestoreFolder,
  openDestination,
  pathOf,
  removeTree,
  requireComplete,
  requireSpace,
  resolved,
  runTool,
  withCopyProgress,
} from "../../storage/restore/restore-disk.ts";
import { obstacleOf } from "../../storage/restore/restore-error.ts";
import { EMPTY_TALLY } from "../../storage/restore/tally.ts";
import { PARTIAL } from "../../storage/tree/copy.ts";
import type { BackupRepository } from "./backup-repository.ts";
import { copyFromImage, copyFromMountedImage, imageWith, recordRestore } from "./machine-files.ts";
import { copySingleFile, relocate, relocatedIn, storedPartOf } from "./relocated-paths.ts";
import { backupOrigin } from "./restore-origins.ts";
import { nameOf, type RestoreSource } from "./restore-source.ts";

const NOT_FOUND = "is not in this backup: give the full path of a replicated file or folder";

async function applyChanges(
  changes: FurtherChanges | undefined,
  folder: string,
  files: string,
  onProgress: Progress,
): Promise<number | undefined> {
  if (changes === undefined) return undefined;
  await mkdir(folder, { mode: 0o700 });
  await changes.download(folder, onProgress);
  const names = await changes.apply(
    folder,
    changes.paths.map((path) => join(files, path)),
    onProgress,
  );
  await removeTree(folder);
  return names;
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

type FetchOptions = {
  readonly path?: string | undefined;
  readonly onProgress?: Progress;
  /** The module's folder in the state directory. With it, one path of an archive needs no copy of the base, and may be inside a machine. */
  readonly folder?: string;
  /** Only checks the source, the destination and the space. */
  readonly isCheck?: boolean | undefined;
};

/** Undefined if the backup lacks the path. */
async function bytesToCopy(
  repository: BackupRepository,
  { backup, changes }: RestoreSource,
  only: string | undefined,
): Promise<number | undefined> {
  if (only !== undefined && !backup.paths.some(({ storedAt }) => areNested(storedAt, only)))
    return undefined;
  // Further changes can move any file to that path, so a copy needs all of the base.
  if (only === undefined || changes !== undefined) return await repository.size(backup);
  return (await repository.describe(backup, [only])).sizes.get(only);
}

/** Fills the empty folder `files`. Returns a warning to append, or nothing. */
async function fetchInto(
  repository: BackupRepository,
  source: RestoreSource,
  files: string,
  { path: only, onProgress = () => undefined, folder }: FetchOptions,
  requireRoom: () => Promise<number>,
): Promise<string> {
  const { backup, changes } = source;
  const copy = async (): Promise<string> => {
    const text = await withCopyProgress(files, await requireRoom(), onProgress, () =>
      repository.restore(backup, files, changes === undefined ? only : undefined),
    );
    const names = await applyChanges(changes, join(files, "../changes"), files, onProgress);
    const parts = backup.paths.flatMap(({ storedAt }) => {
      if (only === undefined || changes !== undefined || isWithin(storedAt, only)) return storedAt;
      return isWithin(only, storedAt) ? only : [];
    });
    const { tallies } = await repository.describe(backup, parts);
    // A regular file has no tally, and `keepOnly` requires it.
    const copies = parts
      .filter((part) => tallies.has(part) || changes !== undefined)
      .map((part) => ({ root: join(files, part), tally: tallies.get(part) ?? EMPTY_TALLY }));
    await requireComplete(copies, names);
    return text;
  };
  if (!only || changes === undefined || folder === undefined) return await copy();
  const work = join(files, "../work");
  const origin = await backupOrigin({ repository, folder }, source);
  const runner = { run: runInChild, onProgress };
  const text = await extractPath(runner, origin, { path: only, to: files, work }).catch(
    (error: unknown) => (obstacleOf(error) === "needsCopy" ? null : Promise.reject(error)),
  );
  await removeTree(work);
  return text ?? (await copy());
}

async function requireEmpty(folder: string, path: string): Promise<void> {
  if ((await readdir(folder)).some((name) => name !== PARTIAL && name !== "lost+found"))
    throw new Error(`${path} is not empty: use a new directory`);
}

/** The files get their final names only when all of them are on the disk. */
export async function restoreToDirectory(
  repository: BackupRepository,
  source: RestoreSource,
  destination: string,
  nodeId: string,
  options: FetchOptions = {},
): Promise<string> {
  const only = options.path && resolve(options.path);
  const { folder, isCheck, onProgress = () => undefined } = options;
  const image = only && folder && (await imageWith(repository, source.backup, only));
  const inside = image ? { image, folder, path: only, isCheck } : undefined;
  const singleFiles = source.backup.paths.filter(
    ({ path, kind }) => kind === "store" && isWithin(path, only ?? "/"),
  );
  const relocated = relocatedIn(source.backup.paths, only);
  const storedPart = storedPartOf(relocated, only);
  const bytes = await bytesToCopy(repository, source, inside?.image ?? storedPart);
  if (bytes === undefined && singleFiles.length === 0 && inside === undefined)
    throw new Error(`${only} ${NOT_FOUND}`);
  const path = resolved(destination);
  const requireRoom = async (root: string): Promise<number> => {
    await requireSpace([{ path, root }], new Map([[path, bytes ?? 0]]));
    return bytes ?? 0;
  };
  const verb = isCheck ? "can be" : "is";
  const result =
    only === undefined
      ? `${nameOf(source)} ${verb} restored below ${destination} on ${nodeId}`
      : `${nameOf(source)}: ${only} ${verb} restored as ${join(destination, only)} on ${nodeId}`;
  await using handles = new AsyncDisposableStack();
  if (inside) handles.use(await recordRestore(inside.folder, path));
  if (isCheck) {
    let existing = destination;
    while (!(await exists(existing))) existing = dirname(existing);
    const root = pathOf(handles.use(await openSafely(existing, DIRECTORY)));
    if (existing === destination) await requireEmpty(root, path);
    if (inside) {
      const text = await copyFromMountedImage(
        repository,
        source,
        { ...inside, to: root },
        onProgress,
      );
      if (text === undefined) await requireRoom(root);
    } else if (only === undefined || source.changes === undefined) await requireRoom(root);
    return result;
  }
  // The application's user may own the destination, so it is used only through a descriptor.
  const to = pathOf(handles.use(await openDestination(destination)));
  await requireEmpty(to, path);
  const partial = join(to, PARTIAL);
  await removeTree(partial);
  // The descriptor's own path is a symlink, which restic would try to replace.
  const files = join(await makeRestoreFolder(partial, handles), "files");
  const fetch = async (into: string, part: string | undefined): Promise<string> => {
    await mkdir(into);
    return await fetchInto(repository, source, into, { ...options, path: part }, () =>
      requireRoom(to),
    );
  };
  const restoreFromImage = async (task: ImageTask): Promise<string> => {
    await mkdir(files);
    const text = await withCopyProgress(files, 0, onProgress, () =>
      copyFromMountedImage(repository, source, task, onProgress),
    );
    if (text !== undefined) return text;
    await requireRoom(to);
    const copy = join(files, "../image");
    await fetch(copy, task.image);
    const warning = await withCopyProgress(files, 0, onProgress, () => copyFromImage(copy, task));
    await removeTree(copy);
    return warning;
  };
  const restore = async (): Promise<string> => {
    if (inside) return await restoreFromImage({ ...inside, to: files });
    const text =
      bytes === undefined ? await mkdir(files).then(() => "") : await fetch(files, storedPart);
    await relocate(files, relocated);
    for (const one of singleFiles) {
      const from = only === undefined ? files : join(files, "../store");
      if (from !== files) await fetch(from, one.storedAt);
      await copySingleFile(one, from, files);
      if (from !== files) await removeTree(from);
    }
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
  return result + warning;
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
