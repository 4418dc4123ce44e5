/** The source of a restore: a base backup, and optionally further changes on top of it. */

import { baseFor, restorablePeriods } from "#model/backup/restore-point.ts";
import { withCorrectedDates } from "#model/backup/timeline.ts";
import { LATEST, type TypedTime } from "#model/backup/typed-time.ts";
import type { Backup, RestoreSpec } from "#model/contract/jobs/backups.ts";
import { utcText } from "#model/shared/utc-text.ts";
import type { FurtherChanges } from "../../storage/restore/origin.ts";
import { archivedChanges } from "./archived-changes.ts";
import type { BackupRepository, StoredBackup } from "./backup-repository.ts";

export type RestoreSource = {
  readonly backup: StoredBackup;
  readonly changes?: FurtherChanges | undefined;
};

export const nameOf = ({ backup, changes }: RestoreSource): string =>
  changes?.name ?? `Backup ${backup.id} of ${utcText(backup.atMs)}`;

export async function findSource(
  repository: BackupRepository,
  { backupId, atMs }: RestoreSpec,
): Promise<RestoreSource> {
  const catalogue = await repository.list();
  const backup = await repository.find(backupId, catalogue);
  if (atMs === undefined) return { backup };
  return { backup, changes: await archivedChanges(repository, backup, atMs, catalogue.logs) };
}

/** Newest first, each with the times that the archive adds to it. */
export const backupsUntil = (
  { backups, logs }: Awaited<ReturnType<BackupRepository["list"]>>,
  untilMs: number | undefined,
  isServerClockConfirmed: boolean,
): (StoredBackup & Pick<Backup, "isBase" | "window">)[] =>
  withCorrectedDates(backups, isServerClockConfirmed)
    .map((backup) => ({
      ...backup,
      isBase: backup.log === undefined ? undefined : true,
      window: logs.windowOf(backup.log),
    }))
    .filter(({ atMs, window }) => Math.min(atMs, window?.fromMs ?? atMs) <= (untilMs ?? atMs));

/** As a restore does, it takes the last backup up to that time, but needs the exact time of an archive. */
export async function sourceAt(
  repository: BackupRepository,
  time: Omit<TypedTime, "isAge">,
): Promise<RestoreSource> {
  const backups = backupsUntil(await repository.list(), time.untilMs, false);
  const [newest] = backups;
  if (newest === undefined) {
    const limit = time.untilMs === LATEST ? "" : ` up to ${utcText(time.atMs)}`;
    throw new Error(`there is no backup${limit}: see mirrorfarm backup ls MODULE`);
  }
  const isLatest = time.untilMs === LATEST;
  const atMs = isLatest ? (newest.window?.toMs ?? time.atMs) : time.atMs;
  const base = baseFor(backups, atMs);
  const lastMs = Math.max(newest.atMs, restorablePeriods(backups)[0]?.toMs ?? 0);
  if (base === undefined && newest.isBase && !isLatest && lastMs < atMs)
    throw new Error(
      `the archive does not cover ${utcText(atMs)}. The last restorable time before it is ${utcText(lastMs)}${repository.sharingHint}`,
    );
  return await findSource(repository, base ? { backupId: base.id, atMs } : { backupId: newest.id });
}
