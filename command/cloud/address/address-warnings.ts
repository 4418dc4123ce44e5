/** What the operator must know before confirming a project's next state. Pure. */
import type { AddressedModule, Addresses } from "./addresses.ts";
import { covers } from "./plan-addresses.ts";

/** The default quota of a security group on AWS. */
const INBOUND_RULES_MAX = 60;
/** A forwarding rule with more ports forwards all of them. */
const FORWARDED_PORTS_MAX = 5;

/** Of the fuller security group in `MirrorfarmAddresses`. */
function inboundRules({ modules, clients, nodes }: Addresses): number {
  const countPorts = (isRouted: boolean): number =>
    modules
      .filter(({ routedAddress }) => (routedAddress !== undefined) === isRouted)
      .flatMap(({ ports }) => ports).length;
  const [routed, balanced] = [countPorts(true), countPorts(false)];
  const probes = Math.min(balanced, 1);
  const ofNodes = routed * (1 + clients.length + nodes.length) + 2 * balanced + probes;
  return Math.max(ofNodes, balanced * clients.length);
}

const forwardedPorts = (ports: readonly number[]): string =>
  ports.length > FORWARDED_PORTS_MAX ? "all" : ports.toSorted().join();

export function addressWarnings(
  applied: Addresses | null,
  next: Addresses,
  { name, ports }: AddressedModule,
): string[] {
  const before = applied?.modules.find((module) => module.name === name)?.ports ?? ports;
  const rules = next.cloud === "aws" ? inboundRules(next) : 0;
  const dropped = applied?.clients.filter((range) => !next.clients.some(covers(range))) ?? [];
  return [
    new Set(next.nodes.map(({ zone }) => zone)).size === 1 &&
      "one zone's failure can stop all nodes",
    ...dropped.map((range) => `clients in ${range} lose access, unless the new list admits them`),
    ...before.map((port) => !ports.includes(port) && `port ${port} is closed`),
    next.cloud === "gcp" &&
      forwardedPorts(before) !== forwardedPorts(ports) &&
      `the forwarding rule is replaced, so the clients of ${name} are interrupted until the new one exists`,
    rules > INBOUND_RULES_MAX &&
      `a security group needs ${rules} inbound rules, and the default quota is ${INBOUND_RULES_MAX}: use fewer ports or ranges, or have the quota raised`,
  ].flatMap((text) => (text === false ? [] : `warning: ${text}`));
}
