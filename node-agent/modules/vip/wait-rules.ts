/**
 * The nft(8) rules that make new TCP connections wait. They drop the reset or ICMP error that answers
 * a SYN, so the client retransmits it. The last hook sees every such answer with the address that the
 * client used, whether it comes from the node's TCP, a `reject` rule, a container or a machine.
 * A reset of an established connection has a sequence number, and passes.
 *
 * Every wait is a set element that the kernel expires, so it ends without an agent.
 * Every statement must load with nft 0.9.8 on Linux 5.10.
 */
import { isIP } from "node:net";
import type { WaitMode } from "#model/checking/connection-wait.ts";
import { CLOSED_PORT_MS, type ExpectedPorts } from "#model/checking/expected-ports.ts";
import type { PortScope } from "#model/module/port-scope.ts";
import { addressBytes } from "./interfaces.ts";
import { IP_VERSIONS, nftMatch } from "./port-filters.ts";
import { NEW_CONNECTIONS } from "./service-gate.ts";

/** How long a wait outlasts the agent's last renewal. */
export const WAIT_LEASE_MS = 30_000;
/** A balancer may send its probe to the virtual IP. */
const PROBE_PORT = 9010;
/** After source NAT, which restores the address that the client used. */
const REPLY_PRIORITY = 200;
/** Before conntrack, which would keep the translation of the first SYN. */
const ARRIVAL_PRIORITY = -310;
/** The application's own containers may need the service in order to start or stop. */
const LOCAL_INTERFACES = ["lo", "mfm-*", "docker*", "br-*", "podman*", "cni-*", "veth*"];
const REFUSAL = "tcp flags & (rst | ack) == rst | ack tcp sequence 0";
const TCP = 6;
const ICMP = [1, 58];
/** The link to a machine or container is gone. As at a closed port, the first error begins a wait. */
const NO_PATH = ["icmp code { 0, 1 }", "icmpv6 code { 0, 3 }"];
/** The bit offsets, in an ICMP error, of the protocol, address and port that the client sent to. */
const ICMP_ERRORS = [
  { match: "icmp type destination-unreachable icmp code != 4", at: [136, 192, 240], bytes: 4 },
  { match: "icmpv6 type destination-unreachable", at: [112, 256, 400], bytes: 16 },
] as const;

export type WaitScope = {
  /** All of their ports belong to the module. */
  readonly virtualAddresses: readonly string[];
  /** The module's ports on other addresses of the node. */
  readonly ports: readonly number[];
  /** The addresses on which no other service uses `ports`. */
  readonly portScope: PortScope;
  /** Their probes must see a closed port at once, unless a change is in progress. */
  readonly nodeAddresses: readonly string[];
};

export type WaitRules = WaitScope & {
  readonly mode: WaitMode;
  readonly expected: ExpectedPorts;
  readonly router?: RouterPlace;
};

/**
 * A machine's router, as a network namespace. It passes most packets without its IP stack, so the
 * rules are at the ingress of its interfaces, and cover only `virtualAddresses`.
 */
export type RouterPlace = {
  readonly path: string;
  /** Changes when the namespace is replaced. */
  readonly id: number;
  readonly fromMachine: string;
  readonly fromClients: readonly string[];
};

export const waitTableOf = (moduleId: string): string => `mirrorfarm_wait-${moduleId}`;

const only = (addresses: readonly string[]): PortScope => ({ kind: "only", addresses });

const matches = (scope: PortScope, field: "saddr" | "daddr"): string[] =>
  IP_VERSIONS.flatMap((version) => nftMatch(scope, version, field) ?? []);

const elements = (items: readonly (string | number)[]): string =>
  items.length === 0 ? "" : `elements = { ${items.join(", ")} };`;

const timeout = (ms: number): string => `timeout ${Math.max(1, Math.ceil(ms / 1_000))}s`;

/** Matches for the module's virtual IPs, and for its ports within `portScope`. */
function serviceMatches(scope: WaitScope, address: "saddr" | "daddr"): [string[], string[]] {
  const port = address === "saddr" ? "tcp sport" : "tcp dport";
  const onPorts = `${port} { ${scope.ports.join(", ")} } fib ${address} type local`;
  return [
    matches(only(scope.virtualAddresses), address).map((to) => `${to} ${port} != ${PROBE_PORT}`),
    scope.ports.length === 0
      ? []
      : matches(scope.portScope, address).map((to) => `${to} ${onPorts}`),
  ];
}

function icmpRules({ virtualAddresses, ports }: WaitScope): string[] {
  return ICMP_ERRORS.flatMap(({ match, at: [protocol, address, port], bytes }) => {
    const destinations = virtualAddresses
      .flatMap((one) => addressBytes(one) ?? [])
      .filter(({ length }) => length === bytes)
      .map((one) => `@th,${address},${8 * bytes} 0x${Buffer.from(one).toString("hex")}`);
    return [...destinations, ...ports.map((one) => `@th,${port},16 ${one}`)].map(
      (to) => `${match} @th,${protocol},8 ${TCP} ${to} goto error`,
    );
  });
}

const ingressOf = (device: string): string => `ingress device "${device}"`;

function pauseChain(rules: WaitRules): string {
  if (rules.mode !== "pauseAll" && rules.mode !== "pausePorts") return "";
  const [atAddresses, atPorts] = serviceMatches(rules, "daddr");
  const paused = rules.mode === "pauseAll" ? [...atAddresses, ...atPorts] : atPorts;
  const hooks = rules.router?.fromClients.map(ingressOf) ?? ["prerouting"];
  const arrivals = hooks.map(
    (hook, index) => `chain arrivals${index || ""} {
    type filter hook ${hook} priority ${ARRIVAL_PRIORITY}; policy accept;
    ${NEW_CONNECTIONS} meta l4proto @waiting goto pause
  }`,
  );
  return `${arrivals.join("\n  ")}
  chain pause {
    ${LOCAL_INTERFACES.map((name) => `iifname "${name}" accept`).join("\n    ")}
    ${paused.map((to) => `${to} drop`).join("\n    ")}
  }`;
}

/** Empty if no connection would wait. */
export function waitRulesText(table: string, rules: WaitRules, nowMs: number): string {
  const { mode, ports, expected, router } = rules;
  const outward = router === undefined ? 'oif != "lo" ' : "";
  const replyHook =
    router === undefined
      ? `postrouting priority ${REPLY_PRIORITY}`
      : `${ingressOf(router.fromMachine)} priority ${ARRIVAL_PRIORITY}`;
  if (mode === "refuse" && expected.listening.length + expected.closed.length === 0) return "";
  const protocols = mode === "refuse" ? [] : [TCP, ...ICMP];
  const closed = expected.closed.map(([port, untilMs]) => `${port} ${timeout(untilMs - nowMs)}`);
  const handshakes = [
    ...serviceMatches(rules, "saddr").flatMap((all) => all.map((from) => `${from} goto service`)),
    ...(ports.length === 0
      ? []
      : [`tcp sport { ${ports.join(", ")} } fib saddr type local goto change`]),
  ];
  const nodes = matches(only(rules.nodeAddresses.filter((one) => isIP(one) !== 0)), "daddr");
  return `table ${router === undefined ? "inet" : "netdev"} ${table} {
  set waiting { type inet_proto; flags timeout; ${elements(protocols.map((one) => `${one} ${timeout(WAIT_LEASE_MS)}`))} }
  set listening { type inet_service; flags dynamic; size 65535; ${elements(expected.listening)} }
  set closed { type inet_service; flags dynamic, timeout; size 65535; ${timeout(CLOSED_PORT_MS)}; ${elements(closed)} }
  set reachable { type inet_proto; flags dynamic; size 8; ${elements(ICMP)} }
  set unreachable { type inet_proto; flags dynamic, timeout; size 8; ${timeout(CLOSED_PORT_MS)}; }
  chain change {
    ${outward}${REFUSAL} meta l4proto @waiting drop
  }
  chain closed_port {
    ${nodes.map((to) => `${to} accept`).join("\n    ")}
    tcp sport @listening add @closed { tcp sport } delete @listening { tcp sport }
    tcp sport @closed drop
  }
  chain service {
    tcp flags & (syn | ack) == syn | ack tcp sport @closed add @listening { tcp sport } delete @closed { tcp sport }
    jump change
    ${outward}${REFUSAL} goto closed_port
  }
  chain handshakes {
    ${handshakes.join("\n    ")}
  }
  chain no_path {
    ${nodes.map((to) => `${to} accept`).join("\n    ")}
    meta l4proto @reachable add @unreachable { meta l4proto } delete @reachable { meta l4proto }
    meta l4proto @unreachable drop
  }
  chain error {
    meta l4proto @waiting drop
    ${NO_PATH.map((match) => `${match} goto no_path`).join("\n    ")}
  }
  chain errors {
    ${icmpRules(rules).join("\n    ")}
  }
  chain replies {
    type filter hook ${replyHook}; policy accept;
    tcp flags & (syn | rst) != 0 goto handshakes
    ${outward}meta l4proto { ${ICMP.join(", ")} } goto errors
  }
  ${pauseChain(rules)}
}`;
}
