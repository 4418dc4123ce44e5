/** The source of a restore: a base backup, and optionally further changes on top of it. */
import type { RestoreSpec } from "#model/contract/jobs/backups.ts";
import { utcText } from "#model/shared/utc-text.ts";
import { archivedChanges } from "./archived-changes.ts";
import type { BackupRepository, StoredBackup } from "./backup-repository.ts";

export type Progress = (text: string) => void;

export type FurtherChanges = {
  /** Names the resulting state in messages, in place of the backup. */
  readonly name: string;
  /** The directories that the changes refer to, in the order of their file ids. */
  readonly paths: readonly string[];
  readonly untilMs: number;
  /** The logs that lead from the base to that time. */
  readonly logs: readonly { readonly id: string; readonly segments: number }[];
  /** For `apply`. `folder` is empty, private and on the target's disk. */
  download(folder: string, onProgress: Progress): Promise<void>;
  /** Changes a copy of the base. `roots` are the copies of `paths`. The caller flushes. */
  apply(folder: string, roots: readonly string[], onProgress: Progress): Promise<void>;
};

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
