/** A machine's nftables table on its node. Every statement must load with nft 0.9.8 on Linux 5.10. */

import ipaddr from "ipaddr.js";
import { isServing, type ModuleState } from "../../states/lifecycle.ts";
import { leaseRules, renewal, WITHOUT_LEASE } from "./kernel-lease.ts";
import {
  CONTAINER_PREFIXES,
  isForwardedByNode,
  isLoopback,
  LINK_PREFIX,
  linkAddresses,
  type NetworkPlan,
  PROBE_PORT,
  resolverPort,
  TUNNEL_PORT,
  usesNodeAddress,
} from "./network-plan.ts";
import {
  chain,
  DNS,
  hopRules,
  type Lines,
  linesText,
  TRANSPORT,
  table,
  when,
} from "./rule-text.ts";

const SSH = 22;
const EVERY_ADDRESS = "0.0.0.0/0";
/** They stay the node's, even while nothing listens on them. */
const NODE_PORTS = [SSH, PROBE_PORT, "7400-7473"];
const NEIGHBOUR_DISCOVERY = "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert }";

/** What forwards only because of a machine, and must not make the node a router. */
export type Forwarding = { readonly interfaces: readonly string[]; readonly isVersion6: boolean };

export type NodeSituation = {
  readonly state: ModuleState;
  readonly nodeAddresses: readonly string[];
  readonly forwarding: Forwarding;
};

export const NODE_FAMILIES = ["inet", "netdev"];
export const nodeTableOf = (moduleId: string): string => `mirrorfarm-machine-${moduleId}`;

/** The node's address at which the declared ports lead to the machine. */
export function portAddressOf(plan: NetworkPlan, state: ModuleState): string | null {
  if (plan.isAtNodeAddress && isServing(state)) return EVERY_ADDRESS;
  return plan.isOriginal && state !== "STOP" ? plan.former : null;
}

/**
 * The node's address whose unused ports all lead to the machine, as they did on its former server.
 * While the module is stopped on the original node, the other may serve.
 */
export const openAddressOf = (plan: NetworkPlan, state: ModuleState): string | null =>
  plan.isOriginal || (plan.former !== null && portAddressOf(plan, state) !== null)
    ? plan.nodeAddress
    : null;

/**
 * Passes a virtual IP that the node has to the router, without state. The fence removes the address
 * from the node, which ends both directions.
 */
function routedRules(plan: NetworkPlan): Record<"arrive" | "leave" | "local" | "source", Lines> {
  const { node, alias, node6, alias6 } = linkAddresses(plan.slot);
  const families = [
    { ip: "ip", vip: plan.vip4, alias, node },
    { ip: "ip6", vip: plan.vip6, alias: alias6, node: node6 },
  ].filter(({ vip }) => vip !== null && plan.lan === null);
  return {
    arrive: families.map(({ ip, vip, alias }) => [
      `${ip} daddr ${vip} tcp dport ${PROBE_PORT} accept`,
      when(ip === "ip6", `ip6 daddr ${vip} ${NEIGHBOUR_DISCOVERY} accept`),
      `iif != "lo" ${ip} daddr ${vip} fib daddr type local ${ip} daddr set ${alias} notrack`,
      `${ip} saddr ${alias} fib daddr type != local notrack`,
    ]),
    leave: families.map(
      ({ ip, vip, alias }) =>
        `${ip} saddr ${alias} ct state untracked ${ip} saddr set ${vip} goto fence`,
    ),
    local: families.map(({ ip, vip, alias }) => [
      `${ip} daddr ${vip} tcp dport ${PROBE_PORT} accept`,
      `${ip} daddr ${vip} fib daddr type local dnat ${ip} to ${alias}`,
    ]),
    source: families.map(
      ({ ip, vip, node }) => `oifname "${plan.link}" ${ip} saddr ${vip} snat ${ip} to ${node}`,
    ),
  };
}

function portRules(plan: NetworkPlan, state: ModuleState): Lines {
  const { router } = linkAddresses(plan.slot);
  const address = portAddressOf(plan, state);
  if (address === null) return [];
  const match = `ip daddr ${address} fib daddr type local`;
  const tcp = plan.tcpPorts.filter((port) => port !== SSH && port !== PROBE_PORT);
  return [
    when(plan.isAtNodeAddress, `${match} tcp dport ${plan.sshPort} dnat ip to ${router}:${SSH}`),
    when(tcp.length > 0, `${match} tcp dport { ${tcp.join(", ")} } dnat ip to ${router}`),
    when(
      plan.udpPorts.length > 0,
      `${match} udp dport { ${plan.udpPorts.join(", ")} } dnat ip to ${router}`,
    ),
  ];
}

export function noRouting({ interfaces, isVersion6 }: Forwarding): Lines {
  const drop = `oifname != "${LINK_PREFIX}*" ct state new ct status & dnat == 0 drop`;
  const fromOutside = CONTAINER_PREFIXES.map((prefix) => `iifname != "${prefix}*"`).join(" ");
  return when(
    interfaces.length > 0 || isVersion6,
    chain(
      "no_routing",
      "filter hook forward priority 0",
      interfaces.map((name) => `meta nfproto ipv4 iifname "${name}" ${drop}`),
      // Docker finds IPv6 forwarding on, and so does not turn it on itself.
      when(isVersion6, `meta nfproto ipv6 ${fromOutside} ${drop}`),
    ),
  );
}

/** Without a lease, the node no longer answers for the virtual IPs that it has. */
function neighbourTable(name: string, { answersOn, mac, vip4, vip6 }: NetworkPlan): string {
  const target = ipaddr.IPv6.parse(vip6 ?? "::")
    .parts.map((part) => part.toString(16).padStart(4, "0"))
    .join("");
  return table(
    `netdev ${name}`,
    leaseRules,
    chain("from_agent", 'filter hook ingress device "lo" priority 0', renewal(mac)),
    chain(
      "from_lan",
      `filter hook ingress device "${answersOn}" priority 0`,
      when(vip4 !== null, `arp daddr ip ${vip4} arp saddr ip != ${vip4} ${WITHOUT_LEASE} drop`),
      when(
        vip6 !== null,
        `icmpv6 type nd-neighbor-solicit @th,64,128 0x${target} ${WITHOUT_LEASE} drop`,
      ),
    ),
  );
}

/** Empty if the node needs no rule. */
export const nodeRules = (name: string, plan: NetworkPlan, situation: NodeSituation): string =>
  linesText(
    routingTable(name, plan, situation),
    when(plan.answersOn !== null, neighbourTable(name, plan)),
  );

function routingTable(name: string, plan: NetworkPlan, situation: NodeSituation): string {
  const { link, resolvers, tunnel } = plan;
  const { state, forwarding } = situation;
  const { node, router, alias } = linkAddresses(plan.slot);
  const peers = [...new Set([...situation.nodeAddresses, tunnel?.remote ?? node])].filter(
    (address) => !address.includes(":"),
  );
  const guardsTunnel = when(
    tunnel !== null,
    chain(
      "through_tunnel",
      "filter hook input priority -10",
      `udp dport ${TUNNEL_PORT} @th,96,24 ${tunnel?.id} ip saddr != { ${peers.join(", ")} } drop`,
    ),
    // Newer kernels also use the upper end of the tunnel's port range, which no firewall has seen.
    chain(
      "into_tunnel",
      "filter hook output priority -300",
      `udp sport ${TUNNEL_PORT + 1} udp dport ${TUNNEL_PORT} @th,96,24 ${tunnel?.id} udp sport set ${TUNNEL_PORT}`,
    ),
  );
  const hasLoopbackResolver = resolvers.some(isLoopback);
  // The forwarding may be that of another machine, or of an earlier mode.
  const guards = linesText(guardsTunnel, noRouting(forwarding));
  if (!isForwardedByNode(plan) && !hasLoopbackResolver)
    return guards === "" ? "" : table(`inet ${name}`, guards);
  const routed = routedRules(plan);
  const ports = portRules(plan, state);
  const openAddress = openAddressOf(plan, state);
  return table(
    `inet ${name}`,
    guards,
    chain("arrivals", "filter hook prerouting priority -300", routed.arrive),
    chain("fence", null, "fib saddr type != local drop"),
    chain("departures", "filter hook postrouting priority 150", routed.leave),
    // These precede the rules of a Docker on the node.
    chain(
      "ports_in",
      "nat hook prerouting priority -110",
      resolvers.map((server, index) =>
        when(
          isLoopback(server),
          `iifname "${link}" ip daddr ${node} ${TRANSPORT} th dport ${resolverPort(index)} dnat ip to ${server}:53`,
        ),
      ),
      `iifname "${link}" accept`,
      ports,
    ),
    // A machine without a virtual IP takes its ports at every address of the node.
    chain("routed_out", "nat hook output priority -120", routed.local),
    chain(
      "ports_out",
      "nat hook output priority -110",
      // The agent needs the node's resolvers, even if the machine serves port 53.
      resolvers.map((server) => `ip daddr ${server} ${DNS} accept`),
      ports,
    ),
    when(
      openAddress !== null,
      chain(
        "unused_ports",
        "nat hook prerouting priority -90",
        `iifname "${link}" accept`,
        `${TRANSPORT} th dport { ${NODE_PORTS.join(", ")} } accept`,
        "socket transparent { 0, 1 } accept",
        `ip daddr ${openAddress} ${TRANSPORT} dnat ip to ${router}`,
        // Google's load balancer keeps its own address as the destination.
        when(
          plan.isTranslated && isServing(state),
          `fib daddr type local ${TRANSPORT} dnat ip to ${router}`,
        ),
      ),
    ),
    chain(
      "source",
      "nat hook postrouting priority 90",
      routed.source,
      `oifname "${link}" ip saddr 127.0.0.0/8 snat ip to ${node}`,
      when(usesNodeAddress(plan), `oifname != "${link}" ip saddr ${router} masquerade`),
    ),
    // systemd-resolved answers only loopback addresses.
    when(
      hasLoopbackResolver,
      chain(
        "resolver",
        "nat hook input priority 90",
        `iifname "${link}" ip daddr 127.0.0.0/8 snat ip to 127.0.0.1`,
      ),
    ),
    chain(
      "hops",
      "filter hook prerouting priority -80",
      hopRules(`ip daddr { ${router}, ${alias} }`, 2),
    ),
  );
}
