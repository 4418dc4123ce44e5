/** Computes outages and monthly totals from a service's history. The history lists periods in which
 * a node served and, if `prober` is set, periods in which a probe of that node failed. */
import type { Availability, MonthTotals, Outage } from "../contract/status/availability.ts";
import { utcText } from "../shared/utc-text.ts";
import type { Period, ServiceHistory } from "./service-history.ts";

/** Keeps the record well below DynamoDB's 400 kB. */
export const PERIODS_MAX = 300;
const MONTHS_MAX = 36;
const DAY_MS = 86_400_000;

/** A time of uniform state. `reason` is the period that explains an outage; null while up. */
type Span = { readonly fromMs: number; toMs: number; readonly reason: Period | null };

function spansOf({ periods, archivedUntilMs }: ServiceHistory, untilMs: number): Span[] {
  const servicePeriods = periods.filter(({ prober }) => prober === undefined);
  const startMs = archivedUntilMs || Math.min(...servicePeriods.map(({ fromMs }) => fromMs));
  const boundaries = [
    ...new Set([startMs, ...periods.flatMap(({ fromMs, toMs }) => [fromMs, toMs ?? untilMs])]),
  ]
    .filter((atMs) => atMs >= startMs && atMs < untilMs)
    .sort((a, b) => a - b);
  const spans: Span[] = [];
  for (const [index, fromMs] of boundaries.entries()) {
    const active = periods.filter((one) => one.fromMs <= fromMs && fromMs < (one.toMs ?? untilMs));
    const failedProbes = active
      .filter(({ prober }) => prober === undefined)
      .map(({ nodeId }) =>
        active.filter((one) => one.nodeId === nodeId && one.prober !== undefined),
      )
      .map((probes) => (probes.some((one) => one.prober === one.nodeId) ? undefined : probes[0]));
    const last = spans.at(-1);
    const reason = failedProbes.includes(undefined)
      ? null
      : (last?.reason ??
        failedProbes[0] ??
        servicePeriods.find(({ toMs }) => toMs === fromMs) ??
        null);
    const toMs = boundaries[index + 1] ?? untilMs;
    if (last?.reason === reason) last.toMs = toMs;
    else spans.push({ fromMs, toMs, reason });
  }
  return spans;
}

function monthsOf(archived: readonly MonthTotals[], spans: readonly Span[]): MonthTotals[] {
  const months = new Map(archived.map((totals) => [totals.month, { ...totals }]));
  for (const { fromMs, toMs, reason } of spans) {
    if (reason?.isStopped === true) continue;
    for (let atMs = fromMs; atMs < toMs; ) {
      const endMs = Math.min(toMs, (Math.floor(atMs / DAY_MS) + 1) * DAY_MS);
      const month = utcText(atMs).slice(0, "2026-12".length);
      const totals = months.get(month) ?? { month, upMs: 0, downMs: 0, outages: 0 };
      months.set(month, totals);
      totals[reason === null ? "upMs" : "downMs"] += endMs - atMs;
      if (reason !== null && atMs === fromMs) totals.outages += 1;
      atMs = endMs;
    }
  }
  return [...months.values()].slice(-MONTHS_MAX);
}

export function availabilityOf(
  history: ServiceHistory,
  nowMs: number,
): Omit<Availability, "moduleId"> {
  const spans = spansOf(history, nowMs);
  const months = monthsOf(history.archived, spans).map((totals) => ({
    ...totals,
    percent: Math.floor((100_000 * totals.upMs) / (totals.upMs + totals.downMs)) / 1_000,
  }));
  const outages = spans.flatMap(({ fromMs, toMs, reason }): Outage[] => {
    if (reason === null) return [];
    const isStopped = reason.isStopped === true;
    return [
      {
        startedAtMs: fromMs,
        durationMs: toMs - fromMs,
        isOngoing: toMs === nowMs,
        isStopped,
        cause: isStopped ? "stopped by an operator (not counted)" : reason.cause,
      },
    ];
  });
  return { months: months.reverse(), outages: outages.reverse() };
}

/** Replaces the oldest periods of a full history by their monthly totals. */
export function compact(history: ServiceHistory): ServiceHistory {
  const { periods } = history;
  if (periods.length <= PERIODS_MAX) return history;
  const ends = periods.flatMap(({ toMs }) => toMs ?? []).sort((a, b) => a - b);
  const untilMs = Math.max(history.archivedUntilMs, ends[periods.length - PERIODS_MAX] ?? 0);
  const spans = spansOf(history, untilMs);
  // An outage that continues past the cut keeps its cause.
  const reason = spans.at(-1)?.reason;
  const carried =
    reason == null ? [] : [{ ...reason, prober: undefined, fromMs: untilMs, toMs: untilMs }];
  return {
    periods: [...carried, ...periods.filter(({ toMs }) => toMs === null || toMs >= untilMs)],
    archived: monthsOf(history.archived, spans),
    archivedUntilMs: untilMs,
  };
}
