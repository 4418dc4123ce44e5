/** Reads the inputs for alerts: unplanned changes of primary, restarts and module status. */

import { type Finding, type Observation, observe } from "#model/alerts/conditions.ts";
import { DETAIL_LENGTH_MAX, type Incident, openAlerts } from "#model/alerts/decide-alerts.ts";
import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import type { Alert } from "#model/contract/status/alerts.ts";
import type { EventRecord } from "#model/contract/status/events.ts";
import type { FailoverPicture } from "#model/contract/status/failover.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { isRedundant } from "#model/states/module-health.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import type { ClusterRecord } from "../../state/records.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { failoverTimelines } from "../../witness/failovers/failover-timeline.ts";
import { capacityFindings } from "../preflight/capacity-finding.ts";
import { evaluatePreflight } from "../preflight/evaluate-preflight.ts";
import type { Preflights } from "../preflight/preflights.ts";
import { readStatus } from "../status/read-status.ts";
import type { AlertState } from "./records.ts";
import { restoreIncident, withRunningRestore } from "./restores.ts";

const EVENTS_PER_PASS_MAX = 1_000;
/** How far back the cause of a failover is searched. */
const CONTEXT_EVENTS = 500;

export interface NewIncidents {
  readonly incidents: readonly Incident[];
  readonly eventSeq: number;
}

export async function readIncidents(
  cp: ControlPlane,
  clusterId: string,
  afterSeq: number,
): Promise<NewIncidents> {
  const { events } = cp;
  const newEvents = await events.after(clusterId, afterSeq, EVENTS_PER_PASS_MAX);
  const eventSeq = newEvents.at(-1)?.seq ?? afterSeq;
  const changes = newEvents.filter(({ kind }) => kind === "epochChanged");
  const restarts = newEvents.flatMap((event) => restartOf(event, newEvents));
  if (changes.length === 0) return { incidents: restarts, eventSeq };
  const fromSeq = Math.max(0, afterSeq - CONTEXT_EVENTS);
  const earlier = afterSeq === 0 ? [] : await events.after(clusterId, fromSeq, afterSeq - fromSeq);
  const all = [...earlier.filter(({ seq }) => seq <= afterSeq), ...newEvents];
  const failovers = changes.flatMap((change): Incident[] => {
    const { moduleId = "", atMs } = change;
    // A reinstalled module counts its epochs from the start.
    const previous = all.filter(({ kind, seq }) => kind === "epochChanged" && seq < change.seq);
    const reused = previous.findLast(
      (other) => other.moduleId === moduleId && other.data?.["epoch"] === change.data?.["epoch"],
    );
    const relevant = all.filter(({ seq }) => seq > (reused?.seq ?? 0));
    const timeline = failoverTimelines(relevant, moduleId).find(
      ({ epochAfter }) => epochAfter === change.data?.["epoch"],
    );
    if (timeline === undefined || !isUnplanned(timeline)) return [];
    return [
      {
        kind: "failover",
        moduleId,
        atMs,
        summary: summaryOf(timeline),
        detail: timeline.trigger.reason,
        ...(timeline.restore && restoreIncident(moduleId, timeline.restore)),
      },
    ];
  });
  return { incidents: [...restarts, ...failovers], eventSeq };
}

/** Any other action restarts the application: `restart`, `stopstart` or a module's own handler. */
const NOT_RESTARTS: readonly unknown[] = [undefined, "stop", "swap", "wait"];

function restartOf(event: EventRecord, events: readonly EventRecord[]): Incident[] {
  const { kind, moduleId = "", nodeId, atMs, text, data } = event;
  if (kind !== "actionTaken" || NOT_RESTARTS.includes(data?.["action"])) return [];
  const failure = events.findLast(
    (other) =>
      other.seq < event.seq &&
      other.moduleId === moduleId &&
      other.nodeId === nodeId &&
      other.data?.["to"] === "down",
  );
  const summary = `${moduleId} was restarted on ${nodeId}`;
  const detail = failure === undefined ? text : `${failure.text}. ${text}`;
  return [{ kind: "restarted", moduleId, atMs, summary, detail }];
}

/** A primary also hands over gracefully when its application fails or its machine shuts down. */
const isUnplanned = ({ kind, trigger, fromNode, toNode }: FailoverPicture): boolean =>
  kind === "switchover" ? trigger.kind !== "commandAsked" && fromNode !== toNode : kind !== "start";

const summaryOf = ({ module, kind, fromNode, toNode }: FailoverPicture): string =>
  kind === "forced"
    ? `${module} was forced to run on ${toNode}`
    : `${module} failed over from ${fromNode} to ${toNode}`;

/** Pass null for `preflights` if this pass must not wait for a cloud API. */
export async function readObservations(
  cp: ControlPlane,
  clusterId: string,
  cluster: ClusterRecord,
  preflights: Pick<Preflights, "check"> | null,
): Promise<readonly Observation[]> {
  const [status, hourly] = await Promise.all([
    readStatus(cp, clusterId, cluster),
    cp.preflights.list(clusterId),
  ]);
  const preflightFindingOf = async (module: ModuleView): Promise<Finding> => {
    if (!isRedundant(module)) return null;
    const nodes = status.nodes.filter(({ id }) => module.configuration.nodes.includes(id));
    const findings = evaluatePreflight({ module, nodes, nowMs: cp.clock.nowMs() });
    const local = redFinding([...findings, ...capacityFindings(cp)], module);
    const wasRed = hourly.some(({ id, value }) => id === module.id && value.outcome === "red");
    if (local.isActive || !wasRed) return local;
    // Repeat the hourly cloud check, because its result may date from an outage that has ended.
    const current = await preflights?.check(clusterId, module.id).catch(() => null);
    return current == null ? null : redFinding(current.findings, module);
  };
  const observations = await Promise.all(
    status.modules.map(async (module) =>
      observe(module, await preflightFindingOf(module), status.wanted.get(module.id) === false),
    ),
  );
  return withRunningRestore(cp, clusterId, observations);
}

export async function readOpenAlerts(
  cp: ControlPlane,
  clusterId: string,
  { conditions }: AlertState,
): Promise<Alert[]> {
  if (conditions.every(({ alert }) => alert === null)) return [];
  const cluster = (await cp.clusters.read(EVERYWHERE, clusterId))?.value;
  return openAlerts(
    conditions,
    cluster ? await readObservations(cp, clusterId, cluster, null) : [],
  );
}

function redFinding(
  findings: readonly PreflightFinding[],
  { why }: ModuleView,
): NonNullable<Finding> {
  const red = findings.filter(({ outcome }) => outcome === "red");
  const causes = red.map(({ subject, text }) => `${subject}: ${text}`);
  const full = red.map(({ remedy }, at) => causes[at] + (remedy ? ` (${remedy})` : "")).join("; ");
  const short = `${causes.join("; ")} (\`mirrorfarm doctor\` prints the remedies)`;
  return {
    isActive: red.length > 0,
    detail: full.length > DETAIL_LENGTH_MAX ? short : full || why,
  };
}
