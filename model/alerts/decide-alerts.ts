/** Turns observations into alerts. Each condition fires once, and is resolved once. */
import * as z from "zod/mini";
import {
  Alert,
  type AlertKind,
  type AlertTimings,
  CONDITION_KINDS,
} from "../contract/status/alerts.ts";
import { truncate } from "../shared/truncate.ts";
import type { Observation } from "./conditions.ts";

/** A condition that was seen and has not cleared; `alert` is null until it has lasted long enough. */
export const Condition = z.object({
  moduleId: z.string(),
  kind: z.enum(CONDITION_KINDS),
  sinceMs: z.number(),
  alert: z.nullable(Alert),
  /** Since when a condition in `HOLDS_MS` has been clear. */
  clearSinceMs: z.optional(z.number()),
});
export type Condition = z.infer<typeof Condition>;

/** An event that raises an alert at once. */
export interface Incident {
  readonly kind: "failover" | "restarted";
  readonly moduleId: string;
  readonly atMs: number;
  readonly summary: string;
  readonly detail: string;
}

export interface AlertInput {
  readonly conditions: readonly Condition[];
  /** One for each installed module. */
  readonly observations: readonly Observation[];
  /** Since the previous decision, oldest first. */
  readonly incidents: readonly Incident[];
  readonly timings: AlertTimings;
  readonly nowMs: number;
  readonly newId: () => string;
}
export interface AlertDecision {
  readonly conditions: readonly Condition[];
  readonly alerts: readonly Alert[];
  /** When the next waiting condition would fire; infinite without one. */
  readonly dueAtMs: number;
}

/** Follows the module in the summary of the incident that a restore raises in place of a failover. */
export const RESTORED = "was restored";
const MAY_BE_DOWN = "may be down";
export const DETAIL_LENGTH_MAX = 600;

const RULES: Readonly<
  Record<AlertKind, { severity: Alert["severity"]; firing: string; resolved: string }>
> = {
  failover: { severity: "critical", firing: "failed over", resolved: "after its failover" },
  restarted: { severity: "warning", firing: "was restarted", resolved: "after its restart" },
  down: { severity: "critical", firing: "is Down", resolved: "and no longer Down" },
  unknown: { severity: "critical", firing: "is not reporting", resolved: "and reporting again" },
  unprotected: { severity: "warning", firing: "is Unprotected", resolved: "again" },
  copiesDiffer: {
    severity: "critical",
    firing: "has copies that differ",
    resolved: "and its copies match again",
  },
  doctorRed: {
    severity: "warning",
    firing: "is not ready for a failover",
    resolved: "and no readiness check fails",
  },
  resyncStalled: {
    severity: "warning",
    firing: "has a resync that makes no progress",
    resolved: "and its resync is no longer stalled",
  },
  backup: {
    severity: "warning",
    firing: "has a late or failed backup",
    resolved: "and no backup is late or failed",
  },
  diskLow: {
    severity: "warning",
    firing: "has a disk that is nearly full",
    resolved: "and no disk is nearly full",
  },
  diskFilling: {
    severity: "warning",
    firing: "has a disk that is filling up",
    resolved: "and no disk is filling up",
  },
  writesSetAside: {
    severity: "critical",
    firing: "may have lost writes, which were set aside",
    resolved: "and its set-aside files were purged",
  },
};

/** How long a condition must last to fire: longer than a restart of any component takes. */
const WAITS_MS = {
  failover: 0,
  restarted: 0,
  down: 15_000,
  unknown: 60_000,
  copiesDiffer: 0,
  doctorRed: 60_000,
  resyncStalled: 0,
  writesSetAside: 0,
  backup: 0,
  diskLow: 0,
  diskFilling: 0,
};

/** How long a condition must stay clear to resolve. Free space rises and falls with normal work. */
const HOLDS_MS: Partial<Record<AlertKind, number>> = { diskLow: 1_800_000, diskFilling: 1_800_000 };

const waitMs = (kind: AlertKind, timings: AlertTimings): number =>
  kind === "unprotected" ? timings.unprotectedAfterMs : WAITS_MS[kind];

/** The API has a fixed set of kinds, so a newer kind is sent as an older one with a `cause`. */
function wireKindOf(kind: AlertKind): Pick<Alert, "kind" | "cause"> {
  if (kind === "restarted") return { kind: "down", cause: kind };
  if (kind === "resyncStalled" || kind === "backup") return { kind: "unprotected", cause: kind };
  if (kind === "writesSetAside") return { kind: "copiesDiffer", cause: kind };
  if (kind === "diskLow" || kind === "diskFilling") return { kind: "doctorRed", cause: kind };
  return { kind };
}

export function decideAlerts(input: AlertInput): AlertDecision {
  const { observations, nowMs } = input;
  const steps = observations.flatMap((observation) =>
    CONDITION_KINDS.map((kind) => step(input, observation, kind)),
  );
  const uninstalled = input.conditions
    .filter(
      ({ moduleId }) => !observations.some((observation) => observation.moduleId === moduleId),
    )
    .flatMap(({ alert, moduleId }) => resolve(alert, `${moduleId} was uninstalled`, "", nowMs));
  return {
    conditions: steps.flatMap(({ condition }) => condition ?? []),
    alerts: [...steps.flatMap(({ alerts = [] }) => alerts), ...uninstalled],
    dueAtMs: Math.min(...steps.flatMap(({ dueAtMs }) => dueAtMs ?? [])),
  };
}

interface Step {
  readonly condition?: Condition | undefined;
  readonly alerts?: readonly Alert[];
  readonly dueAtMs?: number;
}

function step(input: AlertInput, observation: Observation, kind: AlertKind): Step {
  const { moduleId, health } = observation;
  const { nowMs } = input;
  let condition = input.conditions.find((open) => open.moduleId === moduleId && open.kind === kind);
  // Maintenance resets the waiting times. An alert that has fired stays open until it ends.
  if (observation.isInMaintenance) return condition?.alert ? { condition } : {};
  const fire = (sinceMs: number, summary: string, detail: string): Alert => ({
    id: input.newId(),
    ...wireKindOf(kind),
    status: "firing",
    severity: RULES[kind].severity,
    moduleId,
    summary,
    detail: truncate(detail, DETAIL_LENGTH_MAX),
    startedAtMs: sinceMs,
    atMs: nowMs,
  });
  const alerts: Alert[] = [];
  for (const incident of input.incidents) {
    if (incident.moduleId !== moduleId || incident.kind !== kind) continue;
    const superseded = `${moduleId} ${RULES[kind].firing} again`;
    alerts.push(...resolve(condition?.alert ?? null, superseded, "", nowMs));
    const alert = fire(incident.atMs, incident.summary, incident.detail);
    alerts.push(alert);
    condition = { moduleId, kind, sinceMs: incident.atMs, alert };
  }
  const finding = observation.findings[kind];
  const holdMs = HOLDS_MS[kind];
  if (condition !== undefined && holdMs !== undefined) {
    const { clearSinceMs = nowMs, ...open } = condition;
    if (finding?.isActive !== false) condition = open;
    else if (nowMs < clearSinceMs + holdMs) return { condition: { ...open, clearSinceMs } };
  }
  if (finding === null) return { condition, alerts };
  if (!finding.isActive) {
    const isEndedByStop = health === "Stopped" && holdMs === undefined;
    const cause = resolvedText(kind, condition?.alert?.summary ?? "");
    const ending = isEndedByStop ? "was stopped" : `is ${health} ${cause}`;
    const resolved = resolve(
      condition?.alert ?? null,
      `${moduleId} ${ending}`,
      finding.detail,
      nowMs,
    );
    return { alerts: [...alerts, ...resolved] };
  }
  condition ??= { moduleId, kind, sinceMs: nowMs, alert: null };
  if (condition.alert !== null) return { condition };
  const dueAtMs = condition.sinceMs + waitMs(kind, input.timings);
  if (nowMs < dueAtMs) return { condition, dueAtMs };
  const alert = fire(condition.sinceMs, `${moduleId} ${firingText(kind, health)}`, finding.detail);
  return { condition: { ...condition, alert }, alerts: [alert] };
}

function firingText(kind: AlertKind, health: Observation["health"]): string {
  if (kind === "unprotected" && health !== "Unprotected") return `is still ${health}`;
  return kind === "down" && health === "Unknown" ? MAY_BE_DOWN : RULES[kind].firing;
}

function resolvedText(kind: AlertKind, firingSummary: string): string {
  if (firingSummary.includes(` ${RESTORED} `)) return "after its restore";
  return firingSummary.endsWith(MAY_BE_DOWN) ? "and serving" : RULES[kind].resolved;
}

function resolve(alert: Alert | null, summary: string, detail: string, atMs: number): Alert[] {
  if (alert === null) return [];
  return [
    {
      ...alert,
      status: "resolved",
      summary,
      detail: truncate(detail, DETAIL_LENGTH_MAX),
      atMs,
    },
  ];
}

/** The open alerts. The text of a lasting condition describes the present, and not the time of its message. */
export const openAlerts = (
  conditions: readonly Condition[],
  observations: readonly Observation[],
): Alert[] =>
  conditions.flatMap(({ alert, kind, moduleId }) => {
    if (alert === null) return [];
    const finding = observations.find((one) => one.moduleId === moduleId)?.findings[kind];
    if (!finding?.isActive || kind === "failover" || kind === "restarted") return alert;
    return { ...alert, detail: truncate(finding.detail, DETAIL_LENGTH_MAX) };
  });
