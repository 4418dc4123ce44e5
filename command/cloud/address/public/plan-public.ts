/** Decides whether a node's public address follows a module, and which address each node has without it. Pure. */
import { createHash } from "node:crypto";
import { understandsPublicSettings } from "#model/contract/agent/capabilities.ts";
import type { Provisioning } from "#model/contract/cluster/provisioning.ts";
import type { NodeView } from "#model/contract/status/snapshot.ts";
import { withoutRanges } from "../address-ranges.ts";
import {
  type Addresses,
  type CloudNode,
  ipsOf,
  isSameIp,
  type Placement,
  type PublicAddress,
  type PublicIp,
} from "../addresses.ts";
import { refused } from "../locate-nodes.ts";
import { type Firewall, publicClients } from "../own-firewall.ts";

const SSH = 22;

/** `remedy` is what the operator does before repeating the command. */
export type Hindrance = { readonly cause: string; readonly remedy: string };

/** What the cloud's API reports about one node's way to the internet. */
export type Exposure = {
  /** `id` is absent unless the address is reserved. `whyFixed` is set if no other node can have it. */
  readonly current?:
    | { readonly host: string; readonly id?: string | undefined; readonly whyFixed?: string | null }
    | undefined;
  /** Without a public address, the node may not reach the control plane. */
  readonly needsOwn: boolean;
  /** Why the node cannot take a public address. */
  readonly hindrance?: Hindrance | undefined;
};

export type PublicFacts = {
  /** The project's. */
  readonly name: string;
  readonly module: string;
  readonly placement: Placement;
  readonly earlier: readonly Addresses[];
  readonly controlPlane: Pick<Provisioning, "account">;
  readonly awsIssuer: string | undefined;
  readonly views: readonly Pick<NodeView, "id" | "agentVersion">[];
  readonly exposures: ReadonlyMap<string, Exposure>;
  readonly firewalls: ReadonlyMap<string, Firewall>;
  /** The node whose address the clients use. */
  readonly holder: string | undefined;
  readonly ports: readonly number[];
  /** Those of the ports at which the node has seen clients from the internet. */
  readonly usedPorts: readonly number[];
  readonly acceptsNewAddress: boolean;
  /** An installed machine that only its routed address leads into. */
  readonly isUntranslated: boolean;
};

/** `ports` are those with public clients. `former` is the address that they use so far. */
type Subject = { readonly holder: string; readonly former: string; readonly ports: number[] };
export type PublicDecision =
  | { readonly kind: "none" }
  | ({ readonly kind: "unused" } & Subject)
  | ({ readonly kind: "stays" } & Subject & Hindrance)
  | ({ readonly kind: "adopted"; readonly publicAddress: PublicAddress } & Subject)
  | { readonly kind: "kept"; readonly publicAddress: PublicAddress; readonly ports: number[] };

/** The name of a module or a node may be too long for a resource, or have other characters. */
function resourceName({ name }: PublicFacts, label: string, unique: string): string {
  const hash = createHash("sha256").update(unique).digest("hex").slice(0, 8);
  return `${name}-${label
    .toLowerCase()
    .replace(/[^a-z0-9]/gu, "")
    .slice(0, 12)}-${hash}`;
}

function newIp(facts: PublicFacts, label: string, unique = label): PublicIp {
  const name = resourceName(facts, label, unique);
  const ids = {
    aws: undefined,
    azure: `/subscriptions/${facts.placement.account}/resourceGroups/${facts.name}/providers/Microsoft.Network/publicIPAddresses/${name}`,
    gcp: name,
  };
  return { name, id: ids[facts.placement.cloud] };
}

/** Undefined if the node has no address that it can get back. */
function presentIp(facts: PublicFacts, node: CloudNode): PublicIp | undefined {
  const { id, host } = facts.exposures.get(node.id)?.current ?? {};
  if (id !== undefined) return { id, host };
  if (host === undefined || facts.placement.cloud !== "gcp") return undefined;
  return { id: resourceName(facts, "reserved", host), host, isEphemeral: true };
}

type Entry = PublicAddress["nodes"][string];

/**
 * The operator may have given a new VM an address of `saved`. One that the project has created keeps
 * its name, without which the stack would delete it. One of the `remaining` VMs stays theirs.
 */
function entryOf(
  facts: PublicFacts,
  node: CloudNode,
  saved: PublicAddress,
  remaining: readonly Entry[],
): Entry {
  const found = presentIp(facts, node);
  const isFound = (ip?: PublicIp): boolean => Boolean(ip && found && isSameIp(ip, found));
  const isClaimed = remaining.some(({ before, own }) => isFound(before) || isFound(own));
  const created = ipsOf(saved).find((ip) => ip.name !== undefined && isFound(ip));
  const present = isClaimed ? undefined : (created ?? found);
  const isKept = present !== undefined && !isFound(saved.address);
  const needsOwn = facts.exposures.get(node.id)?.needsOwn === true;
  const own = isKept ? present : needsOwn ? newIp(facts, node.id, node.machine) : undefined;
  return { machine: node.machine, before: created ? undefined : present, own };
}

/** The VMs of `saved` may have exchanged their addresses since, so only new ones are read. */
function withNodes(facts: PublicFacts, saved: PublicAddress): PublicAddress {
  const { nodes } = facts.placement;
  const knownOf = ({ id, machine }: CloudNode): Entry | undefined =>
    saved.nodes[id]?.machine === machine ? saved.nodes[id] : undefined;
  const remaining = nodes.flatMap((node) => knownOf(node) ?? []);
  const entries = nodes.map((node) => [
    node.id,
    knownOf(node) ?? entryOf(facts, node, saved, remaining),
  ]);
  return { address: saved.address, nodes: Object.fromEntries(entries) };
}

const clientsAt = ({ firewalls, placement }: PublicFacts, node: string, port: number): string[] =>
  publicClients(firewalls.get(node) ?? [], port, placement);

const nodeHindrance = ({ exposures }: PublicFacts): Hindrance | undefined =>
  [...exposures.values()].find(({ hindrance }) => hindrance !== undefined)?.hindrance;

/** Also for another module's address, because all modules of a project get its new nodes. */
export function forPresentNodes(facts: PublicFacts, saved: PublicAddress): PublicAddress {
  const hindrance = nodeHindrance(facts);
  if (hindrance === undefined) return withNodes(facts, saved);
  throw refused(`${saved.address.host} cannot move, because ${hindrance.cause}`, hindrance.remedy);
}

function firewallHindrance(facts: PublicFacts, { holder, ports }: Subject): Hindrance | undefined {
  for (const { id } of facts.placement.nodes) {
    const closed = ports.filter(
      (port) => withoutRanges(clientsAt(facts, holder, port), clientsAt(facts, id, port)).length,
    );
    if (closed.length > 0)
      return {
        cause: `the firewall rules of ${id} do not admit all of its clients to TCP ${closed.join(", ")}`,
        remedy: `give ${id} the rules of ${holder}`,
      };
  }
  return undefined;
}

function hindranceOf(facts: PublicFacts, subject: Subject): Hindrance | undefined {
  const { earlier, views, placement, controlPlane, awsIssuer } = facts;
  const rival = earlier.flatMap(({ modules }) => modules).find((one) => one.publicAddress);
  if (rival !== undefined)
    return {
      cause: `a VM has one primary public address, and that of these nodes follows ${rival.name}`,
      remedy: `move one of the two modules to another cluster`,
    };
  const old = views.find(({ agentVersion }) => !understandsPublicSettings(agentVersion ?? ""));
  if (old !== undefined)
    return { cause: `${old.id} runs ${old.agentVersion}`, remedy: "upgrade all nodes to 0.7.0" };
  if (placement.cloud === "azure" && controlPlane.account !== undefined && !awsIssuer)
    return {
      cause: "Azure does not trust the control plane",
      remedy:
        "run aws iam enable-outbound-web-identity-federation in its account, and add --aws-issuer with the printed issuer",
    };
  if (facts.isUntranslated)
    return {
      cause: "only the routed address leads into the machine",
      remedy: `run mirrorfarm module set ${facts.module} link=translated --restart`,
    };
  return nodeHindrance(facts) ?? firewallHindrance(facts, subject);
}

/** An operator who has asked for a new address must not end up without one. */
export function staying(subject: Subject, hindrance: Hindrance, isAsked: boolean): PublicDecision {
  if (isAsked)
    throw refused(`no public address can follow, because ${hindrance.cause}`, hindrance.remedy);
  const { holder, former, ports } = subject;
  return { kind: "stays", holder, former, ports, ...hindrance };
}

export function decidePublicAddress(facts: PublicFacts): PublicDecision {
  const { module, placement, earlier, exposures, acceptsNewAddress } = facts;
  const node = placement.nodes.find(({ id }) => id === facts.holder) ?? placement.nodes[0];
  if (node === undefined) return { kind: "none" };
  const ports = [...new Set([...facts.ports, ...facts.usedPorts])].filter(
    (port) =>
      port !== SSH && (facts.usedPorts.includes(port) || clientsAt(facts, node.id, port).length),
  );
  const saved = earlier
    .flatMap(({ modules }) => modules)
    .findLast(({ name, publicAddress }) => name === module && publicAddress)?.publicAddress;
  if (saved !== undefined)
    return { kind: "kept", publicAddress: forPresentNodes(facts, saved), ports };
  const current = exposures.get(node.id)?.current;
  if (current === undefined) return { kind: "none" };
  const subject = { holder: node.id, former: current.host, ports };
  if (ports.length === 0) return { kind: "unused", ...subject };
  const hindrance = hindranceOf(facts, subject);
  if (hindrance !== undefined) return staying(subject, hindrance, acceptsNewAddress);
  if (current.whyFixed && !acceptsNewAddress) {
    const remedy = "take a new address with --accept new-address, and point its clients there";
    return staying(subject, { cause: current.whyFixed, remedy }, false);
  }
  const address = (current.whyFixed ? undefined : presentIp(facts, node)) ?? newIp(facts, module);
  return { kind: "adopted", ...subject, publicAddress: withNodes(facts, { address, nodes: {} }) };
}
