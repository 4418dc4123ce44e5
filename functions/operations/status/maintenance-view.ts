import type { MaintenanceFacts } from "#model/contract/agent/report.ts";
import type { ReportRecord } from "../../state/records.ts";

/**
 * The reported maintenance window that ends last, on the control plane's clock. A silent node's
 * window counts until it expires, because the node still honours it.
 */
export function maintenanceOf(
  moduleId: string,
  reports: ReadonlyMap<string, ReportRecord>,
  nowMs: number,
): MaintenanceFacts | null {
  const windows = [...reports.values()].flatMap(({ report, offsetMs }) => {
    const window =
      report.modules.find((module) => module.moduleId === moduleId)?.maintenance ?? null;
    return window === null ? [] : [{ ...window, untilMs: Math.max(0, window.untilMs + offsetMs) }];
  });
  const [last] = windows
    .filter(({ untilMs }) => untilMs > nowMs)
    .sort((a, b) => b.untilMs - a.untilMs);
  return last ?? null;
}
