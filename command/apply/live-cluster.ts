/** Reads what the control plane has of a cluster, for the comparison. */
import { backupApi } from "#model/contract/routes/backup.ts";
import type { ResponseOf } from "#model/contract/routes/request.ts";
import type { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import type { Api } from "../shared/api.ts";
import { CliError, EXIT } from "../shared/exit.ts";

export interface LiveCluster
  extends Pick<ClusterSnapshot, "clusterId" | "cluster" | "nodes" | "modules"> {
  readonly backupTarget: ResponseOf<typeof backupApi.getTarget>["target"];
}

/**
 * Null if the cluster does not exist. The first route needs the admin role, so redacted settings
 * are never compared.
 */
export async function readLiveCluster(api: Api): Promise<LiveCluster | null> {
  try {
    const { target } = await api.call(backupApi.getTarget);
    return { ...(await api.snapshot()), backupTarget: target };
  } catch (error) {
    if (error instanceof CliError && error.status === EXIT.notFound) return null;
    throw error;
  }
}
