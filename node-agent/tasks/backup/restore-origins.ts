/** The origins of a restore in place: a backup, or the set of an earlier restore. */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describeError } from "#model/shared/describe-error.ts";
import { type Origin, ownerOf, type WithBases } from "../../storage/restore/origin.ts";
import type { OpenDirectory } from "../../storage/restore/restore-disk.ts";
import {
  backupIdsOf,
  logIdsOf,
  needsSource,
  openBases,
  partBase,
  type RestoreSet,
} from "../../storage/restore/restore-sets.ts";
import type { BackupRepository } from "./backup-repository.ts";
import { lostLog, withMountedBackup } from "./mounted-backup.ts";
import { nameOf, type RestoreSource } from "./restore-source.ts";

/** Keeps a backup and logs of the archive from expiring, or rejects. */
export type HoldBackup = (backupId: string, logIds: readonly string[]) => Promise<void>;

const mountPointIn = (folder: string, purpose: string): string => join(folder, `backup-${purpose}`);

export type BackupAccess = {
  readonly repository: BackupRepository;
  /** The module's folder in the state directory. */
  readonly folder: string;
  /** The backup is from other machines, where the application may have had other ids. */
  readonly isForeign?: boolean;
  readonly hold?: HoldBackup | undefined;
};

export async function backupOrigin(
  { repository, folder, isForeign = false, hold }: BackupAccess,
  source: RestoreSource,
  paths: readonly string[],
): Promise<Origin> {
  const { backup, changes } = source;
  const { sizes, supplement, corrections } = await repository.describe(backup, paths);
  if (sizes.size !== paths.length || sizes.size !== backup.directoryCount) {
    throw new Error(
      "the module had other directories at the time of this backup: roll the module back, or restore with --to and then with --from-directory",
    );
  }
  const base = `backup:${backup.id}`;
  const logIds = changes?.logs.map(({ id }) => id) ?? [];
  const newOwner = async (directory: OpenDirectory) => {
    const owner = isForeign ? await ownerOf(directory) : undefined;
    return owner && { uid: owner.uid, gid: owner.gid };
  };
  const direct: Origin["direct"] = supplement && {
    async source(directory) {
      const files = {
        supplement: join(directory.folder, "supplement"),
        corrections: join(directory.folder, "corrections"),
      };
      await writeFile(files.supplement, supplement);
      await writeFile(files.corrections, JSON.stringify(corrections));
      const owner = await newOwner(directory);
      const replayedIn = changes && directory.base;
      return { kind: "directory", base, path: directory.path, backup: files, owner, replayedIn };
    },
    openBases: async () => ({}),
    withBackup: (use) =>
      withMountedBackup(repository, { backup, logIds }, mountPointIn(folder, "restore"), use),
    hold: hold && (() => hold(backup.id, logIds)),
    condition: changes ? `backup ${backup.id} and its archive exist` : `backup ${backup.id} exists`,
  };
  return {
    name: nameOf(source),
    sizes,
    changes,
    direct,
    prefersCopy: isForeign || hold === undefined,
    async copy(directory) {
      const warning = await repository.restore(
        backup,
        join(directory.folder, "base"),
        directory.path,
      );
      const [path, owner] = [`base${directory.path}`, await newOwner(directory)];
      return {
        source: { kind: "directory", base: directory.base, path, isPrivate: true, owner },
        warning,
      };
    },
  };
}

/**
 * Mounts the backup and the logs that a set builds on. Undefined if it needs none. With
 * `onLostLog`, a missing log is left out.
 */
export async function setBackup(
  folder: string,
  set: RestoreSet,
  repository: BackupRepository | null,
  purpose: string,
  onLostLog?: (error: Error) => void,
): Promise<WithBases | undefined> {
  const [id] = backupIdsOf(set.bases);
  if (id === undefined) return undefined;
  const need = `set ${set.id.slice(0, 8)} holds only the differences from backup ${id}`;
  if (repository === null) throw new Error(`${need}: enable backups to its repository first`);
  try {
    const catalogue = await repository.list();
    const backup = await repository.find(id, catalogue);
    const logIds = logIdsOf(set.bases).filter((logId) => {
      if (catalogue.logs.all.some((log) => log.id === logId)) return true;
      if (onLostLog === undefined) throw lostLog(logId);
      onLostLog(lostLog(logId));
      return false;
    });
    return (use) =>
      withMountedBackup(repository, { backup, logIds }, mountPointIn(folder, purpose), use);
  } catch (error) {
    throw new Error(
      `${need}, but ${describeError(error)}. If the target has changed since, enable backups to the earlier one`,
    );
  }
}

export async function setOrigin(
  folder: string,
  set: RestoreSet,
  repository: BackupRepository | null,
  hold: HoldBackup | undefined,
): Promise<Origin> {
  const [backupId] = backupIdsOf(set.bases);
  return {
    name: `Set ${set.id.slice(0, 8)}`,
    sizes: new Map(set.paths.map((path) => [path, 0])),
    direct: {
      source: async ({ path }) => ({
        kind: "set",
        base: partBase(set.id, set.paths.indexOf(path)),
      }),
      openBases: (handles) => openBases(folder, set, handles),
      withBackup: await setBackup(folder, set, repository, "restore"),
      hold: hold && backupId !== undefined ? () => hold(backupId, logIdsOf(set.bases)) : undefined,
      condition: needsSource(set) ? `the source of set ${set.id.slice(0, 8)} is intact` : undefined,
    },
  };
}
