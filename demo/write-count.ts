/** Separates the acknowledged writes that a restore has removed from those that are lost. */
import type { Job } from "#model/contract/jobs/jobs.ts";

export type WriteCount = {
  /** When the count began, in Unix milliseconds. */
  readonly atMs: number;
  readonly removedIds: ReadonlySet<string>;
  readonly lostIds: ReadonlySet<string>;
};
type BackupJob = Pick<Job, "restore" | "finishedAtMs">;

const replacesData = ({ restore }: BackupJob): boolean =>
  restore !== undefined && restore.to === undefined && restore.isCheck !== true;

/** `jobs` were listed after `missingIds`. They are null while the control plane is down. */
export function nextCount(
  previous: WriteCount | null,
  atMs: number,
  missingIds: readonly string[],
  jobs: readonly BackupJob[] | null,
): WriteCount {
  const wasRestored = jobs?.some(
    (job) => replacesData(job) && (job.finishedAtMs ?? atMs) >= (previous?.atMs ?? 0),
  );
  const isRemoved = (id: string): boolean =>
    (wasRestored ? !previous?.lostIds.has(id) : previous?.removedIds.has(id)) === true;
  return {
    atMs,
    removedIds: new Set(missingIds.filter(isRemoved)),
    lostIds: new Set(missingIds.filter((id) => !isRemoved(id))),
  };
}
