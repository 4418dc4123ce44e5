/**
 * The archive's logs in a restic repository. Each upload is a snapshot of one whole log, which
 * supersedes the previous upload. The snapshots lack the tag `mirrorfarm=`, so that they are
 * neither counted nor expired as backups.
 */
import { LogSummary } from "#model/backup/archive-logs.ts";

export type StoredLog = LogSummary & { readonly snapshotId: string; readonly isDamaged?: boolean };

/** Earlier versions can report false damage while another process uploads. */
export const RESTIC_MINOR_MIN = 14;

const moduleTag = (moduleId: string): string => `mirrorfarm-archive=${moduleId}`;

export function logTags(moduleId: string, summary: LogSummary): string[] {
  const fields = Object.entries(LogSummary.parse(summary));
  return [
    moduleTag(moduleId),
    ...fields.flatMap(([name, value]) => (value === undefined ? [] : `${name}=${value}`)),
  ];
}

export function storedLogs(
  moduleId: string,
  snapshots: readonly { readonly id: string; readonly tags: readonly string[] }[],
): StoredLog[] {
  return snapshots.flatMap(({ id, tags }) => {
    if (!tags.includes(moduleTag(moduleId))) return [];
    const fields = tags.map((tag) => {
      const [name = "", value = ""] = tag.split("=");
      return [name, /^(segments|\w+Ms|\w+Bytes)$/.test(name) ? Number(value) : value];
    });
    const summary = LogSummary.safeParse(Object.fromEntries(fields));
    return summary.success ? { ...summary.data, snapshotId: id } : [];
  });
}
