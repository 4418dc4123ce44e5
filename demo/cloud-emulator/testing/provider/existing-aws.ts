/** The EC2 calls on the interfaces of existing instances. */
import { addressRoutes } from "./catalog.ts";
import { allResources, stacks } from "./cloudformation.ts";
import { addElasticIp, addInterface, associationOf } from "./elastic-ips.ts";
import {
  awsInterfaces,
  awsSecurityGroups,
  COMPANY_GROUP,
  EXISTING_NODES,
  type ExistingAddresses,
  existingAllocation,
  existingHost,
} from "./existing-vms.ts";
import { publicAddressOf } from "./internet.ts";
import type { Actions, Json } from "./layout.ts";
import { resourcesOf } from "./template.ts";

/** Empty unless the account has existing instances. */
export const interfaces: Json[] = [];
const companyRules: string[] = [];

export function createInterfaces(addresses: ExistingAddresses): void {
  // A failover moves the Elastic IPs, so DescribeNetworkInterfaces adds the current association.
  interfaces.push(...awsInterfaces(addresses).map(({ association: _, ...nic }) => nic));
  for (const [index, node] of EXISTING_NODES.entries()) {
    const [kind, host] = [addresses[node], existingHost(node)];
    addInterface(node, interfaces[index].subnetId, kind === "fixed" ? host : undefined);
    if (kind === "static") addElasticIp(existingAllocation(node), host, node);
  }
}

function withAssociation(nic: Json): Json {
  const node = EXISTING_NODES[interfaces.indexOf(nic)] ?? "";
  const publicIp = publicAddressOf(node);
  return publicIp === null ? nic : { ...nic, association: { publicIp, ...associationOf(node) } };
}

const valuesOf = (input: Json, prefix: string): string[] =>
  Object.keys(input).flatMap((name) => (name.startsWith(prefix) ? input[name] : []));

/** The named security groups of all stacks, with their inbound rules. */
function stackGroups() {
  return [...stacks].flatMap(([stack, body]) => {
    if (!body.includes('"GroupName"')) return [];
    const template = JSON.parse(body);
    return resourcesOf(template, "EC2::SecurityGroup").map((group) => {
      const groupId = `${group.id}.GroupId`;
      const separate = resourcesOf(template, "EC2::SecurityGroupIngress").filter(
        ({ GroupId }) => GroupId === groupId,
      );
      const rules = [...(group.SecurityGroupIngress ?? []), ...separate].map(
        ({ IpProtocol, FromPort, CidrIp, SourceSecurityGroupId: source }) =>
          `${IpProtocol} ${FromPort} from ${CidrIp ?? (source === groupId ? "nodes" : "balancer")}`,
      );
      return { stack, groupId, groupName: group.GroupName, rules };
    });
  });
}

const attachedGroups = () =>
  stackGroups().filter(({ groupId }) => JSON.stringify(interfaces).includes(`"${groupId}"`));

export const awsIngress = (): string[] => [
  ...companyRules,
  ...attachedGroups().flatMap(({ rules }) => rules),
];

/** EC2 refuses to delete a security group or an Elastic IP that an interface still has. */
export const isStackInUse = (name: string): boolean =>
  attachedGroups().some(({ stack }) => stack === name) ||
  (interfaces.length > 0 &&
    allResources("EC2::EIP").some(({ physicalId }) =>
      EXISTING_NODES.map(publicAddressOf).includes(physicalId),
    ));

export const EXISTING_EC2: Actions = {
  DescribeNetworkInterfaces(input) {
    const wanted = valuesOf(input, "Filter.1.Value");
    return {
      networkInterfaceSet: interfaces
        .filter(({ networkInterfaceId, attachment }) =>
          wanted.some((id) => id === networkInterfaceId || id === attachment.instanceId),
        )
        .map(withAssociation),
    };
  },
  DescribeSecurityGroups: () => ({ securityGroupInfo: awsSecurityGroups() }),
  /** A list of groups replaces the interface's whole list. */
  ModifyNetworkInterfaceAttribute(input) {
    const nic = interfaces.find((one) => one.networkInterfaceId === input.NetworkInterfaceId);
    const groups = [...nic.groupSet, ...stackGroups()];
    const ids = valuesOf(input, "SecurityGroupId.");
    if (ids.length === 0) nic.sourceDestCheck = input["SourceDestCheck.Value"] === "true";
    else {
      nic.groupSet = ids.map((groupId) => ({
        groupId,
        groupName: groups.find((group) => group.groupId === groupId).groupName,
      }));
    }
    return { return: true };
  },
  AuthorizeSecurityGroupIngress(input) {
    for (let n = 1; `IpPermissions.${n}.IpProtocol` in input; n += 1) {
      const field = (name: string): string => input[`IpPermissions.${n}.${name}`];
      if (input.GroupId !== COMPANY_GROUP || field("Groups.1.GroupId") !== COMPANY_GROUP)
        throw new Error("InvalidGroup.NotFound");
      const ports = `${field("FromPort")}-${field("ToPort")}`;
      companyRules.push(`${field("IpProtocol")} ${ports} from nodes`);
    }
    return { return: true };
  },
  DeleteRoute: ({ RouteTableId }) => ({ return: addressRoutes.delete(RouteTableId) }),
};
