/** Chooses what a restore uses: a backup, and for continuous backups a time after it. */

import { baseFor, restorablePeriods } from "#model/backup/restore-point.ts";
import { CLOCK_TOLERANCE_MS } from "#model/backup/timeline.ts";
import { LATEST, type TypedTime } from "#model/backup/typed-time.ts";
import type { ListedBackup } from "#model/contract/jobs/backup-lists.ts";
import type { BackupStatus } from "#model/contract/jobs/backups.ts";
import { durationText } from "#model/shared/quantity-text.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";
import type { Source } from "./repository-access.ts";
import { backupTimeText } from "./time-zone.ts";

const UPLOAD_MS_MAX = 30_000;
const POLL_MS = 1_000;

const isLatest = (untilMs: number): boolean => untilMs === LATEST;

/** The last seconds are still in the primary's spool, so a restore to one of them waits. */
export async function awaitArchive(
  session: Session,
  moduleId: string,
  { untilMs, from }: Source,
): Promise<void> {
  if (untilMs === undefined || isLatest(untilMs) || from !== undefined) return;
  const { terminal } = session;
  const isBehind = (backup: BackupStatus | undefined): boolean =>
    (backup?.state === "current" || (backup?.state === "pending" && backup.gap !== undefined)) &&
    (backup.archived?.atMs ?? untilMs) < untilMs &&
    terminal.nowMs() < untilMs + (backup.archiveEveryMs ?? 0) + UPLOAD_MS_MAX;
  for (let polls = 0; ; polls += 1) {
    const { modules } = await session.api().snapshot();
    if (!isBehind(modules.find(({ id }) => id === moduleId)?.backup)) return;
    if (polls === 0) terminal.err("waiting for the archive to reach that time");
    await pause(POLL_MS, terminal.signal);
  }
}

/**
 * `backups`: those up to `time`, newest first. Returns nothing if the newest of them is to be
 * restored as it is. With continuous backups, a time in a gap is an error.
 */
export function choosePoint(
  session: Session,
  moduleId: string,
  backups: readonly ListedBackup[],
  {
    at = "",
    isChosen,
    time,
  }: { at?: string | undefined; isChosen: boolean; time: TypedTime | undefined },
): { readonly backup: ListedBackup; readonly atMs: number } | undefined {
  const [newest] = backups;
  if (newest === undefined) return undefined;
  const { window, isBase } = newest;
  // A backup may be from anywhere in a whole second, but a replay stops at its start.
  const { atMs = LATEST, untilMs = LATEST } = time ?? {};
  const wantedMs = isLatest(untilMs) ? (window?.toMs ?? untilMs) : atMs;
  const backup = baseFor(backups, wantedMs);
  if (backup?.window !== undefined) {
    const errorMs = Math.abs(backup.window.fromMs - backup.atMs);
    if (errorMs > CLOCK_TOLERANCE_MS)
      session.terminal.err(
        `warning: times in the archive are by ${backup.takenOn}'s clock, which was wrong by ${durationText(errorMs)}`,
      );
    return { backup, atMs: wantedMs };
  }
  // The part of a damaged log up to that time may be intact, and the node checks it.
  if (isChosen && isBase && !isLatest(untilMs) && wantedMs > newest.atMs)
    return { backup: newest, atMs: wantedMs };
  const isOwnSecond = Math.min(newest.atMs, window?.fromMs ?? newest.atMs) >= wantedMs;
  if (!isBase || isLatest(untilMs) || isOwnSecond) return undefined;
  const lastMs = Math.max(newest.atMs, restorablePeriods(backups)[0]?.toMs ?? 0);
  const text = backupTimeText(lastMs, session);
  throw new CliError(
    EXIT.notFound,
    `${moduleId} cannot be restored to ${at}: the archive does not cover that time. The last restorable time before it is ${text}`,
    `use ${baseFor(backups, lastMs) ? `--at "${text}"` : `--id ${newest.id}`}, or see mirrorfarm backup ls ${moduleId}`,
  );
}
