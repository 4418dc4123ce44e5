/** Two VMs in each cloud that Mirrorfarm has not created, as the APIs describe them. It has no side effects. */
import type { CloudVm } from "#model/contract/agent/cloud-vm.ts";
import { ACCOUNT, addressOf, type Json, PROJECT, REGION, SUBSCRIPTION, type Vm } from "./layout.ts";

export const EXISTING_NODES = ["node1", "node2"];
export const COMPANY_GROUP = "sg-0a1b2c3d";
export const AZURE_GROUP = `/subscriptions/${SUBSCRIPTION}/resourceGroups/company/providers`;
export const AZURE_SECURITY_GROUP = `${AZURE_GROUP}/Microsoft.Network/networkSecurityGroups/databases`;
const AZURE_SUBNET = `/subscriptions/${SUBSCRIPTION}/resourceGroups/network/providers/Microsoft.Network/virtualNetworks/main/subnets/databases`;
const GOOGLE_PROJECT = `https://www.googleapis.com/compute/v1/projects/${PROJECT}`;

/** The public address of each VM that has one. A `fixed` one is auto-assigned, zonal or ephemeral. */
export type ExistingAddresses = Readonly<Record<string, "static" | "fixed" | undefined>>;

export const existingHost = (node: string): string => `198.51.100.3${node.slice(-1)}`;
export const existingAllocation = (node: string): string => `eipalloc-0a1b2c3${node.slice(-1)}`;
const isExposed = (addresses: ExistingAddresses): boolean => Object.keys(addresses).length > 0;

const numberOf = (node: string): number => Number(node.slice(-1));
const googleZone = (node: string): string => `europe-west1-${"abc"[numberOf(node)]}`;

/** What the node's agent reads from its metadata service. */
export const existingMachine = (
  cloud: Vm["cloud"],
  node: string,
): CloudVm & { location: string } => ({
  cloud,
  ...{
    aws: { id: `i-0a1b2c3d4e5f6000${numberOf(node)}`, location: REGION },
    azure: {
      id: `company-${node}`,
      location: `${AZURE_GROUP}/Microsoft.Compute/virtualMachines/company-${node}`,
    },
    gcp: {
      id: `452003179927758175${numberOf(node)}`,
      location: `projects/123/zones/${googleZone(node)}`,
    },
  }[cloud],
});

/** The VMs' own rules admit the network to these ports, and one subnet to the administration port. */
const OPEN = { fromPort: 8080, toPort: 8083 };
const DATABASE_PORT = 5432;
const ADMINISTRATION = { port: 9000, source: "10.60.9.0/24" };

export const awsSecurityGroups = (): Json[] => [
  {
    groupId: COMPANY_GROUP,
    groupName: "databases",
    ownerId: ACCOUNT,
    ipPermissions: [
      { ...OPEN, ipRanges: [{ cidrIp: "0.0.0.0/0" }] },
      { fromPort: DATABASE_PORT, toPort: DATABASE_PORT, ipRanges: [{ cidrIp: "10.60.0.0/16" }] },
      {
        fromPort: ADMINISTRATION.port,
        toPort: ADMINISTRATION.port,
        ipRanges: [{ cidrIp: ADMINISTRATION.source }],
        groups: [{ groupId: "sg-0b2c3d4e", userId: ACCOUNT }],
      },
    ].map((rule) => ({ ipProtocol: "tcp", ...rule })),
  },
];

const ownRules = (everyone: string) =>
  [
    {
      name: "clients",
      source: everyone,
      ports: [`${OPEN.fromPort}-${OPEN.toPort}`, `${DATABASE_PORT}`],
    },
    { name: "administrators", source: ADMINISTRATION.source, ports: [`${ADMINISTRATION.port}`] },
  ].map((rule, index) => ({ ...rule, priority: 200 + index }));

/** The response of `instances.getEffectiveFirewalls`. */
export const googleFirewalls = (): Json => ({
  firewalls: ownRules("0.0.0.0/0").map(({ source, ports, ...rule }) => ({
    ...rule,
    direction: "INGRESS",
    sourceRanges: [source],
    allowed: [{ IPProtocol: "tcp", ports }],
  })),
});

const awsAssociation = (node: string, addresses: ExistingAddresses): Json =>
  addresses[node] && {
    association: {
      publicIp: existingHost(node),
      ...(addresses[node] === "static" && { allocationId: existingAllocation(node) }),
    },
  };

/** With any public address, the subnets are public. */
export const awsInterfaces = (addresses: ExistingAddresses = {}): Json[] =>
  EXISTING_NODES.map((node) => ({
    networkInterfaceId: `eni-0000000${numberOf(node)}`,
    ownerId: ACCOUNT,
    vpcId: "vpc-0a1b2c3d",
    subnetId: `subnet-0a1b2c${isExposed(addresses) ? 4 : 3}${numberOf(node)}`,
    ...awsAssociation(node, addresses),
    availabilityZone: `${REGION}${"abc"[numberOf(node) - 1]}`,
    privateIpAddress: addressOf(node),
    sourceDestCheck: true,
    groupSet: [{ groupId: COMPANY_GROUP, groupName: "databases" }],
    attachment: { instanceId: existingMachine("aws", node).id, deviceIndex: 0 },
  }));

const azureResource = (id: string, properties: object, rest = {}): Json => ({
  id,
  name: id.split("/").at(-1),
  location: "westeurope",
  ...rest,
  properties: { ...properties, provisioningState: "Succeeded" },
});

const azurePublicIp = (node: string, kind: "static" | "fixed"): Json =>
  azureResource(
    `${AZURE_GROUP}/Microsoft.Network/publicIPAddresses/company-${node}-ip`,
    { ipAddress: existingHost(node) },
    {
      sku: { name: "Standard" },
      zones: kind === "fixed" ? [`${numberOf(node)}`] : ["1", "2", "3"],
    },
  );

/** The VMs have only default outbound access, and their security group denies all other inbound traffic. */
export const azureVms = (addresses: ExistingAddresses = {}): Json[] => [
  azureResource(AZURE_SECURITY_GROUP, {
    securityRules: [
      ...ownRules(isExposed(addresses) ? "*" : "VirtualNetwork").map(
        ({ name, source, ports, priority }) =>
          azureResource(`${AZURE_SECURITY_GROUP}/securityRules/${name}`, {
            priority,
            direction: "Inbound",
            access: "Allow",
            protocol: "Tcp",
            sourceAddressPrefix: source,
            sourcePortRange: "*",
            destinationAddressPrefix: "*",
            destinationPortRanges: ports,
          }),
      ),
      azureResource(`${AZURE_SECURITY_GROUP}/securityRules/deny`, {
        priority: 4000,
        direction: "Inbound",
        access: "Deny",
        protocol: "*",
        sourceAddressPrefix: "*",
        destinationAddressPrefix: "*",
        destinationPortRange: "*",
      }),
    ],
  }),
  ...EXISTING_NODES.flatMap((node) => {
    const id = `${AZURE_GROUP}/Microsoft.Network/networkInterfaces/company-${node}`;
    const ip = addresses[node] && azurePublicIp(node, addresses[node]);
    const configuration = azureResource(`${id}/ipConfigurations/ipconfig1`, {
      primary: true,
      privateIPAddress: addressOf(node),
      subnet: { id: AZURE_SUBNET },
      ...(ip && { publicIPAddress: { id: ip.id } }),
    });
    return [
      ...(ip ? [ip] : []),
      azureResource(id, {
        networkSecurityGroup: { id: AZURE_SECURITY_GROUP },
        ipConfigurations: [configuration],
      }),
      azureResource(
        existingMachine("azure", node).location,
        { networkProfile: { networkInterfaces: [{ id }] } },
        { zones: [`${numberOf(node)}`] },
      ),
    ];
  }),
];

export const googleAddresses = (addresses: ExistingAddresses): Json[] =>
  EXISTING_NODES.filter((node) => addresses[node] === "static").map((node) => ({
    name: `company-${node}-ip`,
    address: existingHost(node),
    selfLink: `${GOOGLE_PROJECT}/regions/europe-west1/addresses/company-${node}-ip`,
  }));

export const googleVms = (addresses: ExistingAddresses = {}): Json[] =>
  EXISTING_NODES.map((node) => ({
    id: existingMachine("gcp", node).id,
    name: `company-${node}`,
    status: "RUNNING",
    zone: `${GOOGLE_PROJECT}/zones/${googleZone(node)}`,
    selfLink: `${GOOGLE_PROJECT}/zones/${googleZone(node)}/instances/company-${node}`,
    networkInterfaces: [
      {
        name: "nic0",
        fingerprint: "AA==",
        networkIP: addressOf(node),
        network: `${GOOGLE_PROJECT}/global/networks/default`,
        subnetwork: `${GOOGLE_PROJECT}/regions/europe-west1/subnetworks/default`,
        ...(addresses[node] && {
          accessConfigs: [{ name: "external-nat", natIP: existingHost(node) }],
        }),
      },
    ],
  }));

/** The auto-assigned address of an EC2 instance that has had an Elastic IP. */
export const reassignedHost = (node: string): string => `198.51.100.4${node.slice(-1)}`;
