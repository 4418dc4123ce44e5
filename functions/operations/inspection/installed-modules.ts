import { replicatedPathsOf, unitsOf } from "#model/module/contents.ts";
import type { InstalledModule } from "#model/protect/installed-module.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import type { ClusterRecord } from "../../state/records.ts";
import { storedConfig, type ValidateModule } from "../configuration/configure.ts";

export interface InspectionTarget {
  readonly cp: ControlPlane;
  readonly validateModule: ValidateModule;
  readonly cluster: ClusterRecord;
  readonly signal: AbortSignal;
  readonly resumeKey?: string | undefined;
}

/** Every module of the cluster, with the units and paths that it has on any of the given nodes. */
export function installedModules(
  { cp, validateModule, cluster }: Omit<InspectionTarget, "signal">,
  nodeIds: readonly string[],
): Promise<InstalledModule[]> {
  return Promise.all(
    cluster.modules.map(async ({ id, nodes, sha256 }) => {
      const isThere = nodes.some((node) => nodeIds.includes(node));
      const config = isThere ? await storedConfig(cp, validateModule, sha256) : null;
      if (!config?.ok) return { id, units: [], paths: [] };
      return { id, units: unitsOf(config.value), paths: replicatedPathsOf(config.value) };
    }),
  );
}
