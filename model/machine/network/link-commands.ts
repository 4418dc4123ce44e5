/** The commands of `ip -batch` that build a machine's network, each for one namespace. */
import {
  GATEWAY,
  GATEWAY6,
  INSIDE,
  isVersion6,
  linkAddresses,
  type NetworkPlan,
  type Route,
  TO_LAN,
  TO_MACHINE,
  TO_NODE,
  TO_PEER,
  TUNNEL_ENDS,
  TUNNEL_PORT,
  withoutLength,
} from "./network-plan.ts";
import { MARKS, NODE_MAC, ROUTER_MAC } from "./router-rules.ts";
import { linesText, when } from "./rule-text.ts";

/** The routing table for what the machine sends. */
const OUTWARD = 1;
/** Azure's agent lets only root open connections to this address, which serves the VM's secrets. */
const AZURE_HOST = "168.63.129.16";

/** The tunnel's ends: this node's, and the other's. */
export const tunnelEnds = ({ isOriginal }: NetworkPlan): readonly string[] =>
  isOriginal ? TUNNEL_ENDS : TUNNEL_ENDS.toReversed();

const tunnelMacOf = (end = ""): string => `02:6d:66:00:01:0${end.at(-1)}`;

const ownAddresses = ({ addresses }: NetworkPlan): string[] => addresses.map(withoutLength);

/** Once for each plan, in the node's namespace. `router` is the path of the router's. */
export function nodeLinkCommands(plan: NetworkPlan, router: string): string {
  const { link, mtu, lan, mac, tunnel } = plan;
  const { node } = linkAddresses(plan.slot);
  return linesText(
    `link add name ${link} address ${NODE_MAC} mtu ${mtu} up type veth peer name ${TO_NODE} mtu ${mtu} netns ${router}`,
    `address add ${node}/29 dev ${link} scope link`,
    when(
      lan !== null,
      `link add link ${lan} name ${TO_LAN} address ${mac} netns ${router} type macvlan mode bridge`,
    ),
    // With one port at both ends, each end's packets open its own firewall for the other's.
    when(
      tunnel !== null,
      `link add name ${TO_PEER} mtu ${mtu} netns ${router} type vxlan id ${tunnel?.id} remote ${tunnel?.remote} ${plan.isOriginal ? `local ${plan.former}` : ""} dstport ${TUNNEL_PORT} srcport ${TUNNEL_PORT} ${TUNNEL_PORT + 1} nolearning`,
    ),
  );
}

/**
 * Once for each plan, in the router. Its IPv4 addresses have link scope, so that its ARP requests on
 * the node's network are probes without a sender's address.
 */
export function routerCommands(plan: NetworkPlan): string {
  const { mtu, lan, former, tunnel } = plan;
  const { node, router, node6, router6 } = linkAddresses(plan.slot);
  const [near, far] = tunnelEnds(plan);
  return linesText(
    "link set dev lo up",
    // The kernel gives the peer its index only if this end has one too.
    `link add name ${TO_MACHINE} index ${INSIDE.index - 1} address ${ROUTER_MAC} mtu ${mtu} up type veth peer name ${INSIDE.name} index ${INSIDE.index} mtu ${mtu}`,
    `link set dev ${TO_NODE} up`,
    when(
      lan !== null,
      `link set dev ${TO_LAN} addrgenmode none allmulticast on`,
      // A late ARP request would draw the machine's MAC address back to a fenced node.
      `ntable change name arp_cache dev ${TO_LAN} delay_probe 0 retrans 100`,
    ),
    `address add ${router}/29 dev ${TO_NODE} scope link`,
    `address add ${GATEWAY}/32 dev ${TO_MACHINE} scope link`,
    ownAddresses(plan).map((address) => [
      `neighbour add ${address} lladdr ${plan.mac} dev ${TO_MACHINE}`,
      `route add ${address} dev ${TO_MACHINE} metric 1`,
      `route add blackhole ${address} metric 3`,
    ]),
    `route add default via ${node} table ${MARKS.node}`,
    `route add ${node}/32 dev ${TO_NODE} table ${OUTWARD}`,
    when(lan === null, `route add default via ${node} table ${OUTWARD}`),
    `rule add priority 1 fwmark ${MARKS.node} lookup ${MARKS.node}`,
    `rule add priority 2 fwmark ${MARKS.peer} lookup ${MARKS.peer}`,
    `rule add priority 3 iif ${TO_MACHINE} lookup ${OUTWARD}`,
    `rule add priority 40000 lookup ${OUTWARD}`,
    when(
      tunnel !== null,
      // Each router that is built again has the same MAC address, so the other need not find it.
      `link set dev ${TO_PEER} address ${tunnelMacOf(near)} up`,
      `neighbour add ${far} lladdr ${tunnelMacOf(far)} dev ${TO_PEER}`,
      `address add ${near}/30 dev ${TO_PEER} scope link`,
      `route add default via ${far} table ${MARKS.peer}`,
      // The route to a machine without a carrier is ignored.
      when(plan.isOriginal, `route add ${former} via ${far} metric 2`),
    ),
    when(
      plan.vip6 !== null,
      `address add ${router6}/64 dev ${TO_NODE} nodad`,
      `route add ::/0 via ${node6} dev ${TO_NODE}`,
    ),
  );
}

/** The router's settings below /proc/sys/net. It filters nothing, so it tracks connections leniently. */
export const routerSettings = ({ vip6 }: NetworkPlan): Record<string, string> => ({
  "ipv4/ip_forward": "1",
  ...Object.fromEntries(
    ["all", "default"].flatMap((scope) => [
      [`ipv4/conf/${scope}/rp_filter`, "0"],
      [`ipv4/conf/${scope}/send_redirects`, "0"],
      [`ipv4/conf/${scope}/ignore_routes_with_linkdown`, "1"],
    ]),
  ),
  ...(vip6 !== null && { "ipv6/conf/all/forwarding": "1" }),
});

/** The words after `route replace`, by destination. */
export type RouteTable = ReadonlyMap<string, string>;

/** Routes without a gateway come first, because the others need them. */
const tableOf = (routes: readonly (Route & { readonly options: string })[]): RouteTable =>
  new Map(
    routes
      .toSorted((a, b) => Number(a.via !== null) - Number(b.via !== null))
      .map(({ to, via, options }) => [
        to,
        `${to} ${via === null ? "" : `via ${via} onlink`} ${options}`,
      ]),
  );

export const replacements = (routes: RouteTable): string =>
  linesText([...routes.values()].map((words) => `route replace ${words}`));

export const deletions = (before: RouteTable, after: RouteTable): string =>
  linesText([...before].flatMap(([to, words]) => (after.has(to) ? [] : `route delete ${words}`)));

export function routerRoutes({ routes, behindNode, slot }: NetworkPlan): RouteTable {
  const on = (device: string): string => `dev ${device} table ${OUTWARD}`;
  return tableOf(
    [
      ...routes.map((route) => ({ ...route, options: on(TO_LAN) })),
      ...behindNode.map((to) => ({ to, via: linkAddresses(slot).node, options: on(TO_NODE) })),
    ].filter(({ to }) => !isVersion6(to)),
  );
}

export function machineRoutes(plan: NetworkPlan): RouteTable {
  const { interfaceName, lan, behindNode, standIn, slot } = plan;
  const links = ["169.254.53.0/24", "169.254.64.0/18", `${linkAddresses(slot).node6}/128`];
  const viaRouter = (
    lan === null ? ["0.0.0.0/0", "::/0"] : [...behindNode, `${standIn}/32`, ...links]
  ).map((to) => ({ to, via: isVersion6(to) ? GATEWAY6 : GATEWAY }));
  return tableOf(
    [...plan.routes, ...viaRouter].flatMap((route) => {
      const source = ownAddresses(plan).find((one) => isVersion6(one) === isVersion6(route.to));
      return source === undefined
        ? []
        : { ...route, options: `dev ${interfaceName} src ${source}` };
    }),
  );
}

/** At each boot, in the router. `machine` is the path of the machine's namespace. */
export const connectCommands = (plan: NetworkPlan, machine: string): string =>
  linesText(
    `link set dev ${INSIDE.name} netns ${machine} name ${plan.interfaceName} address ${plan.mac} mtu ${plan.mtu}`,
    when(plan.lan !== null, `link set dev ${TO_LAN} up`),
    replacements(routerRoutes(plan)),
  );

/** At each boot and after a change of its routes, in the node's namespace. */
export function nodeRouteCommands({ lan, vip4, vip6, link, slot }: NetworkPlan): string {
  const { node, router, alias, node6, router6, alias6 } = linkAddresses(slot);
  // In routed mode, the node has the virtual IPs itself.
  const [target, target6] = lan === null ? [alias, alias6] : [vip4, vip6];
  return linesText(
    `link set dev ${link} up`,
    `route replace ${target} via ${router} dev ${link} src ${node} proto static`,
    when(
      vip6 !== null,
      `address replace ${node6}/64 dev ${link} nodad`,
      `route replace ${target6} via ${router6} dev ${link} src ${node6} proto static`,
    ),
  );
}

/** At each boot, in the machine's namespace. */
export const machineCommands = (plan: NetworkPlan): string =>
  linesText(
    "link set dev lo up",
    `link set dev ${plan.interfaceName} up`,
    interfaceCommands(plan),
    when(
      plan.lan === null,
      `rule add priority 1 to ${AZURE_HOST} ipproto 6 dport 53 lookup main`,
      `rule add priority 2 to ${AZURE_HOST} ipproto 6 uidrange 1-4294967294 prohibit`,
    ),
  );

/** Also after the machine has taken its interface down and up, which loses all but its IPv4 addresses. */
export function interfaceCommands(plan: NetworkPlan): string {
  const { interfaceName: device, lan, addresses, vip6 } = plan;
  return linesText(
    // In routed mode, programs see the subnet's size, but its other addresses lie beyond the router.
    addresses.map(
      (prefix) =>
        `address replace ${prefix} ${isVersion6(prefix) ? "nodad" : "broadcast +"} dev ${device} ${lan === null ? "noprefixroute" : ""}`,
    ),
    [GATEWAY, ...(vip6 === null ? [] : [GATEWAY6])].map(
      (gateway) => `neighbour replace ${gateway} lladdr ${ROUTER_MAC} dev ${device}`,
    ),
    replacements(machineRoutes(plan)),
  );
}
