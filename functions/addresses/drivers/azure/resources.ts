import * as z from "zod/mini";
import type { Call } from "../../reconciler/address-driver.ts";
import { agrees, type Finding, needsOperator } from "../planned-driver.ts";
import type { AzureConnection, ObservedResource } from "./azure-connection.ts";

/** These schemas are loose, so that unknown properties are written back unchanged. */
export const Reference = z.looseObject({ id: z.string() });

const IpConfiguration = z.looseObject({
  name: z.string(),
  properties: z.looseObject({
    privateIPAddress: z.optional(z.string()),
    primary: z.optional(z.boolean()),
    subnet: z.optional(Reference),
    publicIPAddress: z.optional(Reference),
  }),
});
export type IpConfiguration = z.infer<typeof IpConfiguration>;

export const Nic = z.looseObject({
  id: z.string(),
  etag: z.optional(z.string()),
  properties: z.looseObject({
    provisioningState: z.optional(z.string()),
    enableIPForwarding: z.optional(z.boolean()),
    ipConfigurations: z.array(IpConfiguration),
  }),
});
export type Nic = z.infer<typeof Nic>;
/** By node. Nodes whose interface does not exist are omitted. */
export type Nics = ReadonlyMap<string, ObservedResource<Nic>>;

export async function readNics(
  azure: AzureConnection,
  call: Call,
  interfaces: ReadonlyMap<string, string>,
): Promise<Nics> {
  const observed = [...interfaces].map(async ([node, id]) => {
    const nic = await azure.read(call, "networkInterfaces_get", id, Nic);
    return nic === null ? [] : [[node, nic] as const];
  });
  return new Map((await Promise.all(observed)).flat());
}

/** A node's interface, or a finding that explains how to configure it. */
export function nicOf(
  nics: Nics,
  interfaces: ReadonlyMap<string, string>,
  node: string,
  subject: string,
): ObservedResource<Nic> | Finding<never> {
  const id = interfaces.get(node);
  if (id === undefined) {
    const text = `the address settings have no network interface for ${node}: add nodes.${node}`;
    return needsOperator(subject, text);
  }
  const text = `the interface ${nameOf(id)} of ${node} does not exist: correct nodes.${node}`;
  return nics.get(node) ?? needsOperator(subject, text);
}

/** Resource ids are case-insensitive, and Azure varies the case. */
export const isSameId = (id: string | undefined, other: string): boolean =>
  id?.toLowerCase() === other.toLowerCase();
export const nameOf = (id: string): string => id.slice(id.lastIndexOf("/") + 1);
/** Strips the last type and name, such as `/subnets/NAME`. */
export const parentIdOf = (id: string): string => id.split("/").slice(0, -2).join("/");

/** The IP configuration with the VM's permanent address. */
export const primaryConfiguration = ({ properties }: Nic): IpConfiguration | undefined =>
  properties.ipConfigurations.find((configuration) => configuration.properties.primary === true) ??
  properties.ipConfigurations[0];

export const withConfigurations = (
  nic: Nic,
  change: (previous: readonly IpConfiguration[]) => readonly IpConfiguration[],
): Nic => ({
  ...nic,
  properties: { ...nic.properties, ipConfigurations: [...change(nic.properties.ipConfigurations)] },
});

/** Withholds the action while a resource is busy, and reports a failure before it is retried. */
export function unlessBusy<Action>(
  resources: readonly (ObservedResource<unknown> | undefined)[],
  finding: Finding<Action>,
): Finding<Action> {
  const problem = resources.find(
    (resource) => resource !== undefined && resource.problem !== null,
  )?.problem;
  if (problem == null || "problem" in finding) return finding;
  return { id: finding.id, state: "differs", text: `${finding.text}; ${problem.text}`, problem };
}

/**
 * A resource shows the requested state even if provisioning failed. Writing it again repairs it
 * ("Troubleshoot Azure Microsoft.Network failed provisioning state").
 */
export function agreesUnlessFailed<Action>(
  id: string,
  text: string,
  state: string | undefined,
  rewrite: Action,
  obstacles: readonly string[] = [],
): Finding<Action> {
  if (state !== "Failed") return agrees(id, text, obstacles);
  return { id, state: "differs", text: `${text}, but the last update failed`, action: rewrite };
}

/** Rewrites failed interfaces, which may still hold an address that they no longer list. */
export const repairsOf = (nics: Nics, except: string): readonly Finding<{ nic: Nic }>[] =>
  [...nics].flatMap(([node, observed]) => {
    if (node === except || observed.body.properties.provisioningState !== "Failed") return [];
    const text = `the last update of ${node}'s network interface failed`;
    const id = nameOf(observed.body.id);
    return [unlessBusy([observed], { id, state: "differs", text, action: { nic: observed.body } })];
  });
