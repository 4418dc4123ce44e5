/** Plans the move of a secondary IP configuration to the primary's interface. */

import type { DesiredAddress } from "../../../reconciler/address-driver.ts";
import { type Finding, needsOperator } from "../../planned-driver.ts";
import {
  agreesUnlessFailed,
  type IpConfiguration,
  isSameId,
  type Nic,
  type Nics,
  nameOf,
  nicOf,
  parentIdOf,
  primaryConfiguration,
  repairsOf,
  unlessBusy,
  withConfigurations,
} from "../resources.ts";

export interface IpConfigTarget {
  readonly address: string;
  /** Interface by node. */
  readonly interfaces: ReadonlyMap<string, string>;
}
export interface ObservedIpConfigs {
  readonly nics: Nics;
  /** Whether to try the atomic move. Otherwise the address is unassigned between two writes. */
  readonly canMove: boolean;
}

export type MoveIpConfig =
  /** The desired state of an interface. */
  | { readonly nic: Nic }
  /** An atomic move between two IP configuration ids. */
  | {
      readonly network: string;
      readonly from: string;
      readonly to: string;
      readonly desired: DesiredAddress;
    };

/** One finding for the address, and one for each interface that must be restored. */
export function planIpConfig(
  { address, interfaces }: IpConfigTarget,
  desired: DesiredAddress,
  { nics, canMove }: ObservedIpConfigs,
): readonly Finding<MoveIpConfig>[] {
  const { moduleId, nodeId } = desired;
  const own = nicOf(nics, interfaces, nodeId, address);
  if ("state" in own) return [own];
  const holders = [...nics].flatMap(([node, { body }]) => {
    const found = configurationOf(body, address);
    return found === undefined ? [] : [{ node, found }];
  });
  const obstacle = holders
    .map(({ node, found }) => moveObstacle(address, node, found))
    .find(Boolean);
  if (obstacle !== undefined) return [needsOperator(address, obstacle)];
  const holder = holders.find(({ node }) => node !== nodeId);
  if (holder === undefined) {
    if (holders.length > 0) {
      const text = `${address} is on ${nodeId}`;
      const obstacles = failoverObstacles(interfaces, nics, own.body);
      const { provisioningState } = own.body.properties;
      return [
        unlessBusy(
          [own],
          agreesUnlessFailed(address, text, provisioningState, { nic: own.body }, obstacles),
        ),
      ];
    }
    const action = { nic: withAddress(own.body, address, `mirrorfarm-${moduleId}`) };
    const text = `${address} is not assigned to any node`;
    const finding = { id: address, state: "differs", text, action } as const;
    return [unlessBusy([own], finding), ...repairsOf(nics, nodeId)];
  }
  // The two interfaces were read at different times.
  if (holders.length > 1) {
    return [{ id: address, state: "unknown", text: `${address} is being moved` }];
  }
  const from = nics.get(holder.node);
  if (from === undefined) throw new Error("a holder was seen");
  const text = `${address} is on ${holder.node}`;
  if (!canMove) {
    const nic = withConfigurations(from.body, (all) =>
      all.filter((configuration) => configuration !== holder.found),
    );
    return [unlessBusy([from], { id: address, state: "differs", text, action: { nic } })];
  }
  const part = `ipConfigurations/${holder.found.name}`;
  const action = {
    network: parentIdOf(primaryConfiguration(own.body)?.properties.subnet?.id ?? ""),
    from: `${from.body.id}/${part}`,
    to: `${own.body.id}/${part}`,
    desired,
  };
  return [unlessBusy([from, own], { id: address, state: "differs", text, action })];
}

const configurationOf = ({ properties }: Nic, address: string): IpConfiguration | undefined =>
  properties.ipConfigurations.find(
    (configuration) => configuration.properties.privateIPAddress === address,
  );

/** These settings would be lost between the two writes, because the driver stores nothing. */
const UNMOVABLE_SETTINGS = [
  ...["publicIPAddress", "loadBalancerBackendAddressPools", "loadBalancerInboundNatRules"],
  ...["applicationGatewayBackendAddressPools", "gatewayLoadBalancer", "virtualNetworkTaps"],
];

function moveObstacle(
  address: string,
  node: string,
  { properties }: IpConfiguration,
): string | undefined {
  if (properties.primary === true) {
    return `${address} is the primary address of ${node} and cannot be moved: choose an unused address`;
  }
  const bound = UNMOVABLE_SETTINGS.find((name) => isSet(properties[name]));
  if (bound === undefined) return undefined;
  return `the IP configuration of ${address} on ${node} has ${bound} set, which a move would lose: remove that setting`;
}
const isSet = (value: unknown): boolean =>
  value != null && !(Array.isArray(value) && value.length === 0);

/** Copies the primary configuration's security groups, so that the VM's rules cover the address. */
function withAddress(nic: Nic, address: string, name: string): Nic {
  const { subnet, applicationSecurityGroups } = primaryConfiguration(nic)?.properties ?? {};
  const groups = applicationSecurityGroups == null ? {} : { applicationSecurityGroups };
  const properties = {
    privateIPAddress: address,
    privateIPAllocationMethod: "Static",
    primary: false,
    privateIPAddressVersion: "IPv4",
    ...groups,
    ...(subnet === undefined ? {} : { subnet }),
  };
  // A configuration with this name holds the module's previously configured address.
  return withConfigurations(nic, (previous) => [
    ...previous.filter((configuration) => configuration.name !== name),
    { name, properties },
  ]);
}

/** Warns about problems that would break a later failover. */
function failoverObstacles(
  interfaces: ReadonlyMap<string, string>,
  nics: Nics,
  own: Nic,
): string[] {
  const subnet = primaryConfiguration(own)?.properties.subnet?.id ?? "";
  return [...interfaces].flatMap(([node, id]) => {
    const nic = nics.get(node);
    if (nic === undefined) return [`${nameOf(id)} of ${node} does not exist`];
    const isShared = isSameId(primaryConfiguration(nic.body)?.properties.subnet?.id, subnet);
    return isShared ? [] : [`${nameOf(id)} of ${node} is in another subnet`];
  });
}
