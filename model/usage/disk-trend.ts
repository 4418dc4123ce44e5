/** Estimates when a disk will be full, from its free space in the last three hours. */
import type { DiskSpace } from "../contract/status/usage.ts";

const SAMPLE_MS = 60_000;
/** In samples, and multiples of three. A short window finds a runaway writer, a long one slow growth. */
const WINDOWS = [15, 45, 180];
const SAMPLES_MAX = 181;
/** A rate is extrapolated to at most this many of its windows: 2 h, 6 h and 24 h. */
const HORIZON_WINDOWS = 8;
/** Loading data into a mostly empty disk is normal. */
const FREE_SHARE_MAX = 0.5;

/** Oldest first, one sample a minute. */
export type DiskHistory = readonly (DiskSpace & { readonly atMs: number })[];

/** A resized disk starts a new history, and so does one that was not measured for a while. */
export function withSample(history: DiskHistory, space: DiskSpace, atMs: number): DiskHistory {
  const last = history.at(-1);
  const sample = { ...space, atMs };
  if (last === undefined || atMs - last.atMs > 5 * SAMPLE_MS) return [sample];
  // The size of a ZFS dataset varies a little all the time.
  if (Math.abs(space.totalBytes - last.totalBytes) > last.totalBytes / 20) return [sample];
  return atMs - last.atMs < SAMPLE_MS ? history : [...history, sample].slice(-SAMPLES_MAX);
}

type Point = { readonly atMs: number; readonly free: number };

/** The value of `DiskUsage.fullInSeconds`. */
export function fullInSeconds(history: DiskHistory): number | null | undefined {
  const last = history.at(-1);
  if (last === undefined) return undefined;
  const series = [
    { total: last.totalBytes, key: "freeBytes" as const },
    { total: last.totalInodes, key: "freeInodes" as const },
  ]
    .filter(({ total, key }) => last[key] < total * FREE_SHARE_MAX)
    .map(({ key }) => history.map((sample) => ({ atMs: sample.atMs, free: sample[key] })));
  const estimates = series.flatMap((points) =>
    WINDOWS.flatMap((window) => msUntilFull(points, window) ?? []),
  );
  if (estimates.length > 0) return Math.round(Math.min(...estimates) / 1000);
  return series.length === 0 || history.length === SAMPLES_MAX ? null : undefined;
}

/** Uses the slowest third of the window, so that copying one large file is not a trend. */
function msUntilFull(points: readonly Point[], window: number): number | null {
  const earlier = points.slice(0, -window - 1);
  const [a, b, c, d] = points.slice(-window - 1).filter((_, at) => at % (window / 3) === 0);
  if (a === undefined || b === undefined || c === undefined || d === undefined) return null;
  // Space that was this low before has been freed again, as by log rotation.
  if (earlier.some(({ free }) => free <= c.free)) return null;
  const rate = (from: Point, to: Point): number => (from.free - to.free) / (to.atMs - from.atMs);
  const perMs = Math.min(rate(a, b), rate(b, c), rate(c, d));
  return perMs > 0 && d.free / perMs <= HORIZON_WINDOWS * (d.atMs - a.atMs) ? d.free / perMs : null;
}
