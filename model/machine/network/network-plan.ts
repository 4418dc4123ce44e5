/**
 * A machine's network. Its only interface leads to the *router*, a network namespace whose rules
 * neither the machine's nor the node's firewall can flush.
 *
 *   machine -- router -- macvlan on the node's interface     direct: the network admits its MAC
 *                |  '--- veth to the node                    routed, and for the node itself
 *                '------ VXLAN to the original node          for the clients of its former address
 *
 * In both modes, the virtual IP is the machine's own address and passes untranslated.
 */
import ipaddr from "ipaddr.js";
import type { MachineSpec } from "../machine-spec.ts";
import type { KernelLease } from "./kernel-lease.ts";

/** The router's address on the machine's link. With .2 and .3, it stands for the node's resolvers. */
export const GATEWAY = "169.254.53.1";
export const GATEWAY6 = "fe80::6d66:1";
export const RESOLVERS_MAX = 3;
export const LINK_PREFIX = "mfm-";
/** Of the interfaces of containers. A machine that uses such a network has its own copy of it. */
export const CONTAINER_PREFIXES = ["docker", "br-", "veth", "podman", "cni", LINK_PREFIX];
/** The router's interfaces. */
export const TO_LAN = "mf-lan";
export const TO_MACHINE = "mf-machine";
export const TO_NODE = "mf-node";
export const TO_PEER = "mf-tunnel";
/** The machine's end, while no machine runs. It keeps its index in every namespace. */
export const INSIDE = { name: "mf-inside", index: 1_000_000 };
/** In direct mode, the machine sends nothing unless the agent has put `TO_MACHINE` in this group. */
export const OPEN_GROUP = 1;
export const TUNNEL_PORT = 7404;
/** The tunnel's ends, on the original node and on the other. */
export const TUNNEL_ENDS = ["169.254.54.1", "169.254.54.2"] as const;
export const PROBE_PORT = 9010;
/** Of the agent, and of sshd on the nodes that take a cloud VM's place. */
export const isNodePort = (port: number): boolean =>
  port === PROBE_PORT || (port >= 7400 && port <= 7473);
export const LINK_SLOTS = 2_048;
/** RFC 7335's address for a host that has no other. */
const ANONYMOUS = "192.0.0.2";
const METADATA = "169.254.169.254";
const PRIVATE = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10"];
const EVERYWHERE = "0.0.0.0/0";

export type Route = { readonly to: string; readonly via: string | null };

/** What the node observes of its own network. Addresses and routes have prefix lengths. */
export type NodeNetwork = {
  /** The interface of the virtual IPs, or else of the default route. */
  readonly interfaceName: string;
  readonly mtu: number;
  /** Of that interface, without the virtual IPs. */
  readonly addresses: readonly string[];
  readonly routes: readonly Route[];
  /** The destinations that the node reaches through other interfaces, such as a VPN. */
  readonly otherDestinations: readonly string[];
  readonly hasFormerAddress: boolean;
  readonly peerAddress: string | null;
  readonly resolvers: readonly string[];
  /** `isolated` is a rehearsal's network, which leads nowhere. */
  readonly delivery: "direct" | "arp" | "cloud" | "inboundOnly" | "isolated";
  /** Distinguishes the links of this node's machines. */
  readonly slot: number;
};

/** The same on each node. */
export type NetworkNames = {
  readonly link: string;
  readonly mac: string;
  readonly tunnelId: number;
};

/** Connections that the machine opens to `to` leave from the node's address, or from the virtual IP. */
export type SourceRule = { readonly to: string; readonly isNodeAddress: boolean };

export type NetworkPlan = {
  readonly link: string;
  readonly slot: number;
  readonly mtu: number;
  readonly interfaceName: string;
  readonly mac: string;
  /** The node's interface in direct mode; null in routed mode. */
  readonly lan: string | null;
  /** Null if the machine needs none, because it has no virtual IP. */
  readonly lease: KernelLease | null;
  /** The interface on which the node answers ARP for the machine, in routed mode. */
  readonly answersOn: string | null;
  readonly vip4: string | null;
  readonly vip6: string | null;
  readonly former: string | null;
  /** Of the machine's interface, with prefix lengths. The first of each family is its source. */
  readonly addresses: readonly string[];
  /** Direct mode: the routes on the node's network, and the destinations behind the node. */
  readonly routes: readonly Route[];
  readonly behindNode: readonly string[];
  /** The most specific rule comes first, and the last one matches all. */
  readonly sources: readonly SourceRule[];
  /** The node's own address, which is the former one on the original node. */
  readonly nodeAddress: string | null;
  readonly isOriginal: boolean;
  /** The serving node's own addresses lead to the machine. */
  readonly isAtNodeAddress: boolean;
  /** A cloud translates the machine's addresses to the node's, so the node's unused ports lead there too. */
  readonly isTranslated: boolean;
  readonly tunnel: { readonly id: number; readonly remote: string } | null;
  /** The machine would not answer its own address, so the nodes appear as this one. */
  readonly standIn: string;
  readonly resolvers: readonly string[];
  readonly tcpPorts: readonly number[];
  readonly udpPorts: readonly number[];
  readonly sshPort: number;
};

export const isVersion6 = (address: string): boolean => address.includes(":");
export const withoutLength = (prefix: string): string => prefix.replace(/\/.*/u, "");
export const isLoopback = (address: string): boolean => address.startsWith("127.");
export const lengthOf = (prefix: string): number => Number(prefix.replace(/.*\//u, ""));
export const hostRoute = (address: string): string =>
  `${address}/${isVersion6(address) ? 128 : 32}`;

export const isWithin = (address: string, prefix: string): boolean =>
  isVersion6(address) === isVersion6(prefix) &&
  ipaddr.parse(address).match(ipaddr.parseCIDR(prefix));

/**
 * The addresses of the link between the node and the router. `alias` stands for the virtual IP on
 * that link, because the node has that address itself in routed mode.
 */
export function linkAddresses(
  slot: number,
): Record<"node" | "router" | "alias" | "node6" | "router6" | "alias6", string> {
  const [v4, v6] = [`169.254.${64 + (slot >> 5)}.`, `fd6d:6972:726f:${slot.toString(16)}::`];
  const first = (slot % 32) * 8;
  return {
    ...{ node: v4 + (first + 1), router: v4 + (first + 2), alias: v4 + (first + 3) },
    ...{ node6: `${v6}1`, router6: `${v6}2`, alias6: `${v6}3` },
  };
}

/** The machine's address that receives translated connections. */
export const targetOf = ({ former, vip4 }: NetworkPlan): string => former ?? vip4 ?? ANONYMOUS;

function sourceRules(node: NodeNetwork, sendsFromVip: boolean): SourceRule[] {
  const rule =
    (isNodeAddress: boolean) =>
    (to: string): SourceRule => ({ to, isNodeAddress });
  const [fromNode, fromVip] = [rule(true), rule(false)];
  if (!sendsFromVip || node.delivery === "inboundOnly") return [fromNode(EVERYWHERE)];
  const own = node.routes
    .map(({ to }) => to)
    .filter((to) => to !== EVERYWHERE && !to.startsWith("169.254."));
  // A cloud identifies its VM, and translates for the internet, only by the VM's own address.
  const byNetwork =
    node.delivery === "cloud"
      ? [
          ...node.resolvers.map(hostRoute).map(fromNode),
          ...PRIVATE.map(fromVip),
          fromNode(EVERYWHERE),
        ]
      : [...own.map(fromVip), fromVip(EVERYWHERE)];
  const metadata = node.delivery === "direct" ? [] : [fromNode("169.254.0.0/16")];
  const rules = [...behindNodeOf(node).map(fromNode), ...metadata, ...byNetwork]
    .filter(({ to }) => !isVersion6(to))
    .toSorted((a, b) => lengthOf(b.to) - lengthOf(a.to));
  return rules.slice(0, rules.findIndex(({ to }) => to === EVERYWHERE) + 1);
}

const behindNodeOf = ({ otherDestinations, routes }: NodeNetwork): string[] => [
  ...otherDestinations.filter((to) => !routes.some((route) => route.to === to)),
  ...routes.flatMap(({ to }) => (to === hostRoute(METADATA) ? to : [])),
];

export function planNetwork(
  spec: MachineSpec,
  names: NetworkNames,
  node: NodeNetwork,
): NetworkPlan {
  const given = withoutLength(spec.formerAddress) || null;
  const vip4 = spec.virtualAddresses.find((address) => !isVersion6(address)) ?? null;
  const vip6 = spec.virtualAddresses.find(isVersion6) ?? null;
  const former = given === vip4 ? null : given;
  const isDirect = node.delivery === "direct" && vip4 !== null;
  const inSubnet = (address: string): string => {
    const subnet = node.addresses.find((prefix) => isWithin(address, prefix));
    return subnet === undefined ? hostRoute(address) : `${address}/${lengthOf(subnet)}`;
  };
  const withOwnLength = (address: string): string =>
    address === given && spec.formerAddress.includes("/") ? spec.formerAddress : inSubnet(address);
  const version4 = [vip4, former].filter((address) => address !== null);
  const isOriginal = former !== null && node.hasFormerAddress;
  const own = node.addresses.map(withoutLength);
  const nodeAddress = isOriginal ? former : (own.find((address) => !isVersion6(address)) ?? null);
  const isTranslated = spec.link === "translated";
  // The VM that a translated machine came from need not be a node.
  const original = isTranslated && former !== node.peerAddress ? null : former;
  const remote = isOriginal ? node.peerAddress : original;
  const behindNode = behindNodeOf(node);
  const hasLease = spec.virtualAddresses.length > 0 && node.delivery !== "isolated";
  const answersOn = hasLease && node.delivery === "arp" ? node.interfaceName : null;
  return {
    link: names.link,
    slot: node.slot,
    mtu: node.mtu,
    interfaceName: spec.interfaceName,
    mac: names.mac,
    lan: isDirect ? node.interfaceName : null,
    lease: hasLease
      ? { mac: names.mac, interfaces: [names.link, ...(answersOn === null ? [] : ["lo"])] }
      : null,
    answersOn,
    vip4,
    vip6,
    former,
    addresses: [
      ...(version4.length > 0 ? version4 : [ANONYMOUS]),
      ...(vip6 === null ? [] : [vip6]),
    ].map(withOwnLength),
    routes: isDirect
      ? node.routes.filter(
          ({ to, via }) =>
            !behindNode.includes(to) && (via === null || ![vip4, vip6, former].includes(via)),
        )
      : [],
    // A macvlan does not reach its own host.
    behindNode: isDirect
      ? [
          ...behindNode.filter((to) => !isVersion6(to)),
          ...own.filter((one) => one !== former).map(hostRoute),
        ]
      : [],
    sources: sourceRules(node, vip4 !== null && spec.link !== "masquerade" && !isTranslated),
    nodeAddress,
    isOriginal,
    isAtNodeAddress: vip4 === null || isTranslated,
    isTranslated,
    tunnel: remote === null || isVersion6(remote) ? null : { id: names.tunnelId, remote },
    standIn:
      [isOriginal ? node.peerAddress : nodeAddress].find(
        (one) => one !== null && !isVersion6(one),
      ) ?? linkAddresses(node.slot).node,
    resolvers: node.resolvers.slice(0, RESOLVERS_MAX),
    tcpPorts: spec.tcpPorts,
    udpPorts: spec.udpPorts,
    sshPort: spec.sshPort,
  };
}

/** Takes over what can change while the machine runs. */
export const withRoutesOf = (
  plan: NetworkPlan,
  { routes, behindNode, sources, resolvers }: NetworkPlan,
): NetworkPlan => ({ ...plan, routes, behindNode, sources, resolvers });

export const usesNodeAddress = ({ sources }: NetworkPlan): boolean =>
  sources.some(({ isNodeAddress }) => isNodeAddress);

/** Otherwise, no packet of the machine passes the node's firewall on its way elsewhere. */
export const isForwardedByNode = (plan: NetworkPlan): boolean =>
  plan.lan === null || plan.isOriginal || usesNodeAddress(plan);

export const resolverStandIn = (index: number): string => GATEWAY.replace(/1$/u, `${index + 1}`);

/** The port of the link that leads to a resolver on the node's loopback. */
export const resolverPort = (index: number): number => 5301 + index;

/** `nodeText` is the node's resolv.conf. */
export function resolverText({ resolvers }: NetworkPlan, nodeText: string): string {
  const servers = resolvers.map(
    (server, index) => `nameserver ${isLoopback(server) ? resolverStandIn(index) : server}`,
  );
  return `${[...servers, ...(nodeText.match(/^(?:search|domain|options)\s.*/gmu) ?? [])].join("\n")}\n`;
}
