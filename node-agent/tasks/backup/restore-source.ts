/** The source of a restore: a base backup, and optionally further changes on top of it. */

import type { RestoreSpec } from "#model/contract/jobs/backups.ts";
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
