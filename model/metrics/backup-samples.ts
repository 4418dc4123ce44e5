import { BACKUP_STYLES } from "../backup/backup-status.ts";
import type { ModuleView } from "../contract/status/snapshot.ts";
import { type Sample, sample, seconds } from "./metrics.ts";

/** Only the control plane exports these, because either node may have taken the last backup. */
export function backupSamples(
  cluster: string,
  { id, configuration, backup }: ModuleView,
  nowMs: number,
): readonly Sample[] {
  if (configuration.mode !== "mirror") return [];
  const labels = { cluster, module: id };
  const enabled = sample("backup_enabled", labels, backup !== undefined);
  if (backup === undefined) return [enabled];
  const { last, check, archived } = backup;
  return [
    enabled,
    ...Object.keys(BACKUP_STYLES).map((state) =>
      sample("backup_state", { ...labels, state }, state === backup.state),
    ),
    sample("backup_interval_seconds", labels, seconds(backup.everyMs)),
    sample("backup_last_timestamp_seconds", labels, seconds(last?.atMs)),
    sample("backup_last_size_bytes", labels, last?.bytes),
    sample(
      "backup_archive_lag_seconds",
      labels,
      seconds(archived && Math.max(0, nowMs - archived.atMs)),
    ),
    sample("backup_check_timestamp_seconds", labels, seconds(check?.atMs)),
    sample("backup_damaged", labels, check?.damagedBackups),
  ];
}
