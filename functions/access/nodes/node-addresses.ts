/** Changes a node's addresses. The node keeps its key, its modules and its data. */

import type { NodeAddresses } from "#model/contract/access/enrolment.ts";
import type { ClusterSettings } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure, inField, invalidField } from "#model/contract/errors.ts";
import { parseIpv4, parseIpv6 } from "#model/module/address.ts";
import { areEqual } from "#model/shared/equal.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { changeClusterIfDifferent } from "../../state/change-cluster.ts";
import type { ControlPlane } from "../../state/control-plane.ts";

const parseIp = (text: string): readonly number[] | null => parseIpv4(text) ?? parseIpv6(text);

const addressesOf = ({ nodes }: ClusterSettings, nodeId: string): NodeAddresses | undefined =>
  nodes.find(({ id }) => id === nodeId)?.addresses;

/** Networks that `changes` omits keep their address. Returns all of the node's addresses. */
export async function setNodeAddresses(
  cp: ControlPlane,
  clusterId: string,
  nodeId: string,
  changes: NodeAddresses,
  actor: string,
): Promise<Result<NodeAddresses, ApiFailure>> {
  const entries = Object.entries(changes);
  if (entries.length === 0)
    return err(invalidField("addresses", "addresses: at least one is required"));
  const changed = await changeClusterIfDifferent(cp, clusterId, (cluster) => {
    if (cluster === null) return err(failure("notFound", `cluster ${clusterId} not found`));
    const { settings } = cluster;
    const before = addressesOf(settings, nodeId);
    if (before === undefined)
      return err(failure("notFound", `node ${nodeId} not found in cluster ${clusterId}`));
    for (const [network, address] of entries) {
      const refusal = validate(settings, nodeId, network, address);
      if (refusal !== null) return err(refusal);
    }
    const addresses = { ...before, ...changes };
    const nodes = settings.nodes.map((node) =>
      node.id === nodeId ? { ...node, addresses } : node,
    );
    return ok({ ...cluster, settings: { ...settings, nodes } });
  });
  if (!changed.ok) return changed;
  const stored = addressesOf(changed.value.cluster.settings, nodeId) ?? changes;
  if (!changed.value.isChanged) return ok(stored);
  await cp.events.emit(clusterId, {
    kind: "configurationChanged",
    severity: "U",
    text: `address of ${nodeId} set: ${entries.map((entry) => entry.join("=")).join(", ")}`,
    nodeId,
    actor,
  });
  return ok(stored);
}

function validate(
  { networks, nodes }: ClusterSettings,
  nodeId: string,
  network: string,
  address: string,
): ApiFailure | null {
  if (!networks.includes(network)) {
    const remedy = `use one of: ${networks.join(", ")}`;
    return invalidField(`addresses.${network}`, `unknown network "${network}"`, remedy);
  }
  const bytes = parseIp(address);
  if (bytes === null || !isUnicast(bytes)) {
    const remedy = "use the node's own IPv4 or IPv6 address";
    return invalidField(`addresses.${network}`, `invalid node address "${address}"`, remedy);
  }
  const owner = nodes.find(
    ({ id, addresses }) => id !== nodeId && areEqual(parseIp(addresses[network] ?? ""), bytes),
  );
  if (owner === undefined) return null;
  const remedy = `change the address of ${owner.id} first`;
  return inField(
    `addresses.${network}`,
    failure("conflict", `${address} is the address of ${owner.id}`, remedy),
  );
}

function isUnicast(bytes: readonly number[]): boolean {
  const [first = 0] = bytes;
  const isMulticast = first === 255 || (bytes.length === 4 && first >= 224 && first <= 239);
  return !isMulticast && bytes.some((byte) => byte !== 0);
}
