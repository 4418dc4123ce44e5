import type { ClusterSettings } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { nodeAddressConflict } from "#model/module/fit.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { storedConfig, type ValidateModule } from "./configure.ts";

/** Refuses to give a node a module's virtual IP, because the agents would stop hosting that module. */
export async function virtualIpConflict(
  { cp, validateModule }: { readonly cp: ControlPlane; readonly validateModule: ValidateModule },
  clusterId: string,
  nodes: ClusterSettings["nodes"],
): Promise<ApiFailure | null> {
  const cluster = nodes.length === 0 ? null : await cp.clusters.read(EVERYWHERE, clusterId);
  if (cluster === null) return null;
  for (const { id, sha256 } of cluster.value.modules) {
    const config = await storedConfig(cp, validateModule, sha256);
    const settings = { ...cluster.value.settings, nodes };
    const conflict = config.ok ? nodeAddressConflict(config.value, settings) : null;
    if (conflict === null) continue;
    const text = `module ${id} could not run if ${conflict}`;
    return failure("conflict", text, "give the node an address of its own");
  }
  return null;
}
