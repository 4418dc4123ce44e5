/**
 * If each node has its own repository, a new primary's logs are *stranded* there until its first
 * base, because the logs that lead to them are on its peer. The peer therefore copies them.
 */
import { continues, type LogSummary, type Logs } from "./archive-logs.ts";

type Log = LogSummary & { readonly isDamaged?: boolean };

/** One repository. `baseLogs` are the ids of the logs that start at its bases. */
export type Archive<T extends Log> = {
  readonly logs: Logs<T>;
  readonly baseLogs: readonly (string | undefined)[];
};

export type SegmentId = { readonly id: string; readonly number: number };

function reachedLogs<T extends Log>({ logs, baseLogs }: Archive<T>): Set<T> {
  const reached = new Set<T>();
  for (const id of baseLogs)
    for (const log of logs.chainFrom(id, (one) => reached.has(one))) reached.add(log);
  return reached;
}

const startsAtPromotion = ({ id, follows }: Log): boolean => follows !== `${id}.0`;

/** For each stranded promotion, its logs up to and including the first one that has a base. */
function strandedChains<T extends Log>(archive: Archive<T>, reached: ReadonlySet<T>): T[] {
  const starts = archive.logs.all.filter((log) => startsAtPromotion(log) && !reached.has(log));
  return [
    ...new Set(starts.flatMap(({ id }) => archive.logs.chainFrom(id, (log) => reached.has(log)))),
  ];
}

/**
 * The stranded logs that must not expire, because the peer may be down. Each stays as long as the
 * archive of the first base after it. `bases` are sorted newest first.
 */
export function awaitedLogs<T extends Log>(
  logs: Logs<T>,
  bases: readonly { readonly log: string; readonly atMs: number; readonly keepsArchive: boolean }[],
): T[] {
  const archive = { logs, baseLogs: bases.map(({ log }) => log) };
  const reached = reachedLogs(archive);
  return strandedChains(archive, reached).filter(
    (log) => !reached.has(log) && bases.findLast(({ atMs }) => atMs >= log.toMs)?.keepsArchive,
  );
}

/**
 * What the peer should copy, oldest first. A log ends just before the next one starts, so the first
 * segment after a base makes the windows of the two repositories overlap.
 */
export function offeredLogs<T extends Log>(archive: Archive<T>): T[] {
  const reached = reachedLogs(archive);
  return strandedChains(archive, reached)
    .filter(({ isDamaged }) => !isDamaged)
    .map((log) => (reached.has(log) ? { ...log, segments: 1 } : log))
    .sort((a, b) => a.fromMs - b.fromMs);
}

/** The first offered segment that lengthens a window of this archive. */
export function segmentToCopy<T extends Log>(
  archive: Archive<T>,
  offered: readonly LogSummary[],
): SegmentId | null {
  const reached = [...reachedLogs(archive)].filter(({ isDamaged }) => !isDamaged);
  for (const log of offered) {
    const stored = archive.logs.all.find(({ id }) => id === log.id);
    const isReached = stored
      ? reached.includes(stored)
      : reached.some((one) => continues(log, one));
    const number = stored?.segments ?? 0;
    if (isReached && number < log.segments) return { id: log.id, number };
  }
  return null;
}
