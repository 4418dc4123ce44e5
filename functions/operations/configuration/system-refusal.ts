import { type ApiFailure, failure, inField } from "#model/contract/errors.ts";
import type { SystemName } from "#model/module/systems.ts";
import type { ControlPlane } from "../../state/control-plane.ts";

/** Why a module cannot run on each operating system; null where it can. */
export type SystemRefusals = Readonly<Record<SystemName, string | null>>;

/** A node that has not reported yet is skipped: its agent makes the same check. */
export async function systemRefusal(
  cp: ControlPlane,
  clusterId: string,
  nodes: readonly string[],
  refusals: SystemRefusals | undefined,
): Promise<ApiFailure | null> {
  for (const { id: nodeId, value } of await cp.reports.list(clusterId)) {
    if (!nodes.includes(nodeId)) continue;
    const isWindows = value.report.system === "windows";
    const reason = refusals?.[isWindows ? "windows" : "linux"] ?? null;
    if (reason === null) continue;
    const text = `${nodeId} runs ${isWindows ? "Windows" : "Linux"}: ${reason}`;
    const refusal = failure("conflict", text, "change the module, or choose nodes with --nodes");
    return inField("nodes", refusal);
  }
  return null;
}
