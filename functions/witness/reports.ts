/**
 * Processes node reports. The state replaces the previous report, and events are appended with
 * times converted to the control plane's clock. A node that stops reporting is unreachable, and its
 * last state is never shown as current.
 */

import type { NodeReport, NodeReportAnswer } from "#model/contract/agent/report.ts";
import type { ApiFailure } from "#model/contract/errors.ts";
import { failure } from "#model/contract/errors.ts";
import type { EventDraft } from "#model/contract/status/events.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { withMarkedAdvice } from "#model/states/advice-of-last-release.ts";
import type { Versioned } from "../state/collection.ts";
import { pendingCommands } from "../state/commands/operations.ts";
import type { ControlPlane } from "../state/control-plane.ts";
import type { NewEvent } from "../state/event-log.ts";
import { indexInstance } from "../state/instance-index.ts";
import { EVERYWHERE, type ReportRecord } from "../state/records.ts";
import { clusterTopic } from "../state/signals.ts";
import { recordOutages } from "./outages/outage-records.ts";
import { serviceChangeTimes } from "./outages/service-changes.ts";

/** Report intervals during a transition and while idle. */
const REPORT_BUSY_MS = 1_000;
const REPORT_IDLE_MS = 5_000;
/** A node is unreachable after missing this many reports. */
const REPORTS_MISSED = 3;
const REPORT_TIMEOUT_MS = REPORTS_MISSED * REPORT_IDLE_MS;
/** An unmeasured clock offset includes the request's latency. */
const UNMEASURED_ERROR_MS = 1_000;

interface AcceptedReport {
  readonly answer: NodeReportAnswer;
  readonly before: ReportRecord | null;
  /** The other Region has stored this report or a later one. */
  readonly isRepeated: boolean;
}

/** How many reports `report` is ahead of the stored one. Unnumbered reports count as newer. */
function sequenceGap(stored: ReportRecord | null, report: ReportRecord["report"]): number {
  if (report.sequence === undefined || stored?.report.instanceId !== report.instanceId) return 1;
  return report.sequence - (stored.report.sequence ?? -1);
}

/** A slow Region must not overwrite a later report. Returns the record that was found. */
async function storeReport(
  { reports }: ControlPlane,
  { cluster, node }: { readonly cluster: string; readonly node: string },
  previous: Versioned<ReportRecord> | null,
  record: ReportRecord,
): Promise<Result<ReportRecord | null, ApiFailure>> {
  const { report } = record;
  let found = previous?.value ?? null;
  if (sequenceGap(found, report) <= 0) return ok(found);
  const isStored = await reports.write(cluster, node, previous?.version ?? 0, record);
  if (isStored || report.sequence === undefined) return ok(found);
  const changed = await reports.change(cluster, node, (winner) => {
    found = winner;
    const isAhead =
      winner?.report.instanceId === report.instanceId && sequenceGap(winner, report) > 0;
    return ok(winner === null || isAhead ? record : winner);
  });
  return changed.ok ? ok(found) : changed;
}

/** Stores a report and paces the next one. */
export async function processReport(
  cp: ControlPlane,
  clusterId: string,
  nodeId: string,
  { events, ...report }: NodeReport,
): Promise<Result<AcceptedReport, ApiFailure>> {
  const cluster = await cp.clusters.read(EVERYWHERE, clusterId);
  if (cluster === null) return err(failure("notFound", `cluster ${clusterId} not found`));
  const nowMs = cp.clock.nowMs();
  const clock = report.clock ?? {
    offsetMs: nowMs - report.sentAtMs,
    errorMs: UNMEASURED_ERROR_MS,
  };
  const previous = await cp.reports.read(clusterId, nodeId);
  const isIdle = report.modules.every((module) => module.readiness === "Ready");
  const { idleReportMs = REPORT_IDLE_MS } = cp.load?.pace ?? cp;
  const quietMs = isIdle ? REPORTS_MISSED * idleReportMs : REPORT_TIMEOUT_MS;
  const node = { cluster: clusterId, node: nodeId };
  const drafts = events.map((draft) => fromNode(nodeId, draft, clock, nowMs));
  const record: ReportRecord = {
    report: withMarkedAdvice(report),
    receivedAtMs: nowMs,
    ...clock,
    ...(quietMs === REPORT_TIMEOUT_MS ? {} : { quietMs }),
    silenceTold: false,
    isInHistory: true,
    serviceChangedAtMs: serviceChangeTimes(previous?.value, report.modules, drafts),
    indexedInstance: await indexInstance(cp, node, report.machine, previous?.value.indexedInstance),
  };
  const stored = await storeReport(cp, node, previous, record);
  if (!stored.ok) return stored;
  const before = stored.value;
  if (before?.silenceTold) drafts.push(nodeBackEvent(nodeId, nowMs));
  // Skip an outdated report's events: they were already stored, or resent with the newer report.
  if (sequenceGap(before, report) >= 0) {
    await cp.events.append(clusterId, drafts);
    await recordOutages(cp, clusterId, cluster.value.modules, {
      nodeId,
      before,
      current: record,
      events: drafts,
    });
  }
  cp.signals.notify(clusterTopic(clusterId));
  const commandsWaiting = (await pendingCommands(cp, clusterId, nodeId)).length;
  const answer = {
    serverTimeMs: nowMs,
    nextReportMs: isIdle && commandsWaiting === 0 ? idleReportMs : REPORT_BUSY_MS,
    configurationVersion: cluster.value.version,
    commandsWaiting,
    pushUrl: cp.push?.url,
    secondRegionUrl: cp.findSecondRegion && (await cp.findSecondRegion()),
  };
  return ok({ answer, before, isRepeated: sequenceGap(before, report) <= 0 });
}

function fromNode(
  nodeId: string,
  { id, ...draft }: EventDraft,
  clock: { offsetMs: number; errorMs: number },
  nowMs: number,
): NewEvent {
  // An event cannot be later than its receipt, whatever the node's clock shows.
  const atMs = Math.max(0, Math.min(draft.atMs + clock.offsetMs, nowMs));
  const actor = `node:${nodeId}`;
  const dedupeKey = `${nodeId}/${id}`;
  const heartbeatMs = draft.data?.["lastHeardAtMs"];
  if (typeof heartbeatMs === "number")
    draft.data = { ...draft.data, lastHeardAtMs: heartbeatMs + clock.offsetMs };
  return { ...draft, atMs, offsetErrMs: clock.errorMs, nodeId, actor, dedupeKey };
}

const nodeBackEvent = (nodeId: string, atMs: number): NewEvent => ({
  atMs,
  offsetErrMs: 0,
  nodeId,
  kind: "nodeBack",
  severity: "I",
  text: `${nodeId} is reporting again`,
  actor: "control-plane",
});

/** True once the report is too old to be shown as current. */
export const isReportStale = (
  { receivedAtMs, quietMs = REPORT_TIMEOUT_MS }: Pick<ReportRecord, "receivedAtMs" | "quietMs">,
  nowMs: number,
): boolean => nowMs - receivedAtMs > quietMs;

interface LastContact {
  readonly instanceId: string;
  readonly heardAtMs: number;
  /** The peers whose heartbeats the node was receiving. */
  readonly hears: readonly string[];
}
/** Returns null if the node has never reported. */
export type FindLastContact = (clusterId: string, nodeId: string) => Promise<LastContact | null>;

/**
 * Reads a node's last contact with any control plane process. The time is advanced for a node with
 * a longer report interval, so that it is not considered gone too early.
 */
export const lastContactIn =
  (reports: ControlPlane["reports"]): FindLastContact =>
  async (clusterId, nodeId) => {
    const record = (await reports.read(clusterId, nodeId))?.value;
    if (record === undefined) return null;
    const { report, receivedAtMs, quietMs = REPORT_TIMEOUT_MS } = record;
    return {
      instanceId: report.instanceId,
      heardAtMs: receivedAtMs + quietMs - REPORT_TIMEOUT_MS,
      hears: report.links.filter(({ up }) => up).map(({ peer }) => peer),
    };
  };

/** Logs one event for each node that has stopped reporting. */
export async function logUnreachableNodes(cp: ControlPlane, clusterId: string): Promise<void> {
  for (const { id, version, value } of await cp.reports.list(clusterId)) {
    if (value.silenceTold || !isReportStale(value, cp.clock.nowMs())) continue;
    const isWritten = await cp.reports.write(clusterId, id, version, {
      ...value,
      silenceTold: true,
    });
    if (!isWritten) continue;
    const seconds = Math.round((cp.clock.nowMs() - value.receivedAtMs) / 1000);
    await cp.events.emit(clusterId, {
      kind: "nodeSilent",
      severity: "E",
      nodeId: id,
      text: `${id} has not reported for ${seconds} s`,
    });
  }
}
