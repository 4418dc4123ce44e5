import type { DesiredAddress } from "../../../reconciler/address-driver.ts";
import { agrees, type Finding, needsOperator } from "../../planned-driver.ts";
import type { MachineInterface } from "../gcp-settings.ts";

export interface AliasIpTarget {
  readonly address: string;
  readonly range?: string | undefined;
  /** By node. */
  readonly machines: ReadonlyMap<string, MachineInterface>;
}

export interface AliasRange {
  /** Such as 10.0.1.50/32. */
  readonly ipCidrRange: string;
  readonly subnetworkRangeName?: string | undefined;
}
export interface ObservedInterface {
  /** Optimistic lock: Google rejects an update with a stale fingerprint. */
  readonly fingerprint: string;
  readonly subnetwork: string;
  readonly address: string;
  readonly aliases: readonly AliasRange[];
}
/** By node; null: the machine or its interface does not exist. */
export type ObservedAliasIps = ReadonlyMap<string, ObservedInterface | null>;

/** The whole list: Google replaces it. */
export interface SetAliases extends MachineInterface {
  readonly fingerprint: string;
  readonly aliases: readonly AliasRange[];
}

/**
 * Removes the alias before adding it, because only one instance can have it. After a crash between
 * the two steps, the next pass finds it unassigned and adds it.
 */
export function planAliasIp(
  { address, range, machines }: AliasIpTarget,
  { nodeId }: DesiredAddress,
  observed: ObservedAliasIps,
): readonly Finding<SetAliases>[] {
  const machine = machines.get(nodeId);
  if (machine === undefined) {
    const text = `the address settings have no instance for ${nodeId}: add nodes.${nodeId}`;
    return [needsOperator(address, text)];
  }
  const own = observed.get(nodeId) ?? null;
  if (own === null) return [needsOperator(address, missingInstanceText(nodeId, machine))];
  if ([...observed.values()].some((nic) => nic?.address === address)) {
    const text = `${address} is an instance's primary address and cannot move: choose an unused address`;
    return [needsOperator(address, text)];
  }
  const cidr = `${address}/32`;
  for (const [node, holder] of machines) {
    const { fingerprint, aliases = [] } = observed.get(node) ?? {};
    if (node === nodeId || fingerprint === undefined || !hasAlias(aliases, cidr)) continue;
    const rest = aliases.filter(({ ipCidrRange }) => ipCidrRange !== cidr);
    const action = { ...holder, fingerprint, aliases: rest };
    return [{ id: address, state: "differs", text: `${address} is on ${node}`, action }];
  }
  if (hasAlias(own.aliases, cidr)) {
    const text = `${address} is on ${nodeId}`;
    const obstacles = failoverObstacles(machines, own, observed);
    return [agrees(address, text, obstacles)];
  }
  const alias = {
    ipCidrRange: cidr,
    ...(range === undefined ? {} : { subnetworkRangeName: range }),
  };
  const action = { ...machine, fingerprint: own.fingerprint, aliases: [...own.aliases, alias] };
  return [
    { id: address, state: "differs", text: `${address} is not assigned to any node`, action },
  ];
}

const hasAlias = (aliases: readonly AliasRange[], cidr: string): boolean =>
  aliases.some(({ ipCidrRange }) => ipCidrRange === cidr);

const missingInstanceText = (
  node: string,
  { zone, instance, interface: name }: MachineInterface,
): string =>
  `instance ${instance} with interface ${name} not found in ${zone}: correct nodes.${node}`;

/** Warns about problems that would break a later failover. */
function failoverObstacles(
  machines: AliasIpTarget["machines"],
  { subnetwork }: ObservedInterface,
  observed: ObservedAliasIps,
): string[] {
  return [...machines].flatMap(([node, machine]) => {
    const nic = observed.get(node) ?? null;
    if (nic === null) return [missingInstanceText(node, machine)];
    return nic.subnetwork === subnetwork ? [] : [`${machine.instance} is in another subnet`];
  });
}
