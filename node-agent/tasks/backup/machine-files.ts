/** Restores a file or folder by its path inside a machine, whose disk is an image in the backup. */
import { lstat, mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as z from "zod/mini";
import { settingOf } from "#model/module/variables.ts";
import { loadModule } from "#model/module-file/load-module.ts";
import { readRecord, writeRecordAsync } from "../../platform/atomic-file.ts";
import { DIRECTORY, openSafely } from "../../platform/safe-path.ts";
import { isWithin } from "../../storage/fuse/mount-table.ts";
import { runInChild } from "../../storage/restore/delta-process.ts";
import type { ImageTask } from "../../storage/restore/image-copy-main.ts";
import type { Progress } from "../../storage/restore/origin.ts";
import { withReplayedTrees } from "../../storage/restore/replay-step.ts";
import {
  exists,
  pathOf,
  removeTree,
  runTool,
  unsupportedText,
} from "../../storage/restore/restore-disk.ts";
import { obstacleOf } from "../../storage/restore/restore-error.ts";
import { PARTIAL } from "../../storage/tree/copy.ts";
import type { BackupRepository, StoredBackup } from "./backup-repository.ts";
import { unmount, withMountedBackup } from "./mounted-backup.ts";
import { hasCause } from "./restic-error.ts";
import { backupOrigin } from "./restore-origins.ts";
import type { RestoreSource } from "./restore-source.ts";

const recordIn = (folder: string): string => join(folder, "machine-restore.json");
const mountPointIn = (folder: string): string => join(folder, "backup-machine");
const replayFolderIn = (folder: string): string => join(folder, "machine-replay");

/** The image that contains `path`. Undefined if the path is replicated, or the backup is of no machine. */
export async function imageWith(
  repository: BackupRepository,
  backup: StoredBackup,
  path: string,
): Promise<string | undefined> {
  const isReplicated = (one: string): boolean =>
    backup.paths.some((stored) => isWithin(one, stored.path) || isWithin(one, stored.storedAt));
  if (isReplicated(path)) return undefined;
  const archive = await repository.archive(backup).catch((error: unknown) => {
    // The files of another module can be restored without its archive.
    const hasFiles = backup.paths.some((stored) => isWithin(stored.path, path));
    return hasFiles && hasCause(error, "damaged") ? undefined : Promise.reject(error);
  });
  const module = archive && (await loadModule(archive, { allowLoopback: true }));
  const image = module?.ok ? settingOf(module.value.config, "MACHINE_IMAGE") : undefined;
  return image && isReplicated(image) ? image : undefined;
}

/** Returns a warning to append, or nothing. */
async function copyFromView(task: ImageTask): Promise<string> {
  const program = fileURLToPath(
    new URL("../../storage/restore/image-view-main.ts", import.meta.url),
  );
  return unsupportedText(await runTool(process.execPath, program, JSON.stringify(task)));
}

/** `root` has the image under its full path. */
export async function copyFromImage(root: string, task: ImageTask): Promise<string> {
  const image = join(root, task.image);
  if (!(await exists(image)) || !(await lstat(image)).isFile())
    throw new Error(`the machine's disk, ${task.image}, is not in this backup`);
  return await copyFromView({ ...task, image });
}

async function copyFromReplayedImage(
  repository: BackupRepository,
  source: RestoreSource,
  task: ImageTask,
  onProgress: Progress,
): Promise<string> {
  const { folder } = task;
  const access = { repository, folder, mountPoint: mountPointIn(folder) };
  const [origin, work] = [await backupOrigin(access, source), replayFolderIn(folder)];
  await removeTree(work);
  await mkdir(work, 0o700);
  await using handles = new AsyncDisposableStack();
  handles.defer(async () => void (await removeTree(work)));
  return await withReplayedTrees({ run: runInChild, onProgress }, origin, work, (replayed) =>
    copyFromView({ ...task, replayed }),
  );
}

/** Reads only the logs, and the blocks that it needs. Undefined if the restore needs a copy of the image instead. */
export async function copyFromMountedImage(
  repository: BackupRepository,
  source: RestoreSource,
  task: ImageTask,
  onProgress: Progress,
): Promise<string | undefined> {
  const { backup, changes } = source;
  const needed = { backups: [backup], logIds: [] };
  const copied = changes
    ? copyFromReplayedImage(repository, source, task, onProgress)
    : withMountedBackup(repository, needed, mountPointIn(task.folder), (bases) =>
        copyFromImage(bases[`backup:${backup.id}`] ?? "", task),
      );
  return await copied.catch((error: unknown) =>
    obstacleOf(error) === "needsCopy" ? undefined : Promise.reject(error),
  );
}

/** Until it is disposed of, the next agent cleans up after this restore. */
export async function recordRestore(folder: string, destination: string): Promise<AsyncDisposable> {
  await cleanUpKilledRestore(folder);
  await writeRecordAsync(recordIn(folder), { destination });
  return { [Symbol.asyncDispose]: () => rm(recordIn(folder), { force: true }) };
}

/** Removes the mounted backup and the copy of the image that a killed agent has left. */
export async function cleanUpKilledRestore(folder: string): Promise<void> {
  try {
    const record = readRecord(recordIn(folder));
    if (record.kind !== "read") return;
    await unmount(mountPointIn(folder));
    await removeTree(replayFolderIn(folder));
    const { destination } = z.object({ destination: z.string() }).parse(record.value);
    await using to = await openSafely(destination, DIRECTORY);
    await removeTree(join(pathOf(to), PARTIAL));
  } catch {
    // The destination may be gone. Otherwise, the next restore to it removes the files.
  }
  await rm(recordIn(folder), { force: true }).catch(() => undefined);
}
