import type { DesiredAddress } from "../../../reconciler/address-driver.ts";
import { agrees, type Finding, needsOperator } from "../../planned-driver.ts";
import type { Machine } from "../gcp-settings.ts";

export interface HaPolicyTarget {
  readonly backendService: string;
  /** By node. */
  readonly machines: ReadonlyMap<string, Machine>;
}

export interface Leader {
  /** The URL of the leader's network endpoint group. */
  readonly backendGroup: string;
  /** The instance name or URL. */
  readonly instance: string;
}
export interface ObservedHaPolicy {
  /** Optimistic lock: Google rejects an update with a stale fingerprint. */
  readonly fingerprint: string;
  /** URLs of network endpoint groups. */
  readonly groups: readonly string[];
  readonly hasPolicy: boolean;
  /** Without a leader, traffic is dropped. */
  readonly leader: Leader | null;
}

export interface SetLeader extends Leader {
  readonly backendService: string;
  readonly zone: string;
  readonly fingerprint: string;
}

export function planHaPolicy(
  { backendService: id, machines }: HaPolicyTarget,
  { nodeId }: DesiredAddress,
  observed: ObservedHaPolicy | null,
): readonly Finding<SetLeader>[] {
  if (observed === null) {
    const text = `backend service ${id} not found in the nodes' region: correct its name`;
    return [needsOperator(id, text)];
  }
  const machine = machines.get(nodeId);
  if (machine === undefined) {
    const text = `the address settings have no instance for ${nodeId}: add nodes.${nodeId}`;
    return [needsOperator(id, text)];
  }
  if (!observed.hasPolicy) {
    const text = `${id} has no haPolicy, which can only be set at creation: recreate the backend service`;
    return [needsOperator(id, text)];
  }
  const { fingerprint, leader } = observed;
  const leaderNode = leader === null ? null : nodeOf(machines, leader);
  if (leaderNode === undefined) {
    const text = `${leader?.instance} is the leader of ${id} but not a node of this module: remove that endpoint`;
    return [needsOperator(id, text)];
  }
  const backendGroup = groupOf(observed.groups, machine);
  if (backendGroup === undefined) {
    const text = `${id} has no network endpoint group in ${machine.zone}: add the group of ${nodeId}`;
    return [needsOperator(id, text)];
  }
  if (leaderNode === nodeId) {
    const withoutGroup = [...machines].filter(
      ([, entry]) => groupOf(observed.groups, entry) === undefined,
    );
    const obstacles = withoutGroup.map(([node]) => `${id} has no endpoint group for ${node}`);
    return [agrees(id, `${nodeId} is the leader of ${id}`, obstacles)];
  }
  const { instance, zone } = machine;
  const action = { backendService: id, zone, fingerprint, backendGroup, instance };
  return [
    { id, state: "differs", text: `${leaderNode ?? "no node"} is the leader of ${id}`, action },
  ];
}

const isIn = (group: string, { zone }: Machine): boolean => group.includes(`/zones/${zone}/`);
const groupOf = (groups: readonly string[], machine: Machine): string | undefined =>
  groups.find((group) => isIn(group, machine));

const nodeOf = (
  machines: HaPolicyTarget["machines"],
  { backendGroup, instance }: Leader,
): string | undefined =>
  [...machines].find(
    ([, entry]) => isIn(backendGroup, entry) && instance.split("/").at(-1) === entry.instance,
  )?.[0];
