/** Applies the retention rules to a repository's snapshots. */
import { archivedBackups, expiredBackups } from "#model/backup/retention.ts";
import { awaitedLogs } from "#model/backup/stranded-logs.ts";
import { newestFirst, type Stamp } from "#model/backup/timeline.ts";
import type { Catalogue, SavedFiles } from "./backup-repository.ts";

/** After this long, no node is still about to complete a snapshot. */
const ABANDONED_MS = 3 * 86_400_000;
export const FORGET_BATCH_MAX = 1_000;

/**
 * The snapshots to delete. `saved` is newer than the catalogue. An unpaired snapshot may be the
 * remainder of a good backup, so it is kept as long as a backup, unless its time is in `unfinished`.
 */
export function expiredSnapshots(
  { backups, incomplete, logs, holds }: Catalogue,
  saved: SavedFiles | null,
  keep: string,
  unfinished: readonly number[],
): string[] {
  const failed = new Set(incomplete.filter(({ atMs }) => unfinished.includes(atMs)));
  const all = newestFirst<
    Stamp & Pick<SavedFiles, "isDamaged" | "isExtra" | "log"> & { readonly ids: string[] }
  >([
    ...(saved === null ? [] : [{ ...saved, ids: [] }]),
    ...backups.map((one) => ({ ...one, ids: [one.completionId, one.filesId] })),
    ...incomplete.flatMap((one) =>
      failed.has(one) ? [] : { ...one, ids: [one.id], isDamaged: true },
    ),
  ]);
  const endMs = all[0]?.timelineMs ?? 0;
  const held = backups.filter(({ id }) => holds.some(({ backupId }) => backupId === id));
  // A base whose log has failed must not displace one that has a window.
  const stored = new Set([undefined, all[0]?.log, ...logs.all.map(({ id }) => id)]);
  const usable = all.filter(({ log }) => stored.has(log));
  const archived = archivedBackups(usable, keep);
  const bases = new Set(archived.filter(({ log }) => log !== undefined));
  const awaited = awaitedLogs(
    logs,
    all.flatMap((one) =>
      one.log === undefined ? [] : { log: one.log, atMs: one.atMs, keepsArchive: bases.has(one) },
    ),
  );
  const heldLogs = new Set([
    ...holds.flatMap(({ logIds }) => logIds),
    ...awaited.map(({ id }) => id),
  ]);
  const expiredLogs = logs.expired(archived).filter(({ id }) => !heldLogs.has(id));
  return expiredBackups(all, keep)
    .filter((backup) => !bases.has(backup))
    .filter(({ ids }) => !held.some(({ filesId }) => ids.includes(filesId)))
    .filter(({ ids, timelineMs }) => ids.length > 1 || endMs - timelineMs > ABANDONED_MS)
    .map(({ ids }) => ids)
    .concat([...failed].map(({ id }) => [id]))
    .concat([...logs.superseded, ...expiredLogs].map(({ snapshotId }) => [snapshotId]))
    .slice(0, FORGET_BATCH_MAX)
    .flat();
}
