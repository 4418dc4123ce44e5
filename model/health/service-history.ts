/**
 * When a module's service answered on each node. Outages are the gaps between these periods, so the
 * order in which the nodes' reports arrive does not matter, and a repeated report changes nothing.
 */
import * as z from "zod/mini";
import { MonthTotals } from "../contract/status/availability.ts";

const CAUSE_LENGTH_MAX = 200;
/** Tolerates the new clock estimate that dates each report. Shorter than the probe interval. */
const CLOCK_JITTER_MS = 100;

const Period = z.object({
  /** The id of the event that began the period. */
  id: z.string(),
  nodeId: z.string(),
  /**
   * If set, this is a period in which that node's probe of `nodeId` failed, not one of service.
   * If it is `nodeId` itself, the node saw working clients, which overrules such a probe.
   */
  prober: z.optional(z.string()),
  fromMs: z.number(),
  toMs: z.nullable(z.number()),
  /** Why the service stopped answering. */
  cause: z.string(),
  /** `cause` only names the new primary, until the old one has reported its own. */
  isCausePending: z.optional(z.boolean()),
  isStopped: z.optional(z.boolean()),
  /** With `isStopped`: when the module was next asked to start. */
  stoppedUntilMs: z.optional(z.number()),
  /** An operator caused the end. The outage that follows is planned up to this time. */
  plannedUntilMs: z.optional(z.number()),
  /** The last heartbeat before the peer lost this node: the period's end, if the node has died. */
  lostAtMs: z.optional(z.number()),
});
export type Period = z.infer<typeof Period>;

export const ServiceHistory = z.object({
  periods: z.array(Period),
  /** The time before `archivedUntilMs` is kept only as totals. */
  archived: z.array(MonthTotals),
  archivedUntilMs: z.number(),
});
export type ServiceHistory = z.infer<typeof ServiceHistory>;

export const NO_HISTORY: ServiceHistory = { periods: [], archived: [], archivedUntilMs: 0 };

export type ServiceChange = { readonly nodeId: string; readonly atMs: number } & (
  | {
      readonly kind: "began";
      readonly id: string;
      readonly prober?: string;
      readonly cause?: string;
    }
  | {
      readonly kind: "ended";
      readonly prober?: string;
      readonly cause?: string;
      readonly isStopped?: boolean;
      /** The service was stopped, and had not failed. */
      readonly isGraceful?: boolean;
      readonly plannedUntilMs?: number | undefined;
    }
  /** The peer lost or regained the node's heartbeats. */
  | { readonly kind: "lost" | "back" }
  /** The node became a mirror's primary, so no other node serves. */
  | { readonly kind: "promoted" }
  /** The node left STOP, after a command from anywhere or at its boot. */
  | { readonly kind: "started" }
  /** The node could not report the end. `atMs` is its last report. */
  | { readonly kind: "vanished"; readonly cause: string; readonly keepsServing?: boolean }
);

function ended(period: Period, atMs: number, cause = period.cause): Period {
  const toMs = Math.max(period.fromMs, atMs);
  return { ...period, toMs, cause: cause.slice(0, CAUSE_LENGTH_MAX) };
}

/** A stop ends with the first request to start, whether or not the start succeeds. */
export const withStart = (periods: readonly Period[], atMs: number): Period[] =>
  periods.map((period) => {
    const { isStopped, toMs, stoppedUntilMs = Number.POSITIVE_INFINITY } = period;
    const isEnded = isStopped === true && toMs !== null && toMs <= atMs && atMs < stoppedUntilMs;
    return isEnded ? { ...period, stoppedUntilMs: atMs } : period;
  });

export function applyChange(periods: readonly Period[], change: ServiceChange): Period[] {
  const { nodeId, atMs } = change;
  const prober = "prober" in change ? change.prober : undefined;
  const isOwn = (period: Period): boolean => period.nodeId === nodeId && period.prober === prober;
  const changeOpen = (update: (period: Period) => Period): Period[] =>
    periods.map((period) => (period.toMs === null ? update(period) : period));
  switch (change.kind) {
    case "began": {
      const { id } = change;
      if (periods.some((one) => isOwn(one) && (one.id === id || one.toMs === null)))
        return [...periods];
      const cause = change.cause?.slice(0, CAUSE_LENGTH_MAX) ?? "";
      return [...periods, { id, nodeId, prober, fromMs: atMs, toMs: null, cause }];
    }
    case "ended": {
      const last = periods.findLast((one) => isOwn(one) && one.fromMs <= atMs + CLOCK_JITTER_MS);
      // The node's own report may arrive after an estimate, and corrects one that was too late.
      if (last === undefined) return [...periods];
      if (last.toMs !== null && last.toMs <= atMs && last.isCausePending !== true)
        return [...periods];
      const { cause, isStopped, plannedUntilMs } = change;
      const corrected = ended(last, Math.min(atMs, last.toMs ?? atMs), cause);
      return periods.with(periods.indexOf(last), {
        ...corrected,
        ...(cause !== undefined && { isCausePending: undefined }),
        isStopped,
        ...(plannedUntilMs !== undefined && { plannedUntilMs }),
      });
    }
    case "lost":
    case "back": {
      const lostAtMs = change.kind === "lost" ? atMs : undefined;
      return changeOpen((one) => (isOwn(one) ? { ...one, lostAtMs } : one));
    }
    case "started":
      return withStart(periods, atMs);
    case "promoted":
      return changeOpen((one) => {
        if (one.nodeId === nodeId || one.prober !== undefined || one.fromMs > atMs) return one;
        return one.lostAtMs === undefined
          ? { ...ended(one, atMs, `${nodeId} took over`), isCausePending: true }
          : ended(one, one.lostAtMs, `${one.nodeId} became unreachable`);
      });
    case "vanished":
      return changeOpen((one) => {
        if (one.prober === nodeId) return ended(one, atMs);
        if (!isOwn(one) || change.keepsServing === true) return one;
        return ended(one, Math.max(atMs, one.lostAtMs ?? 0), change.cause);
      });
  }
}
