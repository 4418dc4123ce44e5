/** Nodes that are configured by name. Heartbeats and replication use only numeric addresses. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { hostNames } from "../../platform/host-names.ts";

const FIRST_LOOKUP_MS_MAX = 1_000;

/** Starts a lookup of each name, and waits briefly for those that have no address yet. */
export async function lookUpNodes({ cluster }: NodeConfiguration): Promise<void> {
  const awaited: Promise<unknown>[] = [];
  for (const name of cluster.nodes.flatMap(({ addresses }) => Object.values(addresses))) {
    const lookup = hostNames.resolve(name);
    if (hostNames.known(name).length === 0) awaited.push(lookup);
  }
  await Promise.race([Promise.all(awaited), sleep(FIRST_LOOKUP_MS_MAX, null, { ref: false })]);
}

/** Replaces each name with its last address, if it has one. */
export function withNodeAddresses(configuration: NodeConfiguration): NodeConfiguration {
  const nodes = configuration.cluster.nodes.map((node) => {
    const addresses = Object.entries(node.addresses).map(
      ([network, name]) => [network, hostNames.known(name)[0] ?? name] as const,
    );
    return { ...node, addresses: Object.fromEntries(addresses) };
  });
  return { ...configuration, cluster: { ...configuration.cluster, nodes } };
}
