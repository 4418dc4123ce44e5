/** A machine can begin on one node. Its standby is then a declared node that no VM has joined as. */

import { failure } from "#model/contract/errors.ts";
import type { MachineSettings } from "#model/contract/protect/machine.ts";
import { err, ok } from "#model/shared/result.ts";
import { changeClusterIfDifferent } from "../../state/change-cluster.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import type { ClusterRecord } from "../../state/records.ts";

export function withNode(cluster: ClusterRecord, nodeId: string | undefined): ClusterRecord {
  const { settings } = cluster;
  if (nodeId === undefined || settings.nodes.some(({ id }) => id === nodeId)) return cluster;
  const nodes = [...settings.nodes, { id: nodeId, addresses: {} }].sort((a, b) =>
    a.id < b.id ? -1 : 1,
  );
  return { ...cluster, settings: { ...settings, nodes } };
}

/** Adds a second node to a cluster of one. */
export function withStandby(cluster: ClusterRecord): ClusterRecord {
  const [first, second] = cluster.settings.nodes;
  if (first === undefined || second !== undefined) return cluster;
  return withNode(cluster, first.id === "node2" ? "node1" : "node2");
}

export const vacantNodeOf = (plan: {
  readonly standby: string;
  readonly machine?: MachineSettings | undefined;
}): string | undefined => (plan.machine?.isAlone ? plan.standby : undefined);

export const hasJoined = async (
  cp: ControlPlane,
  clusterId: string,
  nodeId: string,
): Promise<boolean> => (await cp.reports.read(clusterId, nodeId)) !== null;

/** Leaves a node that has been given an address or a module meanwhile. */
export async function removeVacantNode(
  cp: ControlPlane,
  clusterId: string,
  nodeId: string,
): Promise<void> {
  if (await hasJoined(cp, clusterId, nodeId)) return;
  await changeClusterIfDifferent(cp, clusterId, (cluster) => {
    if (cluster === null) return err(failure("notFound", `cluster ${clusterId} not found`));
    const { settings, modules } = cluster;
    const isUsed = modules.some(({ nodes }) => nodes.includes(nodeId));
    const nodes = settings.nodes.filter(
      ({ id, addresses }) => id !== nodeId || isUsed || Object.keys(addresses).length > 0,
    );
    return ok({ ...cluster, settings: { ...settings, nodes } });
  });
}
