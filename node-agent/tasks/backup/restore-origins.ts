/** The origins of a restore in place: a backup, or the set of an earlier restore. */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describeError } from "#model/shared/describe-error.ts";
import { graftOf } from "../../storage/restore/grafts.ts";
import {
  knownPath,
  type Origin,
  ownerOf,
  type Slot,
  type WithBases,
} from "../../storage/restore/origin.ts";
import {
  backupIdsOf,
  logIdsOf,
  needsSource,
  openBases,
  partBase,
  type RestoreSet,
} from "../../storage/restore/restore-sets.ts";
import { EMPTY_TALLY } from "../../storage/restore/tally.ts";
import type { RestoreTarget } from "../../storage/restore/working-folders.ts";
import type { BackupRepository } from "./backup-repository.ts";
import { lostLog, withMountedBackup } from "./mounted-backup.ts";
import { findSource, nameOf, type RestoreSource } from "./restore-source.ts";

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
  readonly mountPoint?: string;
};

export async function backupOrigin(access: BackupAccess, source: RestoreSource): Promise<Origin> {
  const { repository, folder, isForeign = false, hold } = access;
  const { mountPoint = mountPointIn(folder, "restore") } = access;
  const { backup, changes } = source;
  const stored = backup.paths.map(({ storedAt }) => storedAt);
  const { sizes, tallies, supplement, corrections } = await repository.describe(backup, stored);
  const base = `backup:${backup.id}`;
  const logIds = changes?.logs.map(({ id }) => id) ?? [];
  const newOwner = async (slot: Slot) => {
    const owner = isForeign ? await ownerOf(slot) : undefined;
    return owner && { uid: owner.uid, gid: owner.gid };
  };
  const direct: Origin["direct"] = supplement && {
    async source(slot) {
      const files = {
        supplement: join(slot.work, "supplement"),
        corrections: join(slot.work, "corrections"),
      };
      await writeFile(files.supplement, supplement);
      await writeFile(files.corrections, JSON.stringify(corrections));
      const [owner, replayed] = [await newOwner(slot), changes && join(slot.work, "replayed")];
      return { kind: "directory", base, path: slot.storedAt, backup: files, owner, replayed };
    },
    openBases: async () => ({}),
    withBackup: (use) =>
      withMountedBackup(repository, { backups: [backup], logIds }, mountPoint, use),
    hold: hold && (() => hold(backup.id, logIds)),
    condition: changes ? `backup ${backup.id} and its archive exist` : `backup ${backup.id} exists`,
  };
  return {
    name: nameOf(source),
    paths: backup.paths.map((one) => ({ ...one, bytes: sizes.get(one.storedAt) ?? 0 })),
    changes,
    direct,
    prefersCopy: isForeign || hold === undefined,
    async copy(slot, name) {
      const { host, storedAt } = slot;
      const warning = await repository.restore(backup, join(host.folder, name), storedAt);
      const owner = await newOwner(slot);
      return {
        source: { kind: "directory", base: host.base, path: name + storedAt, owner },
        warning,
        tally: tallies.get(storedAt) ?? EMPTY_TALLY,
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
  const ids = backupIdsOf(set.bases);
  if (ids.length === 0) return undefined;
  const need = `set ${set.id.slice(0, 8)} holds only the differences from backup ${ids.join(" and ")}`;
  if (repository === null) throw new Error(`${need}: enable backups to its repository first`);
  try {
    const catalogue = await repository.list();
    const backups = await Promise.all(ids.map((id) => repository.find(id, catalogue)));
    const logIds = logIdsOf(set.bases).filter((logId) => {
      if (catalogue.logs.all.some((log) => log.id === logId)) return true;
      if (onLostLog === undefined) throw lostLog(logId);
      onLostLog(lostLog(logId));
      return false;
    });
    return (use) =>
      withMountedBackup(repository, { backups, logIds }, mountPointIn(folder, purpose), use);
  } catch (error) {
    throw new Error(
      `${need}, but ${describeError(error)}. If the target has changed since, enable backups to the earlier one`,
    );
  }
}

export async function setOrigin(
  { folder, trees }: Pick<RestoreTarget, "folder" | "trees">,
  set: RestoreSet,
  repository: BackupRepository | null,
  hold: HoldBackup | undefined,
): Promise<Origin> {
  const backupIds = backupIdsOf(set.bases);
  const isNeeded = (path: string): boolean =>
    trees.some((tree) => graftOf(knownPath(folder, path), knownPath(folder, tree.path)));
  const holdAll = async (): Promise<void> => {
    for (const id of backupIds) await hold?.(id, logIdsOf(set.bases));
  };
  return {
    name: `Set ${set.id.slice(0, 8)}`,
    setIds: [set.id, ...set.bases.flatMap((base) => /^set:(\w+)-/.exec(base)?.[1] ?? [])],
    paths: set.paths.map((path) => ({ ...knownPath(folder, path), bytes: 0 })),
    direct: {
      source: async ({ storedAt }) => ({
        kind: "set",
        base: partBase(set.id, set.paths.indexOf(storedAt)),
      }),
      openBases: (handles) => openBases(folder, set, handles, isNeeded),
      withBackup: await setBackup(folder, set, repository, "restore"),
      hold: hold && backupIds.length > 0 ? holdAll : undefined,
      condition: needsSource(set) ? `the source of set ${set.id.slice(0, 8)} is intact` : undefined,
    },
  };
}

/** The latest time of the archive. */
export async function archivedOrigin(access: BackupAccess): Promise<Origin> {
  const { backups, logs } = await access.repository.list();
  const base = backups.find(({ log, isDamaged }) => !isDamaged && logs.windowOf(log) !== undefined);
  if (base === undefined) throw new Error("it has no restorable time");
  const spec = { backupId: base.id, atMs: logs.windowOf(base.log)?.toMs };
  return await backupOrigin(access, await findSource(access.repository, spec));
}
