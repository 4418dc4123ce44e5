/** Decides when a backup is due, and derives a module's backup status from its nodes' reports. */
import type { BackupFacts, BackupSettings, BackupStatus } from "../contract/jobs/backups.ts";
import { durationText } from "../shared/quantity-text.ts";
import type { Tone } from "../states/node-state.ts";
import { CLOCK_TOLERANCE_MS } from "./timeline.ts";

const RETRY_MS = 60_000;
/** Covers the time between two reports. */
const GRACE_MS = 60_000;

/** A time in the future comes from a clock that was wrong, and must not suspend the schedule. */
export function isBackupDue(
  { last, attempt }: BackupFacts,
  everyMs: number,
  nowMs: number,
): boolean {
  const isPast = (atMs: number, waitMs: number): boolean =>
    nowMs - atMs >= waitMs || atMs - nowMs > CLOCK_TOLERANCE_MS;
  if (attempt?.error != null) return isPast(attempt.atMs, Math.min(everyMs, RETRY_MS));
  return last === null || isPast(last.atMs, everyMs);
}

type Dated = { readonly atMs: number };

/** Converts the times to a clock that is `offsetMs` ahead. */
export function shiftFacts(facts: BackupFacts, offsetMs: number): BackupFacts {
  if (Math.abs(offsetMs) <= CLOCK_TOLERANCE_MS) return facts;
  const { last, attempt, verification, check, archived, archiveAttempt, gap } = facts;
  // Whole seconds, so that the jitter of a measured offset does not change each status.
  const byMs = Math.round(offsetMs / 1000) * 1000;
  const shift = <T extends Dated>(result: T): T => ({
    ...result,
    atMs: Math.max(0, result.atMs + byMs),
  });
  return {
    ...facts,
    last: last && shift(last),
    attempt: attempt && shift(attempt),
    verification: verification && shift(verification),
    check: check && shift(check),
    archived: archived && shift(archived),
    archiveAttempt: archiveAttempt && shift(archiveAttempt),
    gap: gap && shift(gap),
  };
}

/** Drops results dated in the future, whose age is unknown. A failed verification is kept. */
export function withoutFutureFacts(facts: BackupFacts, nowMs: number): BackupFacts {
  const { last, attempt, verification, check = null } = facts;
  const past = <T extends Dated>(result: T | null): T | null =>
    result !== null && result.atMs <= nowMs + GRACE_MS ? result : null;
  return {
    ...facts,
    last: past(last),
    attempt: past(attempt),
    verification: verification?.error == null ? past(verification) : verification,
    check: past(check) ?? undefined,
    archived: past(facts.archived ?? null) ?? undefined,
    archiveAttempt: past(facts.archiveAttempt ?? null) ?? undefined,
  };
}

const newest = <T extends { readonly atMs: number }>(all: readonly (T | null)[]): T | null =>
  all.filter((result) => result !== null).sort((a, b) => b.atMs - a.atMs)[0] ?? null;

type Failure = Pick<BackupStatus, "error" | "failure">;
type Attempt = BackupFacts["attempt"];

export function failureOf(
  facts: Readonly<{
    attempt: Attempt;
    verification: Attempt;
    archiveAttempt?: Attempt | undefined;
  }>,
): Failure {
  for (const [task, attempt] of [
    ["backup", facts.attempt],
    ["check", facts.verification],
    ["archive", facts.archiveAttempt],
  ] as const) {
    if (attempt?.error != null)
      return { error: attempt.error, failure: { task, atMs: attempt.atMs } };
  }
  return { error: null };
}

export function backupStatus(
  { repository, everyMs, keep, isAppendOnly, enabledAtMs, archiveEveryMs }: BackupSettings,
  reported: readonly BackupFacts[],
  isStopped: boolean,
  nowMs: number,
): BackupStatus {
  const facts = reported
    .filter((report) => report.enabledAtMs === enabledAtMs)
    .map((report) => withoutFutureFacts(report, nowMs));
  const lateMs = 2 * everyMs + GRACE_MS;
  const last = newest(facts.map((report) => report.last));
  const verification = newest(facts.map((report) => report.verification));
  const archiving = archiveEveryMs === undefined ? [] : facts;
  const archived = newest(archiving.map((report) => report.archived ?? null)) ?? undefined;
  // The last report of a failed node may show a gap that its peer has closed since.
  const gap = archiving.find(
    (own) =>
      own.gap !== undefined &&
      archiving.every(
        (other) => other === own || (other.archived?.atMs ?? 0) <= (own.gap?.atMs ?? 0),
      ),
  )?.gap;
  const archiveAttempt = newest(archiving.map((report) => report.archiveAttempt ?? null));
  const { error, failure } = failureOf({
    attempt: newest(facts.map((report) => report.attempt)),
    verification,
    archiveAttempt,
  });
  const state = (): BackupStatus["state"] => {
    if (isStopped && verification?.error == null) return "paused";
    if (error !== null) return "failed";
    if (Math.abs(nowMs - (last?.atMs ?? enabledAtMs)) > lateMs) return "late";
    if (last === null) return "pending";
    if (archiveEveryMs === undefined) return "current";
    if (archived === undefined) return "pending";
    if (nowMs - archived.atMs > 2 * archiveEveryMs + GRACE_MS) return "late";
    return gap === undefined ? "current" : "pending";
  };
  return {
    url: repository.url,
    everyMs,
    keep,
    isAppendOnly,
    archiveEveryMs,
    archived,
    gap: archived && gap,
    state: state(),
    last,
    error,
    failure,
    verifiedAtMs: verification?.error === null ? verification.atMs : null,
    check: newest(facts.map((report) => report.check ?? null)) ?? undefined,
  };
}

export const BACKUP_STYLES: Readonly<
  Record<BackupStatus["state"], { readonly word: string; readonly tone: Tone }>
> = {
  current: { word: "Current", tone: "success" },
  pending: { word: "Pending", tone: "pending" },
  paused: { word: "Paused", tone: "stopped" },
  late: { word: "Late", tone: "warning" },
  failed: { word: "Failed", tone: "error" },
};

export const GAP_TEXT = "new writes are not restorable yet (gap in the archive)";

const TASK_TEXTS = { backup: "a backup", check: "a check", archive: "the archive" } as const;

/** An error stays until its own task succeeds, so its cause may have ended since. */
export function backupErrorText(
  { error, failure, archived }: Failure & Pick<BackupStatus, "archived">,
  nowMs: number,
): string | null {
  if (error === null || failure === undefined) return error;
  const { task, atMs } = failure;
  const hasContinued = task === "backup" && (archived?.atMs ?? 0) > atMs;
  const since = hasContinued ? ", but the archive has continued since" : "";
  return `${TASK_TEXTS[task]} failed ${durationText(Math.max(0, nowMs - atMs))} ago${since}: ${error}`;
}

export function lastBackupText(
  { last, check, archived, gap }: Pick<BackupStatus, "last" | "check" | "archived" | "gap">,
  nowMs: number,
): string {
  const ago = ({ atMs }: Dated): string => `${durationText(Math.max(0, nowMs - atMs))} ago`;
  return [
    ...(gap === undefined ? [] : [GAP_TEXT]),
    ...(archived === undefined ? [] : [`restorable up to ${ago(archived)}`]),
    last === null ? "no backup yet" : `last backup ${ago(last)}`,
    ...(check === undefined ? [] : [`last check ${ago(check)}`]),
    ...(check?.damagedBackups ? [`${check.damagedBackups} damaged`] : []),
  ].join(", ");
}
