/** Which nodes a command does not wait for. Pure. */
import { STEP_START_MS } from "../../state/commands/operations.ts";
import type { ReportRecord } from "../../state/records.ts";
import { currentReport } from "../../witness/current-report.ts";
import { isReportStale } from "../../witness/reports.ts";

/**
 * With a long report interval, as on Lambda, a report stays current for longer than a step waits.
 * A node that cannot serve a mirror is therefore unreachable sooner: by the time that its step would
 * expire, or after the ordinary time limit if its peer has lost it. `inSync` is absent for a farm.
 */
export function isUnreachable(
  reports: ReadonlyMap<string, ReportRecord>,
  inSync: readonly string[] | undefined,
  nodeId: string,
  nowMs: number,
): boolean {
  const record = reports.get(nodeId);
  if (record === undefined || isReportStale(record, nowMs)) return true;
  if (inSync?.includes(nodeId)) return false;
  const { receivedAtMs } = record;
  if (nowMs - receivedAtMs >= STEP_START_MS) return true;
  const isLost = inSync !== undefined && currentReport(reports, nodeId, nowMs) === null;
  return isLost && isReportStale({ receivedAtMs }, nowMs);
}
