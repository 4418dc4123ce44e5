/** What the operator reads about a node's public address before confirming. Pure. */
import { type Addresses, ipsOf, type PublicAddress } from "../addresses.ts";
import type { PublicDecision } from "./plan-public.ts";

type Described = { readonly rows: string[][]; readonly notes: string[] };

function ownRows({ nodes }: PublicAddress): string[][] {
  return Object.entries(nodes).map(([id, { own }]) => {
    const text = own === undefined ? "no public address" : (own.host ?? "a new public address");
    return ["", `${id} has ${text} while another node serves`];
  });
}

function adoptionNotes(
  { cloud, nodes }: Addresses,
  applied: Addresses | null,
  { holder, former, publicAddress }: Extract<PublicDecision, { kind: "adopted" }>,
): string[] {
  const { address, nodes: entries } = publicAddress;
  const ephemeral = new Set(ipsOf(publicAddress).flatMap((ip) => (ip.isEphemeral ? ip.host : [])));
  const unreserved = cloud === "aws" ? nodes.filter(({ id }) => !entries[id]?.before) : [];
  const pooled = applied?.nodes.filter(({ needsOutbound }) => needsOutbound) ?? [];
  return [
    "The control plane moves the public address in a failover. Its other ports, such as SSH, move too.",
    ...[...ephemeral].map((host) => `${host} is ephemeral, and will be reserved.`),
    ...unreserved.map(
      ({ id }) =>
        `If ${id} has an auto-assigned address, an Elastic IP replaces it, and no undo brings it back.`,
    ),
    ...pooled.map(
      ({ id }) => `${id} leaves the public load balancer, and briefly has no outbound access.`,
    ),
    ...(address.host === former
      ? []
      : [
          `warning: ${former} stops answering once ${holder} has the new address, so its clients and DNS records must change`,
        ]),
  ];
}

export function describePublic(
  addresses: Addresses,
  applied: Addresses | null,
  module: string,
  decision: PublicDecision,
): Described {
  if (decision.kind === "none") return { rows: [], notes: [] };
  const ports = `TCP ${decision.ports.join(", ")}`;
  if (decision.kind === "unused" || decision.kind === "stays") {
    const { former, holder } = decision;
    const note =
      decision.kind === "unused"
        ? `The firewall rules of ${holder} admit no public client to the ports of ${module}, so ${former} does not follow it.`
        : `warning: ${former} admits public clients to ${ports}, but cannot follow ${module}, because ${decision.cause}. ${module} is Unprotected while they use it. To change that, ${decision.remedy}. Then repeat this command, or later run mirrorfarm address update ${module}`;
    return { rows: [["public", `${former} stays with ${holder}`]], notes: [note] };
  }
  const { publicAddress } = decision;
  const host = publicAddress.address.host ?? "a new address";
  const open = decision.ports.length === 0 ? "" : `, with ${ports} open by the VMs' own rules`;
  return {
    rows: [["public", `${host} follows ${module}${open}`], ...ownRows(publicAddress)],
    notes: decision.kind === "adopted" ? adoptionNotes(addresses, applied, decision) : [],
  };
}

/** `holder` has the address now, and so has served last. */
export function undoTexts({ address, nodes }: PublicAddress, holder: string | undefined): string[] {
  const owner = Object.keys(nodes).find((id) => nodes[id]?.before?.host === address.host);
  const isMoved = address.name === undefined && holder !== undefined && holder !== owner;
  return [
    address.name === undefined
      ? `The public address ${address.host} returns to ${owner ?? "no VM"}.`
      : `The public address ${address.host} is released, and cannot be recovered.`,
    ...(isMoved
      ? [
          `warning: ${holder} has served last and has the data, so the clients of ${address.host} lose the application. Afterwards, move that address to ${holder} yourself, or point them to that VM.`,
        ]
      : []),
    ...Object.keys(nodes)
      .filter((id) => nodes[id]?.before === undefined && nodes[id]?.own !== undefined)
      .map(
        (id) =>
          `${id} has no public address afterwards, unless the cloud assigns it one by itself.`,
      ),
  ];
}
