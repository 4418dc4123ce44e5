/** Which nodes a command does not wait for. Pure. */
import { STEP_START_MS } from "../../state/commands/operations.ts";
import type { ReportRecord } from "../../state/records.ts";
import { currentReport } from "../../witness/current-report.ts";
import { isReportStale } from "../../witness/reports.ts";

/**
 * With a long report interval, as on Lambda, a report stays current for longer than a step waits.
 * A peer's loss of the node therefore restores the ordinary time limit. Without that evidence, the
 * node counts as unreachable by the time that its step would expire.
 */
export function isUnreachable(
  reports: ReadonlyMap<string, ReportRecord>,
  nodeId: string,
  nowMs: number,
): boolean {
  const receivedAtMs = reports.get(nodeId)?.receivedAtMs;
  if (receivedAtMs === undefined || nowMs - receivedAtMs >= STEP_START_MS) return true;
  return isReportStale({ receivedAtMs }, nowMs) && currentReport(reports, nodeId, nowMs) === null;
}
