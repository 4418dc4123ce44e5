/**
 * The cloud addresses of a cluster whose VMs belong to the operator. One project holds those of all
 * its modules, because a VM can be behind only one internal load balancer on Azure, and in only one
 * load-balanced instance group on Google Cloud.
 */
import * as z from "zod/mini";
import { AddressDriverKind, AddressSettings } from "#model/contract/cluster/configuration.ts";
import { CLOUDS } from "../options.ts";

const Strings = z.array(z.string());

const CloudNode = z.object({
  id: z.string(),
  /** The VM's ID, resource ID or link. */
  machine: z.string(),
  /** The primary address of the primary interface. */
  address: z.string(),
  /** Null for an Azure VM without a zone. */
  zone: z.nullable(z.string()),
  subnet: z.string(),
  network: z.string(),
  interface: z.string(),
  /** AWS: the source/destination check, as it was before any routed address. */
  checksDestination: z.optional(z.boolean()),
  /** Azure: the name of the primary IP configuration. */
  ipConfiguration: z.optional(z.string()),
  /** Azure: the VM relies on default outbound access, which the internal load balancer ends. */
  needsOutbound: z.optional(z.boolean()),
});
export type CloudNode = z.infer<typeof CloudNode>;

/** What the cloud's API reports about the nodes' VMs. */
const Placement = z.object({
  cloud: z.enum(CLOUDS),
  account: z.string(),
  region: z.string(),
  nodes: z.array(CloudNode).check(z.minLength(1)),
  /** The IPv4 ranges of the nodes' network. */
  ranges: Strings,
  /** AWS: the route tables of the VPC's subnets. */
  routeTables: z.optional(Strings),
  /** Azure: the groups that filter the nodes' traffic, with the priority of each added rule. */
  securityGroups: z.optional(
    z.array(z.object({ id: z.string(), priorities: z.record(z.string(), z.int()) })),
  ),
});
export type Placement = z.infer<typeof Placement>;

const PublicIp = z.object({
  /** Set if the project creates the address. */
  name: z.optional(z.string()),
  /** The allocation, resource ID or reservation. A new address may lack it and `host` until it exists. */
  id: z.optional(z.string()),
  host: z.optional(z.string()),
  /** Google Cloud: the project reserves the address. */
  isEphemeral: z.optional(z.boolean()),
});
export type PublicIp = z.infer<typeof PublicIp>;

export const isSameIp = (one: PublicIp, other: PublicIp): boolean =>
  (["name", "id", "host"] as const).some(
    (key) => one[key] !== undefined && one[key].toLowerCase() === other[key]?.toLowerCase(),
  );

const PublicAddress = z.object({
  /** It follows the module. */
  address: PublicIp,
  nodes: z.record(
    z.string(),
    z.object({
      machine: z.string(),
      /** The node's address while another node serves. */
      own: z.optional(PublicIp),
      /** The address that the undo gives back. */
      before: z.optional(PublicIp),
    }),
  ),
  /** Azure and Google Cloud: those of the control plane's role. */
  permissions: z.optional(Strings),
  /** Azure: the operator's resources on which that role is assigned. */
  scopes: z.optional(Strings),
});
export type PublicAddress = z.infer<typeof PublicAddress>;

const AddressedModule = z.object({
  name: z.string(),
  ports: z.array(z.int()),
  routedAddress: z.optional(z.string()),
  /** Since 0.7.0. At most one module has it. */
  publicAddress: z.optional(PublicAddress),
});
export type AddressedModule = z.infer<typeof AddressedModule>;

/** One firewall rule. Its ports belong to one module. */
const Access = z.object({ name: z.string(), ports: z.array(z.int()), sources: Strings });
export type Access = z.infer<typeof Access>;

/** `addresses.json`, which the project's CDK app or Terraform configuration reads. */
export const Addresses = z.extend(Placement, {
  cluster: z.string(),
  /** Of the stack or the resource group, and the prefix of the other resources. */
  name: z.string(),
  /** The clients of every port, for the code of a project that 0.6.0 or earlier has written. */
  clients: Strings,
  /** Since 0.7.0. */
  access: z.optional(z.array(Access)),
  awsIssuer: z.optional(z.string()),
  modules: z.array(AddressedModule),
});
export type Addresses = z.infer<typeof Addresses>;

/** The project's output `addresses`, by module. */
export const Outputs = z.record(
  z.string(),
  z.object({ host: z.string(), driver: AddressDriverKind, settings: z.nullish(AddressSettings) }),
);
export type Outputs = z.infer<typeof Outputs>;

/** The public addresses that the project has created, by name. */
export const CreatedIps = z.record(z.string(), z.object({ id: z.string(), host: z.string() }));
export type CreatedIps = z.infer<typeof CreatedIps>;

/** The resources of one project. */
export interface AddressStack {
  /** Throws if the tool or the account is the wrong one. It changes nothing in the cloud. */
  prepare(): Promise<void>;
  /** `earlier` are the states that may have left resources. */
  apply(earlier: readonly Addresses[]): Promise<{ outputs: Outputs; created: CreatedIps }>;
  /** Terraform: applies or destroys the resources of one address ahead of the others. */
  advance?(action: "apply" | "destroy", target: string): Promise<void>;
  destroy(earlier: readonly Addresses[]): Promise<void>;
}

export const routedAddressesOf = ({ modules }: Addresses): string[] =>
  modules.flatMap(({ routedAddress }) => routedAddress ?? []);

export const publicAddressOf = ({ modules }: Addresses): PublicAddress | undefined =>
  modules.find(({ publicAddress }) => publicAddress)?.publicAddress;

export const ipsOf = ({ address, nodes }: PublicAddress): PublicIp[] => [
  address,
  ...Object.values(nodes).flatMap(({ own }) => own ?? []),
];

export function withCreatedIps(addresses: Addresses, created: CreatedIps): Addresses {
  const copy = structuredClone(addresses);
  const publicAddress = publicAddressOf(copy);
  for (const ip of publicAddress ? ipsOf(publicAddress) : [])
    Object.assign(ip, created[ip.name ?? ""]);
  return copy;
}

export const accessName = (index: number): string =>
  index === 0 ? "clients" : `clients-${index + 1}`;

export const accessOf = ({ access, modules, clients }: Addresses): Access[] =>
  access ??
  modules.map(({ ports }, index) => ({ name: accessName(index), ports, sources: clients }));

/** The rules of one module. */
export const accessTo = (addresses: Addresses | null, module: string): Access[] => {
  const own = addresses?.modules.find(({ name }) => name === module)?.ports ?? [];
  const all = addresses === null ? [] : accessOf(addresses);
  return all.filter(({ ports }) => ports.some((port) => own.includes(port)));
};
