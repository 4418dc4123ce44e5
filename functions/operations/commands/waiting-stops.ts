import { runningOperations } from "../../state/commands/operation-activity.ts";
import { beginAllSteps } from "../../state/commands/operations.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { readReports } from "../../state/versions/node-versions.ts";
import { witnessRows } from "../../witness/arbiter/outbox.ts";
import { currentReport } from "../../witness/current-report.ts";

/**
 * Stops a primary whose stop waits for a secondary that has since been lost. That node is out of
 * sync, so it cannot take over.
 */
export async function continueWaitingStops(cp: ControlPlane, clusterId: string): Promise<void> {
  for (const { id, value } of await runningOperations(cp, clusterId)) {
    const { kind, moduleId, steps } = value.operation;
    if (kind !== "stop" || steps.every(({ phase }) => phase === 0)) continue;
    const inSync = (await witnessRows(cp.records).read(clusterId, moduleId))?.value.inSync;
    const reports = await readReports(cp, clusterId);
    const isLost = (nodeId: string): boolean =>
      inSync?.includes(nodeId) === false &&
      currentReport(reports, nodeId, cp.clock.nowMs()) === null;
    const first = steps.filter(({ phase }) => phase === 0);
    if (first.every(({ nodeId }) => isLost(nodeId))) await beginAllSteps(cp, clusterId, id);
  }
}
