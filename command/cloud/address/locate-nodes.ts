/** Finds the nodes' VMs from their reports, and checks what the cloud returns for them. Pure. */
import { isIPv4 } from "node:net";
import type { NodeView } from "#model/contract/status/snapshot.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import { plain } from "../../shared/terminal.ts";
import { CLOUDS } from "../options.ts";
import type { Placement } from "./addresses.ts";

export const CLOUD_NAMES = { aws: "AWS", azure: "Azure", gcp: "Google Cloud" } as const;

/** Matches `LOCATION ID`. A node supplies both, and they become part of the operator's requests. */
const FORMATS = {
  aws: /^[a-z-]+-\d+ i-[0-9a-f]+$/,
  azure:
    /^\/subscriptions\/[0-9a-f-]{36}\/resourceGroups\/[\p{L}\w.()-]*[\p{L}\w()-]\/providers\/Microsoft\.Compute\/virtualMachines\/\w[\w.-]* \S+$/iu,
  gcp: /^projects\/\d+\/zones\/[a-z0-9-]+ \d+$/,
} as const;

export type LocatedNode = {
  readonly id: string;
  readonly machineId: string;
  readonly location: string;
};

export const refused = (problem: string, remedy: string): CliError =>
  new CliError(EXIT.refused, plain(problem), plain(remedy));

function locate({ id, machine }: NodeView): LocatedNode & Pick<Placement, "cloud"> {
  const cloud = CLOUDS.find((name) => name === machine?.cloud);
  if (machine?.location === undefined || cloud === undefined) {
    throw refused(
      `${id} has not reported a VM of AWS, Azure or Google Cloud`,
      "outside a cloud, use --vip; otherwise check that its agent runs and reaches the metadata service",
    );
  }
  const { id: machineId, location } = machine;
  if (FORMATS[cloud].test(`${location} ${machineId}`)) return { id, cloud, machineId, location };
  throw refused(
    `${id} is not a standalone VM of ${CLOUD_NAMES[cloud]}: it reports ${machineId} in ${location}`,
    "create the load balancer yourself, and omit --cloud-address",
  );
}

/** Throws unless all nodes have the same value. */
export function shared<Node extends { readonly id: string }>(
  what: string,
  nodes: readonly Node[],
  placeOf: (node: Node) => string,
): string {
  const values = nodes.map(placeOf);
  // Azure's IDs are not case-sensitive.
  if (new Set(values.map((value) => value.toLowerCase())).size === 1) return values[0] ?? "";
  throw refused(
    `the nodes are not in one ${what}: ${nodes.map(({ id }, index) => `${id} is in ${values[index]}`).join(", ")}`,
    "configure an address driver yourself (see docs/reference/address-drivers.md)",
  );
}

/** Every node counts, because the settings of an address driver must list them all. */
export function locateNodes(views: readonly NodeView[]) {
  const nodes = views.map(locate);
  const name = shared("cloud", nodes, ({ cloud }) => cloud);
  return { cloud: CLOUDS.find((cloud) => cloud === name) ?? "aws", nodes };
}

/** A node could report another VM of the account, whose firewall the project would then open. */
export function requireOwnVms(views: readonly NodeView[], { nodes }: Placement): void {
  shared("network", nodes, ({ network }) => network);
  for (const { id, machine, address } of nodes) {
    const known = Object.values(views.find((view) => view.id === id)?.addresses ?? {});
    if (known.includes(address) || !known.some((one) => isIPv4(one))) continue;
    throw refused(
      `${id} has joined with ${known.join(", ")}, but the primary address of ${machine} is ${address}`,
      `check that your credentials are for the nodes' account, and that ${id} has joined with its private address`,
    );
  }
}

export const vmNotFound = ({ id, machineId, location }: LocatedNode, remedy: string): CliError =>
  new CliError(
    EXIT.notFound,
    `cannot find the VM of ${id}, ${plain(machineId)} in ${location}`,
    remedy,
  );
