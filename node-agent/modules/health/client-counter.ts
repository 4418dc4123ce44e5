/**
 * Counts a service's clients in an nftables table, which sees even the shortest connection and
 * changes no verdict. A new client is a connection from another machine that was answered after
 * counting began, and then carried data. That excludes blocked attempts, probes and bare TCP health
 * checks. An older connection counts when a reply and then a packet of the client pass the firewall.
 * The table also records where the connection attempts of the probes end.
 */
import { isIP } from "node:net";
import type { ClientTraffic, ServiceSockets } from "#model/health/client-evidence.ts";
import { ALL_ADDRESSES, type PortScope } from "#model/module/port-scope.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { runTool } from "../vip/network-tool.ts";
import { nftMatch } from "../vip/port-filters.ts";
import { canonicalAddress, readServiceSockets } from "./service-sockets.ts";

export interface ClientCounter {
  /** Counts from zero. `probers` are the addresses that probes come from. Returns null or the error. */
  start(scope: PortScope, probers?: readonly string[]): Promise<string | null>;
  read(isOpenLocally: boolean): Promise<Result<ClientTraffic & ServiceSockets, string>>;
  stop(): Promise<void>;
}

/** `checkers` lists the sources of Azure's and Google Cloud's health checks, which send data. */
const FAMILIES = [
  { version: 4, ip: "ip", checkers: "168.63.129.16, 35.191.0.0/16, 130.211.0.0/22" },
  { version: 6, ip: "ip6", checkers: "2600:2d00:1:b029::/64, 2600:2d00:1:1::/64" },
] as const;
/** After every usual filter and after source NAT, which restores a container's published port. */
const PRIORITY = 1000;
/** Before every usual filter. */
const ARRIVAL_PRIORITY = -350;
/** After a farm has dropped the clients of its other nodes, and before destination NAT. */
const FARM_ARRIVAL_PRIORITY = -140;
/** Keeps the table's listing below the output limit of `runTool`. */
const SET_SIZE = 2_048;
const ATTEMPTS_MAX = 256;

function rulesOf(ports: readonly number[], scope: PortScope, isFarm: boolean): string {
  const service = `{ ${[...new Set(ports)].join(", ")} }`;
  return FAMILIES.map(({ version, ip, checkers }) => {
    const source = nftMatch(scope, version, "saddr");
    if (source === null) return "";
    const [opened, replied, unanswered] = ["opened", "replied", "unanswered"].map(
      (name) => name + version,
    );
    const [receiver, sender] = [`${ip} daddr . tcp dport`, `${ip} saddr . tcp sport`];
    const reply = `oif != "lo" ${source} tcp sport ${service} ${ip} daddr != { ${checkers} }`;
    const request = `iif != "lo" ${nftMatch(scope, version, "daddr")} tcp dport ${service} ${ip} saddr != { ${checkers} }`;
    const dynamic = `flags dynamic, timeout; size ${SET_SIZE}`;
    const countOnce = (client: string): string =>
      `tcp flags & psh == psh ${client} @${opened} counter delete @${opened} { ${client} }`;
    const admitted = (hook: string, match: string): string => `
  chain ${hook}${version} {
    type filter hook ${hook} priority ${PRIORITY}; policy accept;
    ${match} ${countOnce(sender)}
    ${match} tcp flags & (syn | rst) == 0 ${sender} @${replied} counter delete @${unanswered} { ${ip} saddr }
  }`;
    return `
  set ${opened} { type ipv${version}_addr . inet_service; ${dynamic}; timeout 30s; }
  set ${replied} { type ipv${version}_addr . inet_service; ${dynamic}; timeout 3s; }
  set ${unanswered} { type ipv${version}_addr; ${dynamic}; timeout 5m; }
  chain arrivals${version} {
    type filter hook prerouting priority ${isFarm ? FARM_ARRIVAL_PRIORITY : ARRIVAL_PRIORITY}; policy accept;
    ${request} tcp flags & (syn | psh) != 0 limit rate 200/second update @${unanswered} { ${ip} saddr }
  }
  chain replies${version} {
    type filter hook postrouting priority ${PRIORITY}; policy accept;
    ${reply} tcp flags & (syn | ack) == syn | ack add @${opened} { ${receiver} }
    ${reply} tcp flags & psh == psh update @${replied} { ${receiver} }
    ${reply} tcp flags & (psh | fin | rst) == 0 delete @${unanswered} { ${ip} daddr }
    tcp sport ${service} ${countOnce(receiver)}
  }${admitted("input", `tcp dport ${service}`)}${admitted("forward", "")}`;
  }).join("");
}

/** Each set gains an attempt at one point of its path, and loses it at a later one. */
function probeRulesOf(ports: readonly number[], probers: readonly string[]): string {
  const service = `{ ${[...new Set(ports)].join(", ")} }`;
  return FAMILIES.map(({ version, ip }) => {
    const prober = nftMatch({ kind: "only", addresses: probers }, version, "saddr");
    if (prober === null) return "";
    const attempt = `${prober} tcp flags & (syn | ack) == syn`;
    const sender = `{ ${ip} saddr . tcp sport }`;
    const set = (name: string): string => `
  set ${name}${version} { type ipv${version}_addr . inet_service; flags dynamic, timeout; size ${ATTEMPTS_MAX}; timeout 4s; }`;
    const chain = (name: string, hook: string, priority: number, rule: string): string => `
  chain ${name}${version} {
    type filter hook ${hook} priority ${priority}; policy accept;
    ${rule}
  }`;
    const passed = `${attempt} delete @at_node${version} ${sender}`;
    const unrouted = `@unrouted${version} ${sender}`;
    return [
      set("at_node"),
      set("unrouted"),
      chain(
        "probe_arrives",
        "prerouting",
        ARRIVAL_PRIORITY,
        `iif != "lo" ${attempt} tcp dport ${service} update @at_node${version} ${sender}`,
      ),
      chain(
        "probe_routing",
        "prerouting",
        PRIORITY,
        `${attempt} ${ip} saddr . tcp sport @at_node${version} update ${unrouted}`,
      ),
      chain("probe_routed_input", "input", ARRIVAL_PRIORITY, `${attempt} delete ${unrouted}`),
      chain("probe_routed_forward", "forward", ARRIVAL_PRIORITY, `${attempt} delete ${unrouted}`),
      chain("probe_input", "input", PRIORITY, passed),
      chain("probe_forward", "forward", PRIORITY, passed),
    ].join("");
  }).join("");
}

function trafficIn(listing: string): ClientTraffic {
  const countOf = (set: string): number =>
    [...listing.matchAll(new RegExp(`@${set}\\d counter packets (\\d+)`, "g"))].reduce(
      (sum, [, packets]) => sum + Number(packets),
      0,
    );
  const addressesIn = (set: string): string[] =>
    [...listing.matchAll(new RegExp(`set ${set}\\d \\{[^}]*`, "g"))]
      .join(" ")
      .split(/[\s,]+/)
      .filter((word) => isIP(word) !== 0)
      .map(canonicalAddress);
  // Routing is no firewall: a node that has lost a route or its forwarding differs from its peer.
  const unrouted = addressesIn("unrouted");
  const atNode = addressesIn("at_node").filter((address) => !unrouted.includes(address));
  return {
    newClients: countOf("opened"),
    exchanges: countOf("replied"),
    unanswered: addressesIn("unanswered"),
    stopped: { atNode, inMachine: [] },
  };
}

/** `namespace` is the path of the network namespace that has the service, unless that is the node's. */
export function nftClientCounter(
  moduleId: string,
  ports: readonly number[],
  isFarm = false,
  namespace?: string,
): ClientCounter {
  const table = `table inet mirrorfarm_clients-${moduleId}`;
  // Deleting a missing table is an error.
  const deletion = `add ${table}\ndelete ${table}`;
  let countedScope = ALL_ADDRESSES;
  return {
    async start(scope, probers = []) {
      countedScope = scope;
      const rules = rulesOf(ports, scope, isFarm) + probeRulesOf(ports, probers);
      const script = `${deletion}\n${table} {${rules}\n}`;
      const loaded = await runTool("nft", [script], namespace);
      return loaded.ok ? null : loaded.error.message;
    },
    async read(isOpenLocally) {
      const [listing, sockets] = await Promise.all([
        runTool("nft", [`list ${table}`], namespace),
        readServiceSockets(ports, countedScope, isOpenLocally, namespace),
      ]);
      if (!listing.ok) return err(listing.error.message);
      if (!listing.value.includes("counter packets"))
        return err(`another program flushed the nftables ${table}`);
      return sockets.ok ? ok({ ...trafficIn(listing.value), ...sockets.value }) : sockets;
    },
    async stop() {
      await runTool("nft", [deletion], namespace);
    },
  };
}
