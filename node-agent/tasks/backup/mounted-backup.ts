/** Reads a backup and logs of its archive through `restic mount`, which needs no disk space. */
import { mkdir, open, readdir, rmdir } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { runProgram } from "../../platform/exec-file.ts";
import { readMounts } from "../../platform/proc/mounts.ts";
import type { Bases } from "../../storage/restore/delta-source.ts";
import { pathOf, resolved } from "../../storage/restore/restore-disk.ts";
import { needsCopy } from "../../storage/restore/restore-error.ts";
import { logBase } from "../../storage/restore/tree-list.ts";
import type { BackupRepository, StoredBackup } from "./backup-repository.ts";
import { hasCause, ResticError } from "./restic-error.ts";
import type { StoredLog } from "./stored-logs.ts";

const POLL_MS = 50;
const EXIT_MS_MAX = 5_000;
const MOUNTS_MAX = 3;
const READ_FAILURE =
  /(read(dir)?|open.*|getdents64|statx): E(IO|NOTCONN|CONNABORTED)$|\bE(IO|NOTCONN|CONNABORTED): |Input\/output error/;

/** The primary has deleted an upload between the listing and the mount, because it has a longer one. */
class Superseded extends Error {}

export const unmount = (path: string): Promise<unknown> =>
  runProgram("umount", ["-l", path], { timeout: EXIT_MS_MAX });

export const lostLog = (id: string): Error =>
  new Error(`log ${id} of the archive is no longer in the repository`);

/**
 * Calls `use` with the roots of the backups' files and of the logs. Rejects with `needsCopy` if
 * this restic or this machine cannot mount a repository.
 */
export async function withMountedBackup<T>(
  repository: BackupRepository,
  {
    backups,
    logIds,
  }: { readonly backups: readonly StoredBackup[]; readonly logIds: readonly string[] },
  mountPoint: string,
  use: (bases: Bases) => Promise<T>,
): Promise<T> {
  for (let tries = 1; ; tries += 1) {
    const stored = logIds.length === 0 ? [] : (await repository.list()).logs.all;
    const logs = logIds.map((id) => {
      const log = stored.find((one) => one.id === id);
      if (log === undefined) throw lostLog(id);
      return log;
    });
    try {
      return await withMount(repository, backups, logs, mountPoint, use);
    } catch (error) {
      if (tries === MOUNTS_MAX || !(error instanceof Superseded)) throw error;
    }
  }
}

async function withMount<T>(
  repository: BackupRepository,
  backups: readonly StoredBackup[],
  logs: readonly StoredLog[],
  mountPoint: string,
  use: (bases: Bases) => Promise<T>,
): Promise<T> {
  // A killed restic leaves its mount behind.
  await unmount(mountPoint);
  await mkdir(mountPoint, { recursive: true, mode: 0o700 });
  const point = resolved(mountPoint);
  const stop = new AbortController();
  let [hasEnded, warnings] = [false, ""];
  const onWarning = (line: string): void => {
    warnings = `${warnings}${line}\n`.slice(-4096);
  };
  const options = { discardsOutput: true, onWarning, signal: stop.signal };
  let wasMounted = false;
  const served = repository.restic
    .run(["mount", point], options)
    // The lock keeps the data from being pruned meanwhile, but a restore must work without one.
    .catch((error: unknown) => {
      const isLockError =
        hasCause(error, "locked") || /<lock\/|\/locks\/|create lock/.test(warnings);
      if (wasMounted || !isLockError) throw error;
      return repository.restic.run(["mount", "--no-lock", point], options);
    })
    .catch((error: unknown) => error)
    .finally(() => {
      hasEnded = true;
    });
  try {
    // restic's own limits on retries and stalls end this wait.
    while (!readMounts().some(({ path }) => path === point)) {
      if (hasEnded) {
        const error = await served;
        throw error instanceof ResticError && !/fuse|unknown command/i.test(warnings)
          ? error
          : needsCopy();
      }
      await sleep(POLL_MS);
    }
    wasMounted = true;
    const names = await readdir(join(point, "ids"));
    const rootOf = (id: string): string | undefined => {
      const name = names.find((one) => id.startsWith(one));
      return name && join(point, "ids", name);
    };
    const bases: Record<string, string> = {};
    for (const { id, filesId } of backups) {
      const files = rootOf(filesId);
      if (files === undefined) throw new Error(`backup ${id} is no longer in the repository`);
      bases[`backup:${id}`] = files;
    }
    // Without a lock, the primary may delete an upload later, and only a descriptor still reaches it.
    await using handles = new AsyncDisposableStack();
    for (const { id, snapshotId } of logs) {
      const root = rootOf(snapshotId);
      if (root === undefined)
        throw new Superseded("the archive is being compacted: repeat the restore");
      bases[logBase(id)] = pathOf(handles.use(await open(root, "r")));
    }
    return await use(bases);
  } catch (error) {
    // A reader of the mount sees only an errno, whereas reading the backup again reports the cause.
    for (const backup of READ_FAILURE.test(String(error)) ? backups : [])
      await repository.readAll(backup, logs);
    throw error;
  } finally {
    await unmount(point);
    stop.abort();
    await served;
    await rmdir(point).catch(() => undefined);
  }
}
