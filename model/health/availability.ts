/** Computes outages and monthly totals from a service's history. The history lists periods in which
 * a node served and, if `prober` is set, periods in which a probe of that node failed. */
import type { Availability, MonthTotals, Outage } from "../contract/status/availability.ts";
import { utcText } from "../shared/utc-text.ts";
import type { Period, ServiceHistory } from "./service-history.ts";

/** Keeps the record well below DynamoDB's 400 kB. */
export const PERIODS_MAX = 300;
const MONTHS_MAX = 36;
const DAY_MS = 86_400_000;
/** A probe can fail just before the node logs the planned stop that it has noticed. */
const PROBE_LEAD_MS_MAX = 1_000;
const NOT_UP = "a start was requested, and the service was not answering";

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
  return spans.flatMap((span) => splitAtStart(withPlan(span, servicePeriods), servicePeriods));
}

/** The time from a requested start until the first answer is an unplanned outage. */
function splitAtStart(span: Span, servicePeriods: readonly Period[]): Span[] {
  const { fromMs, toMs, reason } = span;
  if (reason?.isStopped !== true) return [span];
  const starts = servicePeriods.map((period) => period.fromMs).filter((atMs) => atMs > fromMs);
  const atMs = Math.max(fromMs, Math.min(toMs, reason.stoppedUntilMs ?? toMs, ...starts));
  const outage = { ...reason, cause: NOT_UP, isStopped: false, plannedUntilMs: undefined };
  return [
    { fromMs, toMs: atMs, reason },
    { fromMs: atMs, toMs, reason: outage },
  ].filter((part) => part.fromMs < part.toMs);
}

function withPlan(span: Span, servicePeriods: readonly Period[]): Span {
  const { fromMs, reason } = span;
  if (reason?.prober === undefined) return span;
  const stop = servicePeriods.find(
    ({ nodeId, toMs }) =>
      nodeId === reason.nodeId && toMs !== null && Math.abs(toMs - fromMs) <= PROBE_LEAD_MS_MAX,
  );
  return { ...span, reason: { ...reason, plannedUntilMs: stop?.plannedUntilMs } };
}

const plannedMsOf = ({ fromMs, toMs, reason }: Span): number =>
  Math.max(0, Math.min(toMs, reason?.plannedUntilMs ?? 0) - fromMs);

function monthsOf(archived: readonly MonthTotals[], spans: readonly Span[]): MonthTotals[] {
  const months = new Map(archived.map((totals) => [totals.month, { ...totals }]));
  for (const { fromMs, toMs, reason } of spans) {
    if (reason?.isStopped === true) continue;
    for (let atMs = fromMs; atMs < toMs;) {
      const endMs = Math.min(toMs, (Math.floor(atMs / DAY_MS) + 1) * DAY_MS);
      const month = utcText(atMs).slice(0, "2026-12".length);
      const totals = months.get(month) ?? { month, upMs: 0, downMs: 0, outages: 0 };
      months.set(month, totals);
      totals[reason === null ? "upMs" : "downMs"] += endMs - atMs;
      if (reason !== null && atMs === fromMs) totals.outages += 1;
      const plannedMs = plannedMsOf({ fromMs: atMs, toMs: endMs, reason });
      if (plannedMs > 0) totals.plannedMs = (totals.plannedMs ?? 0) + plannedMs;
      if (plannedMs > 0 && atMs === fromMs)
        totals.plannedOutages = (totals.plannedOutages ?? 0) + 1;
      atMs = endMs;
    }
  }
  return [...months.values()].slice(-MONTHS_MAX);
}

/** Rounded down to three decimals. */
export const percentOf = (upMs: number, downMs: number): number =>
  downMs === 0 ? 100 : Math.floor((100_000 * upMs) / (upMs + downMs)) / 1_000;

export function availabilityOf(
  history: ServiceHistory,
  nowMs: number,
): Omit<Availability, "moduleId"> {
  const spans = spansOf(history, nowMs);
  const months = monthsOf(history.archived, spans).map((totals) => ({
    ...totals,
    percent: percentOf(totals.upMs, totals.downMs),
  }));
  const outages = spans.flatMap(({ fromMs, toMs, reason }): Outage[] => {
    if (reason === null) return [];
    const isStopped = reason.isStopped === true;
    const plannedMs = isStopped ? 0 : plannedMsOf({ fromMs, toMs, reason });
    return [
      {
        startedAtMs: fromMs,
        durationMs: toMs - fromMs,
        isOngoing: toMs === nowMs,
        isStopped,
        cause: isStopped ? "stopped by an operator (not counted)" : reason.cause,
        ...(plannedMs > 0 && { plannedMs }),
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
