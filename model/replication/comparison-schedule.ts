/** Schedules the periodic comparison of the two copies in an off-peak window. */
import type { UnixMs } from "../shared/ids.ts";

const HOUR_MS = 3_600_000;
const RETRY_MS = 10_000;
const WINDOW_HOURS = 4;
/** Keeps a weekly comparison on the same night, although each run takes time. */
const INTERVAL_SLACK_MS = 12 * HOUR_MS;

export type ComparisonSchedule = {
  /** 0: never. */
  readonly everyMs: number;
  /** Start of the window in which a comparison may begin, in local time. */
  readonly fromHour: number;
};

export type ComparisonHistory = {
  /** When the current secondary attached, or null if there is none. */
  readonly attachedSinceMs: UnixMs | null;
  /** The last comparison, which has no result if it was aborted. */
  readonly last: { readonly endedAtMs: UnixMs; readonly hasResult: boolean } | null;
};

/** When to compare the copies after an upgrade from before 0.4.0. An aborted comparison is
 * retried shortly after the secondary has attached again, or else in an hour. */
export function upgradeCheckDueMs(
  attachedSinceMs: UnixMs,
  lastAttemptAtMs: UnixMs | null,
  nowMs: UnixMs,
): UnixMs {
  if (lastAttemptAtMs === null || lastAttemptAtMs > nowMs) return nowMs;
  return Math.max(
    nowMs,
    lastAttemptAtMs + (attachedSinceMs > lastAttemptAtMs ? RETRY_MS : HOUR_MS),
  );
}

/** When the next comparison is due, at `nowMs` or later. Null if none is scheduled. */
export function comparisonDueMs(
  { everyMs, fromHour }: ComparisonSchedule,
  { attachedSinceMs, last }: ComparisonHistory,
  nowMs: UnixMs,
  hourOf: (atMs: UnixMs) => number,
): UnixMs | null {
  if (everyMs === 0 || attachedSinceMs === null) return null;
  // After one hour, an aborted comparison is retried in the same night. The delay also avoids
  // comparing a secondary directly after its resync.
  const earliestMs =
    last?.hasResult === true
      ? last.endedAtMs + Math.max(HOUR_MS, everyMs - INTERVAL_SLACK_MS)
      : Math.max(last?.endedAtMs ?? 0, attachedSinceMs) + HOUR_MS;
  let dueMs = Math.max(nowMs, earliestMs);
  for (let hours = 0; hours < 24; hours += 1) {
    if ((hourOf(dueMs) - fromHour + 24) % 24 < WINDOW_HOURS) break;
    dueMs = (Math.floor(dueMs / HOUR_MS) + 1) * HOUR_MS;
  }
  return dueMs;
}
