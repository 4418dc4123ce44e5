/** The router's nftables rules. Every statement must load with nft 0.9.8 on Linux 5.10. */
import { leaseRules, renewal, WITHOUT_LEASE } from "./kernel-lease.ts";
import {
  isLoopback,
  linkAddresses,
  type NetworkPlan,
  OPEN_GROUP,
  PROBE_PORT,
  resolverPort,
  resolverStandIn,
  TO_LAN,
  TO_MACHINE,
  TO_NODE,
  TO_PEER,
  targetOf,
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

export const ROUTER_MAC = "02:6d:66:00:00:01";
export const NODE_MAC = "02:6d:66:00:00:02";
/** The ports on which a server has bound only the former address. The agent keeps the set current. */
const FORMER_PORTS = "ip router former_ports";
export type FormerPorts = Record<"tcp" | "udp", readonly number[]>;
/** A reply with this mark returns through the routing table of the same number. */
export const MARKS = { node: 2, peer: 3 };
/** Above the ephemeral ports, so that the replies can be told from those to the machine itself. */
const TRANSLATED_PORTS = "61000-65535";
const LINK_LOCAL = "169.254.0.0/16";
/** Leaves room for the headers of VXLAN on a network with an MTU of 1460. */
const TUNNEL_MSS = 1360;

/** Passes Ethernet frames between the machine and the node's network, or on to the router's IP stack. */
function switchTable(plan: NetworkPlan): string {
  const { lan, former, vip4, mac, tunnel, resolvers, lease } = plan;
  const ingress = (name: string, device: string, ...rules: Lines): string =>
    chain(name, `filter hook ingress device "${device}" priority 0`, ...rules);
  const client = "ip saddr . udp sport . udp dport";
  const hasBoth = former !== null && vip4 !== null;
  // A UDP socket that is bound to all addresses would reply from the virtual IP.
  const record = (address: string | null): Lines =>
    when(hasBoth, `ip daddr ${address} update @former_clients { ${client} }`);
  const forget = (address: string | null): Lines =>
    when(
      hasBoth,
      `ip daddr ${address} ${client} @former_clients delete @former_clients { ${client} }`,
    );
  const { node, router, alias } = linkAddresses(plan.slot);
  const isTranslated = former !== null || usesNodeAddress(plan);
  return table(
    "netdev switch",
    "set former_clients { type ipv4_addr . inet_service . inet_service; flags dynamic, timeout; timeout 5m; size 262144; }",
    when(lease !== null, leaseRules),
    ingress(
      "from_machine",
      TO_MACHINE,
      when(lease !== null, `${WITHOUT_LEASE} drop`),
      when(lan !== null, `iifgroup != ${OPEN_GROUP} drop`),
      when(
        hasBoth,
        `ip saddr ${vip4} ip daddr . udp dport . udp sport @former_clients ip saddr set ${former}`,
      ),
      when(
        lan !== null,
        `ether daddr ${ROUTER_MAC} accept`,
        when(
          former !== null,
          `arp operation reply arp saddr ip ${former} drop`,
          `arp saddr ip ${former} arp saddr ip set ${vip4}`,
          `ip saddr ${former} meta pkttype other meta pkttype set host accept`,
          `ip saddr ${former} ip saddr set ${vip4}`,
        ),
        // The node may take another module's virtual IP at any time.
        `ether daddr ${NODE_MAC} fwd to "${TO_NODE}"`,
        `arp operation request dup to "${TO_NODE}"`,
        `fwd to "${TO_LAN}"`,
      ),
    ),
    ingress(
      "from_node",
      TO_NODE,
      when(
        lease !== null,
        renewal(mac),
        `ip saddr ${node} tcp sport ${PROBE_PORT} ${WITHOUT_LEASE} drop`,
      ),
      record(router),
      forget(alias),
      when(
        lan !== null,
        `ether daddr ${mac} fwd to "${TO_MACHINE}"`,
        `meta pkttype broadcast arp operation reply fwd to "${TO_MACHINE}"`,
      ),
    ),
    when(tunnel !== null, ingress("from_peer", TO_PEER, record(former))),
    when(
      lan !== null,
      ingress(
        "from_lan",
        TO_LAN,
        when(lease !== null, `${WITHOUT_LEASE} drop`),
        when(
          former !== null,
          `arp operation request arp daddr ip ${former} drop`,
          // The machine answers a probe, but no request from its own address.
          `arp operation request arp saddr ip ${former} arp saddr ip set 0.0.0.0`,
        ),
        `arp operation reply dup to "${TO_MACHINE}" accept`,
        `icmpv6 type nd-neighbor-advert dup to "${TO_MACHINE}" accept`,
        forget(vip4),
        isTranslated
          ? `ip daddr ${vip4} accept`
          : [
              `ip daddr ${vip4} tcp dport ${PROBE_PORT} accept`,
              resolvers.map((server) => `ip saddr ${server} ip daddr ${vip4} accept`),
            ],
        `fwd to "${TO_MACHINE}"`,
      ),
    ),
  );
}

/** Tracks and translates only the connections that cannot have the virtual IP at both ends of the router. */
function version4Table(plan: NetworkPlan): string {
  const { lan, former, vip4, sources, resolvers, standIn } = plan;
  const { node, router, alias } = linkAddresses(plan.slot);
  const bySource = (field: string, fromNode: string, fromVip: string): Lines =>
    sources.map(
      ({ to, isNodeAddress }) => `ip ${field} ${to} ${isNodeAddress ? fromNode : fromVip}`,
    );
  const isRoutedVip = lan === null && vip4 !== null;
  return table(
    "ip router",
    "set former_ports { type inet_proto . inet_service; }",
    chain(
      "to_vip",
      null,
      "meta l4proto icmp accept",
      "meta l4proto . th dport @former_ports accept",
      `${TRANSPORT} th dport ${TRANSLATED_PORTS} accept`,
      when(lan !== null, `tcp dport ${PROBE_PORT} accept`),
      [LINK_LOCAL, former ?? [], resolvers].flat().map((address) => `ip saddr ${address} accept`),
      bySource("saddr", "accept", "notrack accept"),
    ),
    chain(
      "from_vip",
      null,
      "meta l4proto icmp accept",
      `${TRANSPORT} th sport ${TRANSLATED_PORTS} accept`,
      [LINK_LOCAL, standIn].map((address) => `ip daddr ${address} accept`),
      bySource("daddr", "accept", "notrack accept"),
    ),
    chain(
      "arrivals",
      "filter hook prerouting priority -300",
      when(isRoutedVip, `iifname "${TO_NODE}" ip daddr ${alias} ip daddr set ${vip4}`),
      when(lan !== null, hopRules(`iifname "${TO_LAN}"`, 1)),
      when(vip4 !== null, `ip daddr ${vip4} goto to_vip`, `ip saddr ${vip4} goto from_vip`),
    ),
    chain(
      "replies",
      "filter hook prerouting priority -150",
      "ct direction reply meta mark set ct mark",
    ),
    chain(
      "destination",
      "nat hook prerouting priority -100",
      `iifname "${TO_PEER}" ct mark set ${MARKS.peer} accept`,
      `iifname "${TO_NODE}" ip daddr ${router} ct mark set ${MARKS.node} dnat to ${targetOf(plan)}`,
      when(lan !== null, `ip daddr ${vip4} tcp dport ${PROBE_PORT} dnat to ${node}`),
      when(
        vip4 !== null && former !== null,
        `ip daddr ${vip4} meta l4proto . th dport @former_ports dnat to ${former}`,
      ),
      resolvers.map((server, index) => {
        const target = isLoopback(server) ? `${node}:${resolverPort(index)}` : server;
        return `ip daddr ${resolverStandIn(index)} ${DNS} dnat to ${target}`;
      }),
    ),
    chain(
      "through_tunnel",
      "filter hook forward priority 0",
      `oifname "${TO_PEER}" tcp flags & syn == syn tcp option maxseg size set ${TUNNEL_MSS}`,
    ),
    chain(
      "as_vip",
      null,
      when(
        vip4 !== null,
        `ip saddr ${vip4} accept`,
        `meta l4proto . th sport @former_ports snat to ${vip4}`,
        `${TRANSPORT} snat to ${vip4}:${TRANSLATED_PORTS}`,
        `snat to ${vip4}`,
      ),
    ),
    chain(
      "source",
      "nat hook postrouting priority 100",
      ["169.254.64.0/18", former ?? [], vip4 ?? []]
        .flat()
        .map((address) => `oifname "${TO_MACHINE}" ip saddr ${address} snat to ${standIn}`),
      `oifname { "${TO_MACHINE}", "${TO_PEER}" } accept`,
      `ip daddr ${node} snat to ${router}`,
      bySource("daddr", `snat to ${router}`, "goto as_vip"),
    ),
    when(
      isRoutedVip,
      chain(
        "departures",
        "filter hook postrouting priority 150",
        `oifname "${TO_NODE}" ip saddr ${vip4} ip saddr set ${alias}`,
      ),
    ),
  );
}

function version6Table({ vip6, slot }: NetworkPlan): string {
  const { alias6 } = linkAddresses(slot);
  return table(
    "ip6 router",
    chain(
      "arrivals",
      "filter hook prerouting priority -300",
      `iifname "${TO_NODE}" ip6 daddr ${alias6} ip6 daddr set ${vip6}`,
    ),
    chain(
      "departures",
      "filter hook postrouting priority 150",
      `oifname "${TO_NODE}" ip6 saddr ${vip6} ip6 saddr set ${alias6}`,
    ),
  );
}

export function formerPortRules(ports: FormerPorts): string {
  const elements = Object.entries(ports).flatMap(([protocol, all]) =>
    all.map((port) => `${protocol} . ${port}`),
  );
  return linesText(
    `flush set ${FORMER_PORTS}`,
    when(elements.length > 0, `add element ${FORMER_PORTS} { ${elements.join(", ")} }`),
  );
}

/** Replaces all rules but those of the connections that wait. */
export const routerRules = (plan: NetworkPlan): string =>
  [
    ...["netdev switch", "ip router", "ip6 router"].map(
      (name) => `add table ${name}\ndelete table ${name}`,
    ),
    switchTable(plan),
    version4Table(plan),
    ...(plan.lan === null && plan.vip6 !== null ? [version6Table(plan)] : []),
  ].join("\n");
