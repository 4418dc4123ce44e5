import type { ClusterSettings } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { cloudArpProblem } from "#model/states/cloud-arp.ts";
import type { ControlPlane } from "../../state/control-plane.ts";

interface PlannedAddress {
  readonly moduleId: string;
  readonly address: string | undefined;
  readonly nodes: readonly string[];
}

/** Refuses an ARP address on cloud VMs. For a node that has not reported yet, doctor fails later. */
export async function cloudArpRefusal(
  cp: ControlPlane,
  settings: ClusterSettings,
  planned: PlannedAddress,
): Promise<ApiFailure | null> {
  if (planned.address === undefined) return null;
  for (const { id, value } of await cp.reports.list(settings.id)) {
    const problem = cloudArpProblem(settings, planned, id, value.report);
    if (problem === null || !planned.nodes.includes(id)) continue;
    return failure("conflict", problem.text, problem.remedy);
  }
  return null;
}
