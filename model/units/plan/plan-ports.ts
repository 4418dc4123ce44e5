/** Decides which of an application's ports clients can reach, and which get a checker. */
import type { Inspection, Listener, Survey } from "../../contract/protect/inspection.ts";
import type { PlannedPort } from "../../contract/protect/protect.ts";
import { isEphemeral } from "../../protect/ephemeral-port.ts";
import { type Finding, finding, listText, type NodePair } from "../../protect/findings.ts";

export type PortPlan = {
  readonly ports: PlannedPort[];
  /** The TCP ports that answer at the virtual IP. */
  readonly servicePorts: number[];
  readonly findings: Finding[];
};

const WILDCARDS = ["*", "0.0.0.0", "::"];
/** Checkers connect to 127.0.0.1. */
const CHECKABLE = ["*", "0.0.0.0", "127.0.0.1"];

const isLoopback = (address: string): boolean => address.startsWith("127.") || address === "::1";
const endpointOf = ({ address, port }: Pick<Listener, "address" | "port">): string =>
  address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;

/** `isEngineOnly`: the operator replaces Docker's containers at will, which must restart nothing. */
export function planPorts(
  { listeners, mentions }: Pick<Inspection, "listeners" | "mentions">,
  vip: string | undefined,
  { primary, standby }: NodePair,
  isEngineOnly = false,
): PortPlan {
  const plan: PortPlan = { ports: [], servicePorts: [], findings: [] };
  // The kernel chose such a port, and chooses another at the next start.
  const stable = listeners
    .filter(({ port, isConfigured }) => !isEphemeral(port) || isConfigured)
    .toSorted((a, b) => a.port - b.port || a.protocol.localeCompare(b.protocol));
  for (const sockets of Map.groupBy(
    stable,
    ({ protocol, port }) => `${protocol} ${port}`,
  ).values()) {
    const [first] = sockets;
    if (first === undefined) continue;
    const { protocol, port } = first;
    const addresses = sockets.map(({ address }) => address);
    const isOpen = (address: string): boolean => WILDCARDS.includes(address) || address === vip;
    const local = addresses.every(isLoopback) ? "loopback" : "node";
    const reach = addresses.some(isOpen) ? "all" : local;
    const family = vip?.includes(":") ? "::" : "0.0.0.0";
    // The stop of an auxiliary unit must cause no restart or switchover.
    const isEssential = sockets.some(({ isAuxiliary }) => !isAuxiliary);
    const sources = mentions.filter((one) => addresses.includes(one.text)).map(({ by }) => by);
    // Some servers open a socket for each of the node's addresses, which will include the virtual IP.
    const bindsEach =
      reach === "node" &&
      sources.length === 0 &&
      family === "0.0.0.0" &&
      addresses.includes("127.0.0.1");
    const isService =
      isEssential &&
      protocol === "tcp" &&
      (bindsEach || addresses.some((one) => ["*", family, vip].includes(one)));
    const isPublished = isEngineOnly && sockets.some(({ by }) => by.startsWith("docker"));
    const isChecked =
      isService && !isPublished && addresses.some((address) => CHECKABLE.includes(address));
    const evidence = [...new Set(sockets.map((one) => `${one.by} listens on ${endpointOf(one)}`))];
    plan.ports.push({ protocol, port, reach, isChecked, evidence: evidence.slice(0, 3) });
    if (isService) plan.servicePorts.push(port);
    if (reach !== "node") continue;
    const bound = sockets.find(({ address }) => !isLoopback(address)) ?? first;
    const endpoints = new Set(
      sockets.filter(({ address }) => !isLoopback(address)).map(endpointOf),
    );
    const text = `${bound.by} listens only on addresses of ${primary} (${protocol} ${listText([...endpoints])})`;
    plan.findings.push(
      sources.length > 0
        ? finding("port-on-node-address", `${text}, so it cannot start on ${standby}`, {
            files: listText(sources),
          })
        : finding(
            "port-on-node-address: not configured",
            `${text}, so clients may not reach it at the virtual IP`,
          ),
    );
  }
  if (plan.ports.length > 0 && plan.ports.every(({ reach }) => reach === "loopback")) {
    const text =
      "the application listens only on loopback addresses, so clients cannot reach it at the virtual IP";
    plan.findings.push(finding("loopback-only", text));
  }
  for (const [address, found] of Map.groupBy(mentions, ({ text }) => text)) {
    const isAddress = /^[\d.]+$|:/u.test(address);
    if (!isAddress || address === vip || stable.some((one) => one.address === address)) continue;
    const text = `${address}, an address of ${primary}, occurs in ${listText(found.map(({ by }) => by))}`;
    plan.findings.push(finding("node-address-in-configuration", text));
  }
  return plan;
}

const covers = (address: string, other: string): boolean =>
  ["*", other, other.includes(":") ? "::" : "0.0.0.0"].includes(address);

/** Only a warning, because the other listener may be a container of the same application. */
export function checkStandbyPorts(
  { listeners }: Pick<Inspection, "listeners">,
  { listeners: others = [] }: Pick<Survey, "listeners">,
  standby: string,
): Finding[] {
  const conflicts = others
    .filter((other) =>
      listeners.some(
        ({ protocol, address, port }) =>
          protocol === other.protocol &&
          port === other.port &&
          (covers(address, other.address) || covers(other.address, address)),
      ),
    )
    .map((other) => `${other.protocol} ${endpointOf(other)} (${other.by})`);
  if (conflicts.length === 0) return [];
  return [
    finding(
      "port-in-use",
      `${standby} already listens on ${listText([...new Set(conflicts)])}, so the application may not start there`,
    ),
  ];
}
