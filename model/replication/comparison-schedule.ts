/** When both copies are compared by themselves: now and then, at an hour at which few are served. */
import type { UnixMs } from "../shared/ids.ts";

const HOUR_MS = 3_600_000;
const RETRY_MS = 10_000;
/** From the hour that is wished on. */
const HOURS_LONG = 4;
/** Once a week is the same night each week, though each takes its time. */
const EARLIER_MS = 12 * HOUR_MS;

export type ComparisonSchedule = {
  /** 0: never. */
  readonly everyMs: number;
  /** Begun within the four hours after this one, local time. */
  readonly fromHour: number;
};

export type ComparisonHistory = {
  /** Since when the present secondary is attached; null: there is none to compare with. */
  readonly attachedSinceMs: UnixMs | null;
  readonly last: { readonly endedAtMs: UnixMs; readonly isKnown: boolean } | null;
};

/** Whether a release may damage the copy that it resyncs, and cannot set a differing file aside. */
export const predatesEvidence = (release: string): boolean => /^0\.[0-3]\./.test(release);

/** When the verification after an upgrade is due. An aborted one waits for a new resync, or an hour. */
export function upgradeCheckDueMs(
  attachedSinceMs: UnixMs,
  triedAtMs: UnixMs | null,
  nowMs: UnixMs,
): UnixMs {
  if (triedAtMs === null || triedAtMs > nowMs) return nowMs;
  return Math.max(nowMs, triedAtMs + (attachedSinceMs > triedAtMs ? RETRY_MS : HOUR_MS));
}

/** When the next one is due, not before `nowMs`; null: never, as things are. */
export function comparisonDueMs(
  { everyMs, fromHour }: ComparisonSchedule,
  { attachedSinceMs, last }: ComparisonHistory,
  nowMs: UnixMs,
  hourOf: (atMs: UnixMs) => number,
): UnixMs | null {
  if (everyMs === 0 || attachedSinceMs === null) return null;
  // One that was broken off is tried again in the same night, and a new copy left alone at first.
  const earliestMs =
    last?.isKnown === true
      ? last.endedAtMs + Math.max(HOUR_MS, everyMs - EARLIER_MS)
      : Math.max(last?.endedAtMs ?? 0, attachedSinceMs) + HOUR_MS;
  let dueMs = Math.max(nowMs, earliestMs);
  for (let hours = 0; hours < 24; hours += 1) {
    if ((hourOf(dueMs) - fromHour + 24) % 24 < HOURS_LONG) break;
    dueMs = (Math.floor(dueMs / HOUR_MS) + 1) * HOUR_MS;
  }
  return dueMs;
}
