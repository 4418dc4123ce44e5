import { assert } from "../shared/assert.ts";
import type { ModuleId } from "../shared/ids.ts";
import type { PairDecision } from "./pair.ts";
import type { NodeReport, WitnessRecord } from "./record.ts";
import type { ReportRequest, WitnessSettings } from "./votes.ts";

/**
 * After the witness's store is lost or restored, only the data nodes know what it had granted. The
 * witness therefore promotes no node until every data node has reported its state, or an operator
 * forces one. It then rebuilds the record from the reports.
 */

/** The record before the first primary. */
export const freshRecord = (moduleId: ModuleId, storeId: string): WitnessRecord => ({
  moduleId,
  storeId,
  version: 0,
  epoch: 0,
  historyId: null,
  primary: null,
  inSync: [],
  grant: null,
  requests: [],
  isRecovering: false,
  reports: [],
});

/** A record with another store id comes from a backup, so it starts a recovery. */
export function openRecord(stored: WitnessRecord, storeId: string): WitnessRecord {
  if (stored.storeId === storeId) return stored;
  return { ...stored, storeId, isRecovering: true, grant: null, requests: [], reports: [] };
}

/** During a recovery, a node may have reported a newer epoch than the record's. */
export const highestEpoch = ({ epoch, reports }: WitnessRecord): number =>
  Math.max(epoch, ...reports.map(({ disk }) => disk.epoch));

/** A pair decision overrides a record of a lower epoch. */
export function adoptDecision(record: WitnessRecord, decision: PairDecision | null): WitnessRecord {
  if (decision === null || decision.terms.epoch <= record.epoch) return record;
  const { epoch, primary, inSync, historyId } = decision.terms;
  // The holder of a lease for an older epoch gave it up by signing the decision.
  return { ...record, epoch, primary, inSync, historyId, grant: null };
}

/** Stores the report, and rebuilds the record once all have arrived. Keeps the version. */
export function takeReport(
  previous: WitnessRecord | null,
  request: ReportRequest,
  settings: WitnessSettings,
): { readonly record: WitnessRecord; readonly reason: string } {
  if (previous !== null && !previous.isRecovering) {
    const record = adoptDecision(previous, request.pairDecision);
    return { record, reason: "the quorum record exists" };
  }
  const base = previous ?? {
    ...freshRecord(request.moduleId, settings.storeId),
    isRecovering: true,
  };
  const others = base.reports.filter((r) => r.nodeId !== request.nodeId);
  const reports = [...others, { nodeId: request.nodeId, disk: request.disk }].sort((a, b) =>
    a.nodeId < b.nodeId ? -1 : 1,
  );
  const withReports = { ...adoptDecision(base, request.pairDecision), reports };
  const missing = settings.nodes.filter((n) => !reports.some((r) => r.nodeId === n));
  if (missing.length > 0) {
    return { record: withReports, reason: `waiting for a report from ${missing.join(", ")}` };
  }
  return rebuild(withReports);
}

/**
 * The highest epoch counts, with the in-sync set that its primary saved, because only the primary
 * changes the set. If that node does not know the epoch (the primary never learned of the grant, or
 * lost its state), the set holds the primary alone.
 */
function rebuild(withReports: WitnessRecord) {
  const topEpoch = highestEpoch(withReports);
  const reportsOfTopEpoch = withReports.reports.filter((r) => r.disk.epoch === topEpoch);
  const histories = new Set(reportsOfTopEpoch.map((r) => r.disk.historyId));
  if (histories.size > 1) {
    const reason = "two nodes have diverged in the same epoch: choose a copy with force-primary";
    return { record: withReports, reason };
  }
  const known = reportsOfTopEpoch[0]?.disk ?? withReports;
  if (topEpoch === 0 || known.primary === null) {
    const reason = "no node has been primary: an operator must name the good copy";
    return { record: { ...withReports, reports: withReports.reports }, reason };
  }
  const { primary, historyId } = known;
  const inSync = rebuildSet(reportsOfTopEpoch, withReports, primary, topEpoch);
  assert(inSync.includes(primary), "a rebuilt set holds its primary");
  const record = {
    ...withReports,
    epoch: topEpoch,
    primary,
    historyId,
    inSync,
    isRecovering: false,
  };
  return {
    record,
    reason: `quorum record rebuilt from the state of all nodes at epoch ${topEpoch}`,
  };
}

function rebuildSet(
  reportsOfTopEpoch: readonly NodeReport[],
  withReports: WitnessRecord,
  primary: string,
  topEpoch: number,
): readonly string[] {
  const primaryReport = reportsOfTopEpoch.find((r) => r.nodeId === primary)?.disk;
  if (primaryReport === undefined) return [primary];
  const isOutdated = (n: string) =>
    withReports.reports.some((r) => r.nodeId === n && (r.disk.outdated || r.disk.epoch < topEpoch));
  return primaryReport.inSync.filter((n) => n === primary || !isOutdated(n));
}
