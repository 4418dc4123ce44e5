/** Elastic IPs, in the emulator that follows EC2's API description. */

import { AwsCloud } from "../../aws/aws-cloud.ts";
import type { Ec2State } from "../../aws/ec2/state.ts";
import type { PolicyDocument } from "../../aws/iam.ts";
import { AWS_STATE } from "../../aws/two-vms.ts";
import type { RawRequest, RawResponse } from "../../core/cloud-server.ts";
import { MemoryFabric } from "../../core/fabric.ts";
import { ManualTime } from "../../core/time.ts";
import { isPublicSubnet } from "./catalog.ts";
import { reassignedHost } from "./existing-vms.ts";
import { setUplinks } from "./internet.ts";
import { addressOf, type Json, nodeIn, publicAddressFor, REGION } from "./layout.ts";
import { allocationOf, resourcesOf } from "./template.ts";

const unused = (address: string) => ({ address, association: null, changes: 0 });

const options = {
  ...{ time: new ManualTime(), fabric: new MemoryFabric(), region: REGION },
  ...{ readLagMs: 0, routingLagMs: 0, passesProbe: () => true },
  policy: null as PolicyDocument | null,
  state: {
    ...AWS_STATE,
    ec2: {
      ...AWS_STATE.ec2,
      interfaces: {},
      elasticIps: { "eipalloc-01": unused("192.0.2.1"), "eipalloc-02": unused("192.0.2.2") },
    },
  },
};
const cloud = new AwsCloud(options);

/** The addresses that EC2 has assigned by itself, by node. After an Elastic IP, the node gets another. */
const assigned = new Map<string, string>();

export const interfaceOf = (node: string): string => `eni-0000000${node.slice(-1)}`;

function publish(): void {
  const { interfaces, elasticIps } = cloud.state.ec2;
  const uplinks = Object.entries(interfaces).flatMap(([id, { subnetId }]) => {
    const node = `node${id.slice(-1)}`;
    const own = Object.values(elasticIps).find((one) => one.association?.interfaceId === id);
    if (own !== undefined && assigned.has(node)) assigned.set(node, reassignedHost(node));
    const host = own?.address ?? assigned.get(node) ?? null;
    return isPublicSubnet(subnetId) ? { node, host, hasNat: false } : [];
  });
  setUplinks(uplinks);
}

function change(update: (ec2: Ec2State) => Partial<Ec2State>): void {
  cloud.change((state) => ({ ...state, ec2: { ...state.ec2, ...update(state.ec2) } }));
  publish();
}

export function addInterface(node: string, subnetId: string, assignedAddress?: string): void {
  if (assignedAddress !== undefined) assigned.set(node, assignedAddress);
  const nic = { subnetId, primary: addressOf(node), secondary: [], attachment: null };
  change(({ interfaces }) => ({
    interfaces: { ...interfaces, [interfaceOf(node)]: { ...nic, sourceDestCheck: true } },
  }));
}

/** Keeps an address that exists. An empty `node` leaves it unassociated. */
export function addElasticIp(allocation: string, address: string, node: string): void {
  // Associations are numbered by address, and their IDs must differ.
  const changes = 1000 * Number(address.split(".")[3]);
  const association = node ? { id: `eipassoc-${changes}`, interfaceId: interfaceOf(node) } : null;
  change(({ elasticIps }) => ({
    elasticIps: { [allocation]: { address, association, changes }, ...elasticIps },
  }));
}

/** `hosts` has the address of each node. All others become unassociated. */
export function assignElasticIps(hosts: Readonly<Record<string, string>>): void {
  change(({ elasticIps }) => ({
    elasticIps: Object.fromEntries(
      Object.entries(elasticIps).map(([id, one]) => {
        const node = Object.keys(hosts).find((name) => hosts[name] === one.address);
        const association = {
          id: id.replace("alloc", "assoc"),
          interfaceId: interfaceOf(node ?? ""),
        };
        return [id, { ...one, association: node === undefined ? null : association }];
      }),
    ),
  }));
}

export function associationOf(node: string): object | undefined {
  const [allocationId, found] =
    Object.entries(cloud.state.ec2.elasticIps).find(
      ([, { association }]) => association?.interfaceId === interfaceOf(node),
    ) ?? [];
  return found && { allocationId, associationId: found.association?.id };
}

/** Those of NAT gateways and of single instances are left out. */
const addressesIn = (template: Json): string[] =>
  resourcesOf(template, "EC2::NatGateway").length > 0
    ? []
    : resourcesOf(template, "EC2::EIP").flatMap(({ id, InstanceId }) => (InstanceId ? [] : id));

export function createAddresses(template: Json): void {
  for (const { id, SubnetId } of resourcesOf(template, "EC2::NetworkInterface"))
    addInterface(nodeIn(id), SubnetId);
  const isAssociated = resourcesOf(template, "EC2::EIPAssociation").length > 0;
  for (const id of addressesIn(template))
    addElasticIp(allocationOf(id, template), publicAddressFor(id), isAssociated ? nodeIn(id) : "");
}

/** The deletion of an interface frees the operator's address on it. */
export function deleteAddresses(template: Json): void {
  const nics = resourcesOf(template, "EC2::NetworkInterface").map(({ id }) =>
    interfaceOf(nodeIn(id)),
  );
  const own = addressesIn(template).map((id) => allocationOf(id, template));
  change(({ interfaces, elasticIps }) => ({
    interfaces: Object.fromEntries(Object.entries(interfaces).filter(([id]) => !nics.includes(id))),
    elasticIps: Object.fromEntries(
      Object.entries(elasticIps)
        .filter(([id]) => !own.includes(id))
        .map(([id, one]) => [
          id,
          nics.includes(one.association?.interfaceId ?? "") ? { ...one, association: null } : one,
        ]),
    ),
  }));
}

/** Null if the policy allows the call. It throws for a call that no driver makes. */
export function refusalUnder(policy: PolicyDocument, request: RawRequest): RawResponse | null {
  options.policy = policy;
  const call = cloud.decode(request);
  const reason = cloud.refusalOf(call);
  return reason === null ? null : cloud.refuse(call, reason);
}

export const isDescribed = (action: string): boolean =>
  /^(DescribeAddresses|(A|Disa)ssociateAddress|GetWebIdentityToken)$/.test(action);

export function runDescribed(request: RawRequest): RawResponse {
  const response = cloud.run(cloud.decode(request), 0);
  // A control plane in AWS also asks for a token when the VMs are in another cloud.
  if (Object.keys(cloud.state.ec2.interfaces).length > 0) publish();
  return response;
}
