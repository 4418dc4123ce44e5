/** The addresses that a configuration assigns to this node and its mirror peers. */
import type { ClusterNode, NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import type { NodeId } from "#model/shared/ids.ts";

type LocalNetwork = { readonly name: string; readonly localAddress: string };

export type Endpoints = {
  /** The address to bind, by network, best first. */
  readonly local: readonly LocalNetwork[];
  /** For each peer, the networks on which both nodes have an address. */
  readonly peers: ReadonlyMap<NodeId, readonly (LocalNetwork & { readonly peerAddress: string })[]>;
};

/** `bindAddresses` overrides this node's configured addresses, by network. */
export function endpointsOf(
  configuration: NodeConfiguration,
  nodeId: NodeId,
  bindAddresses: ReadonlyMap<string, string>,
): Endpoints {
  const { nodes, networks } = configuration.cluster;
  const self = nodes.find(({ id }) => id === nodeId);
  if (self === undefined) return { local: [], peers: new Map() };
  const local = networks.flatMap((name) => {
    const localAddress = bindAddresses.get(name) ?? self.addresses[name];
    return localAddress === undefined ? [] : [{ name, localAddress }];
  });
  const shared = (peer: ClusterNode) =>
    local.flatMap((network) => {
      const peerAddress = peer.addresses[network.name];
      return peerAddress === undefined ? [] : [{ ...network, peerAddress }];
    });
  const peers = peersOf(configuration, nodeId);
  return { local, peers: new Map(peers.map((peer) => [peer.id, shared(peer)])) };
}

/** The other node of a two-node cluster; otherwise the nodes that share a mirror with this one. */
export function peersOf({ cluster, modules }: NodeConfiguration, self: NodeId): ClusterNode[] {
  const others = cluster.nodes.filter((node) => node.id !== self);
  if (others.length < 2) return others;
  const mirrors = modules.filter(({ mode, nodes }) => mode === "mirror" && nodes.includes(self));
  const peerIds = mirrors.flatMap(({ nodes, move }) =>
    move === undefined || move.from === self ? nodes : [...nodes, move.to],
  );
  return others.filter(({ id }) => peerIds.includes(id));
}

/** A data process has one listener, so a node on several networks binds the wildcard address. */
export function replicationHost({ local }: Pick<Endpoints, "local">): string {
  const first = local[0]?.localAddress ?? "127.0.0.1";
  // Nodes on loopback addresses share one machine and its ports.
  if (local.length < 2 || first.startsWith("127.")) return first;
  return local.some(({ localAddress }) => localAddress.includes(":")) ? "::" : "0.0.0.0";
}
