/** Finds the base for a restore to a given time, and describes which times are restorable. */
import type { Backup } from "../contract/jobs/backups.ts";

export type Period = { readonly fromMs: number; readonly toMs: number; readonly isGap: boolean };

type Listed = Pick<Backup, "window" | "isDamaged">;

/** The restorable windows and the gaps between them, newest first. */
export function restorablePeriods(backups: readonly Listed[]): Period[] {
  const windows = backups
    .flatMap(({ window, isDamaged }) => (window && !isDamaged ? window : []))
    .sort((a, b) => b.toMs - a.toMs);
  const periods: Period[] = [];
  for (const { fromMs, toMs } of windows) {
    const later = periods.pop();
    if (later === undefined) periods.push({ fromMs, toMs, isGap: false });
    else if (toMs >= later.fromMs)
      periods.push({ ...later, fromMs: Math.min(fromMs, later.fromMs) });
    else
      periods.push(
        later,
        { fromMs: toMs, toMs: later.fromMs, isGap: true },
        { fromMs, toMs, isGap: false },
      );
  }
  return periods;
}

/** `backups` are sorted newest first. The newest base that reaches `atMs` has the least to replay. */
export const baseFor = <T extends Listed>(backups: readonly T[], atMs: number): T | undefined =>
  backups.find(
    ({ window, isDamaged }) => !isDamaged && window && window.fromMs <= atMs && atMs <= window.toMs,
  );
