/** Plans the membership of a load balancer's backend groups. */

import type { DesiredAddress, DesiredFarm } from "../../../reconciler/address-driver.ts";
import { agrees, type Finding, needsOperator } from "../../planned-driver.ts";
import { instancePath, isLinkTo, type Machine } from "../gcp-settings.ts";

export interface Group {
  readonly kind: "networkEndpointGroups" | "instanceGroups";
  /** The same in each zone. */
  readonly name: string;
}

export interface EndpointTarget extends Group {
  readonly project: string;
  /** By node. */
  readonly machines: ReadonlyMap<string, Machine>;
}

export interface Member {
  /** The instance URL. */
  readonly instance: string;
  /** Detaching an endpoint requires all of its fields. */
  readonly port?: number | undefined;
  readonly ipAddress?: string | undefined;
}
/** By zone; null: there is no such group. */
export type ObservedEndpoints = ReadonlyMap<string, readonly Member[] | null>;

export interface ChangeMembers {
  readonly kind: "add" | "remove";
  readonly group: Group;
  readonly zone: string;
  readonly members: readonly Member[];
}

/** Adds the primary before removing the other nodes, so that the groups are never all empty. */
export function planEndpoints(
  target: EndpointTarget,
  { nodeId }: DesiredAddress,
  observed: ObservedEndpoints,
  linkOf: (machine: Machine) => string,
): readonly Finding<ChangeMembers>[] {
  const { machines, name: id } = target;
  const others = [...machines.keys()].filter((node) => node !== nodeId);
  const change = changeOf(target, observed, { required: [nodeId], excluded: others }, linkOf);
  if (change !== null) return [change];
  const missing = [...machines.values()].find(
    (entry) => (observed.get(entry.zone) ?? null) === null,
  );
  const obstacles = missing === undefined ? [] : [`group ${id} not found in ${missing.zone}`];
  return [agrees(id, `${id} contains only ${nodeId}`, obstacles)];
}

/** Every serving node is a member. Nodes that do not report are left unchanged. */
export function planFarmEndpoints(
  target: EndpointTarget,
  { nodes }: DesiredFarm,
  observed: ObservedEndpoints,
  linkOf: (machine: Machine) => string,
): readonly Finding<ChangeMembers>[] {
  const { name: id } = target;
  const nodesWhere = (matches: (weight: number) => boolean): readonly string[] =>
    nodes.flatMap(({ nodeId, weight }) => (weight !== null && matches(weight) ? [nodeId] : []));
  const required = nodesWhere((weight) => weight > 0);
  const excluded = nodesWhere((weight) => weight === 0);
  const change = changeOf(target, observed, { required, excluded }, linkOf);
  if (change !== null) return [change];
  if (required.length > 0)
    return [{ id, state: "agrees", text: `${id} contains ${required.join(", ")}` }];
  return [
    { id, state: "unknown", text: `no node reports that it is serving: ${id} is left unchanged` },
  ];
}

/** The next change or the obstacle to it; null if the membership is correct. */
function changeOf(
  { project, machines, kind, name: id }: EndpointTarget,
  observed: ObservedEndpoints,
  {
    required,
    excluded,
  }: { readonly required: readonly string[]; readonly excluded: readonly string[] },
  linkOf: (machine: Machine) => string,
): Finding<ChangeMembers> | null {
  const group = { kind, name: id };
  const memberOf = ({ zone, instance }: Machine): Member | undefined => {
    const path = instancePath({ zone, instance });
    return observed.get(zone)?.find((entry) => isLinkTo(entry.instance, project, path));
  };
  for (const node of required) {
    const machine = machines.get(node);
    if (machine === undefined) {
      const text = `the address settings have no instance for ${node}: add nodes.${node}`;
      return needsOperator(id, text);
    }
    const { zone } = machine;
    if ((observed.get(zone) ?? null) === null) {
      return needsOperator(id, `group ${id} not found in ${zone}: create it`);
    }
    if (memberOf(machine) !== undefined) continue;
    const action = { group, zone, members: [{ instance: linkOf(machine) }] };
    const text = `${node} is not in ${id}`;
    return { id, state: "differs", text, action: { kind: "add", ...action } };
  }
  for (const node of excluded) {
    const machine = machines.get(node);
    const member = machine === undefined ? undefined : memberOf(machine);
    if (machine === undefined || member === undefined) continue;
    const action = { group, zone: machine.zone, members: [member] };
    const text = `${node} is still in ${id}`;
    return { id, state: "differs", text, action: { kind: "remove", ...action } };
  }
  return null;
}
