/** Decides whether an application waits long enough for its peer that the mode `disk` would help. */
import type { BootMs } from "../shared/ids.ts";

/** Long enough that copying a few files does not count. */
const WINDOW_MS = 60_000;
const SHARE_MAX = 0.2;
/** The finding outlasts the pauses between an application's busy periods. */
const SHOWN_MS = 3_600_000;

/** `waitedMs` is an engine's running total. */
export type WaitSample = { readonly atMs: BootMs; readonly waitedMs: number };

export type WaitWatch = {
  readonly windowStart: WaitSample | null;
  /** The last window that exceeded the limit. */
  readonly finding: { readonly share: number; readonly untilMs: BootMs } | null;
};

export const NO_WAITS: WaitWatch = { windowStart: null, finding: null };

/** `sample` is null while the node is not primary. */
export function watchWaits(
  { windowStart, finding }: WaitWatch,
  sample: WaitSample | null,
): WaitWatch {
  if (sample === null) return NO_WAITS;
  const kept = finding !== null && sample.atMs < finding.untilMs ? finding : null;
  if (windowStart === null || sample.waitedMs < windowStart.waitedMs)
    return { windowStart: sample, finding: kept };
  const spanMs = sample.atMs - windowStart.atMs;
  if (spanMs < WINDOW_MS) return { windowStart, finding: kept };
  const share = Math.min(1, (sample.waitedMs - windowStart.waitedMs) / spanMs);
  return {
    windowStart: sample,
    finding: share > SHARE_MAX ? { share, untilMs: sample.atMs + SHOWN_MS } : kept,
  };
}
