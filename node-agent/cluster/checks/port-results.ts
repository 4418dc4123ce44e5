/** Turns the probes between this node and one peer into checks. */
import * as z from "zod/mini";
import type { HeartbeatLink } from "#model/contract/agent/report.ts";
import { type Check, failed, passed, warning } from "./check.ts";
import { PortState } from "./port-probes.ts";

export const Probes = z.object({
  linkPort: PortState,
  replicationPort: PortState,
  heartbeatPort: PortState,
  farmPort: PortState,
});
export type Probes = z.infer<typeof Probes>;
export type Ports = Readonly<Record<keyof Probes, number>>;

export type PeerProbeResults = {
  readonly self: string;
  readonly peer: string;
  readonly ports: Ports;
  readonly hasModules: boolean;
  readonly outbound: Probes;
  /** Null: the peer did not probe this node. */
  readonly inbound: Probes | null;
  /** Whether heartbeats make the round trip; null if these nodes exchange none. */
  readonly hasHeartbeats: boolean | null;
  /** When this agent has received the peer's heartbeats. */
  readonly heard: "now" | "earlier" | "never";
};

/** Two seconds of unanswered heartbeats, at the default interval. */
const LOSS_RATIO_MAX = 0.2;

/** A link is up as long as the peer's heartbeats arrive, even if this node's do not. */
export function makesRoundTrip(link: HeartbeatLink | undefined, outbound: Probes): boolean {
  if (link?.up !== true || link.roundTripMs === null) return false;
  return outbound.heartbeatPort === "open" || link.lossRatio < LOSS_RATIO_MAX;
}

export function lastHeard(link: HeartbeatLink | undefined): PeerProbeResults["heard"] {
  if (link === undefined || link.lastHeardMs === null) return "never";
  return link.up ? "now" : "earlier";
}

/** The ports that a mirror needs, and that are certainly blocked. */
export function blockedPorts(probes: Probes, ports: Ports, opensLink: boolean): string[] {
  const tcp = (["linkPort", "replicationPort"] as const)
    .filter((name) => probes[name] === "blocked" && (name !== "linkPort" || opensLink))
    .map((name) => `TCP ${ports[name]}`);
  // An unused port is silent too where ICMP is filtered. A closed farm port shows that it is not.
  const isDropped = probes.heartbeatPort === "silent" && probes.farmPort === "closed";
  return isDropped || probes.heartbeatPort === "blocked"
    ? [...tcp, `UDP ${ports.heartbeatPort}`]
    : tcp;
}

const allow = (ports: string, where: string): string =>
  `allow ${ports} on ${where}, in the firewall and in any security group (with ufw: ufw allow from SUBNET to any app mirrorfarm; with firewalld: firewall-cmd --permanent --add-service=mirrorfarm && firewall-cmd --reload)`;

export function describePorts(facts: PeerProbeResults): Check[] {
  const { self, peer, ports, outbound, inbound, hasHeartbeats, heard } = facts;
  const udp = `UDP ${ports.heartbeatPort}`;
  if (inbound === null && heard !== "now" && !Object.values(outbound).includes("open")) {
    const tcp = `TCP ${ports.linkPort} and ${ports.replicationPort}`;
    const text = `no agent answers on ${peer}`;
    const fix = `start that machine and its agent, or ${allow(`${tcp} and ${udp}`, peer)}`;
    return [
      heard === "earlier"
        ? failed(text, fix)
        : warning(`ports not checked: ${text}`, `join that node next; if it has joined, ${fix}`),
    ];
  }
  const askPeer = `run mirrorfarm node check on ${peer} too; only its output shows this direction`;
  const checks = [
    ...describeDirection(facts, outbound, self, peer),
    ...(inbound === null
      ? [warning(`ports from ${peer} not checked`, askPeer)]
      : describeDirection(facts, inbound, peer, self)),
  ];
  if (hasHeartbeats === null) return checks;
  const text = `heartbeats to and from ${peer}: ${udp}`;
  // The first heartbeat needs the keys of the TLS link.
  const fix =
    heard === "never"
      ? `join ${peer} if it has not joined this cluster; otherwise ${allow(`${udp} and TCP ${ports.linkPort}`, "both nodes")}`
      : allow(udp, "both nodes");
  return [...checks, hasHeartbeats ? passed(text) : failed(`no ${text}`, fix)];
}

function describeDirection(
  facts: PeerProbeResults,
  probes: Probes,
  from: string,
  to: string,
): Check[] {
  const isPair = facts.hasHeartbeats !== null;
  const direction = `${from} -> ${to}`;
  const reached: string[] = [];
  const problems: Check[] = [];
  // Only one node of a pair listens for the link, so one direction proves nothing.
  const hasLink =
    facts.hasHeartbeats || [facts.outbound, facts.inbound].some((one) => one?.linkPort === "open");
  const expectsListener = {
    linkPort: isPair && !hasLink && facts.inbound !== null,
    replicationPort: isPair && !facts.hasModules,
  };
  for (const name of ["linkPort", "replicationPort"] as const) {
    const port = `TCP ${facts.ports[name]}`;
    const state = probes[name];
    if (state === "open" || (state === "closed" && !expectsListener[name])) reached.push(port);
    else problems.push(failed(`${direction}: ${port} is ${state}`, allow(port, to)));
  }
  for (const name of ["heartbeatPort", "farmPort"] as const) {
    const port = `UDP ${facts.ports[name]}`;
    // A pair's heartbeats have their own check.
    if (name === "heartbeatPort" && isPair && probes[name] !== "blocked") continue;
    if (probes[name] === "closed" || probes[name] === "open") reached.push(port);
    else problems.push(warning(`${direction}: ${port} may be blocked`, allow(port, to)));
  }
  return reached.length === 0
    ? problems
    : [passed(`${direction}: ${reached.join(", ")}`), ...problems];
}
