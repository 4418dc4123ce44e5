import type { DesiredAddress } from "../../../reconciler/address-driver.ts";
import { agrees, type Finding, needsOperator } from "../../planned-driver.ts";

export interface SecondaryIpTarget {
  readonly address: string;
  /** Interface by node. */
  readonly interfaces: ReadonlyMap<string, string>;
}

export interface ObservedInterface {
  readonly id: string;
  readonly subnetId: string;
  readonly primary: string;
  readonly secondary: readonly string[];
}
export interface ObservedSecondaryIp {
  /** The interfaces of the module's nodes. */
  readonly ours: readonly ObservedInterface[];
  /** All interfaces in the Region that have the address. VPC ranges can overlap. */
  readonly holders: readonly ObservedInterface[];
}

export interface AssignAddress {
  readonly interfaceId: string;
  readonly address: string;
  /** True only if another node of the module has the address, so a typo cannot take a foreign one. */
  readonly isReassigned: boolean;
}

/** One finding: there is one address, and it moves in one atomic call. */
export function planSecondaryIp(
  { address, interfaces }: SecondaryIpTarget,
  { nodeId }: DesiredAddress,
  { ours, holders }: ObservedSecondaryIp,
): readonly Finding<AssignAddress>[] {
  const interfaceId = interfaces.get(nodeId);
  if (interfaceId === undefined) {
    const text = `the address settings have no interface for ${nodeId}: add nodes.${nodeId}`;
    return [needsOperator(address, text)];
  }
  const target = ours.find(({ id }) => id === interfaceId);
  if (target === undefined) {
    const text = `${interfaceId} of ${nodeId} does not exist in this Region: correct nodes.${nodeId}`;
    return [needsOperator(address, text)];
  }
  const inSubnet = holders.filter(({ subnetId }) => subnetId === target.subnetId);
  const owner = inSubnet.find(({ id }) => id !== target.id);
  const nodeOf = new Map([...interfaces].map(([node, id]) => [id, node]));
  if ([...inSubnet, target].some(({ primary }) => primary === address)) {
    const text = `${address} is an interface's primary address and cannot move: choose an unused address`;
    return [needsOperator(address, text)];
  }
  if (owner !== undefined && !nodeOf.has(owner.id)) {
    const text = `${address} belongs to ${owner.id}, which is not a node of this module: choose an unused address`;
    return [needsOperator(address, text)];
  }
  const isAssigned = target.secondary.includes(address);
  if (isAssigned && owner === undefined) {
    const text = `${address} is on ${nodeId}`;
    const obstacles = failoverObstacles(interfaces, target, ours);
    return [agrees(address, text, obstacles)];
  }
  // The two responses contradict each other, so one is stale.
  if (isAssigned)
    return [{ id: address, state: "unknown", text: `${address} is being reassigned` }];
  const where = owner === undefined ? "no node" : nodeOf.get(owner.id);
  return [
    {
      id: address,
      state: "differs",
      text: `${address} is on ${where}`,
      action: { interfaceId, address, isReassigned: owner !== undefined },
    },
  ];
}

/** Warns about problems that would break a later failover. */
function failoverObstacles(
  interfaces: ReadonlyMap<string, string>,
  { subnetId }: ObservedInterface,
  ours: readonly ObservedInterface[],
): string[] {
  return [...interfaces].flatMap(([node, id]) => {
    const observed = ours.find((nic) => nic.id === id);
    if (observed === undefined) return [`${id} of ${node} does not exist`];
    return observed.subnetId === subnetId ? [] : [`${id} of ${node} is in another subnet`];
  });
}
