/** Compares what the cloud gives a mirror's two VMs, because the application gets the other's after a failover. */
import type { CloudVm, VmAccess, VmIdentity } from "../contract/agent/cloud-vm.ts";
import { addressDriverOf, type ClusterSettings } from "../contract/cluster/configuration.ts";
import type { PreflightFinding } from "../contract/diagnostics/preflight.ts";
import type { NodeView } from "../contract/status/snapshot.ts";
import { groupsFinding, type Pair } from "./compare-groups.ts";

type Node = Pick<NodeView, "id" | "silent" | "machine">;
type Check = { readonly subject: string; readonly remedy: string };

const DELAY = "doctor sees the change within a minute";
const CLOUDS: ReadonlyMap<string, { identity: Check; groups: Check | null }> = new Map([
  [
    "aws",
    {
      identity: {
        subject: "instance roles",
        remedy: `give both instances the application's instance profile, with \`aws ec2 associate-iam-instance-profile\` or \`aws ec2 replace-iam-instance-profile-association\`; ${DELAY}`,
      },
      groups: {
        subject: "security groups",
        remedy: `give both instances the same groups: \`aws ec2 modify-instance-attribute --instance-id INSTANCE --groups GROUP...\`, which replaces the list; ${DELAY}`,
      },
    },
  ],
  [
    "azure",
    {
      identity: {
        subject: "managed identities",
        remedy: `give both VMs the application's user-assigned identity and no other, with \`az vm identity assign\` and \`az vm identity remove\`; ${DELAY}`,
      },
      groups: null,
    },
  ],
  [
    "gcp",
    {
      identity: {
        subject: "service accounts",
        remedy:
          "while a VM is the secondary, stop it, run `gcloud compute instances set-service-account VM --zone ZONE --service-account ACCOUNT --scopes SCOPES`, and start it",
      },
      groups: {
        subject: "network tags",
        remedy: `give both VMs the same tags: \`gcloud compute instances add-tags VM --zone ZONE --tags TAGS\`; ${DELAY}`,
      },
    },
  ],
]);
/** Azure's metadata lacks the security groups, but these drivers compare them in their preflight. */
const COMPARING_DRIVERS = ["azure-load-balancer", "azure-public-ip"];

/** `cluster create --cloud` gives each node its own identity, with the same permissions. */
const isCreatedCluster = ({ endpoints = [] }: ClusterSettings): boolean =>
  endpoints.some(({ isRemovable }) => isRemovable !== true);

/** Empty outside a cloud. */
export function compareVms(
  cluster: ClusterSettings,
  moduleId: string,
  nodes: readonly Node[],
): PreflightFinding[] {
  const cloud = nodes.find(({ machine }) => machine !== undefined)?.machine?.cloud;
  const checks = CLOUDS.get(cloud ?? "");
  const [first, second, third] = nodes;
  // A mirror has three nodes while it moves.
  if (!checks || first === undefined || second === undefined || third !== undefined) return [];
  const gap = nodes.map((node) => whyUnreported(node, cloud)).find((text) => text !== null);
  if (gap !== undefined) return [{ subject: "cloud VMs", outcome: "unknown", text: gap }];

  function compare<Name extends keyof VmAccess>(
    name: Name,
    subject: string,
    decide: (pair: Pair<Exclude<VmAccess[Name], undefined>>) => PreflightFinding,
  ): PreflightFinding {
    const [one, other] = nodes.flatMap(({ id, machine }) => {
      const value = machine?.access?.[name];
      return isKnown(value) ? [{ nodeId: id, value }] : [];
    });
    if (one !== undefined && other !== undefined) return decide([one, other]);
    const unread = nodes.filter(({ id }) => id !== one?.nodeId).map(({ id }) => id);
    const text = `not compared: the metadata service of ${unread.join(" and ")} gave no usable answer`;
    return { subject, outcome: "unknown", text };
  }

  const { identity, groups } = checks;
  const findings: PreflightFinding[] = [];
  if (!isCreatedCluster(cluster))
    findings.push(compare("identity", identity.subject, (pair) => identityFinding(identity, pair)));
  if (groups !== null)
    findings.push(compare("groups", groups.subject, (pair) => groupsFinding(groups, pair)));
  else if (!isCreatedCluster(cluster) && !isComparedByDriver(cluster, moduleId))
    findings.push(AZURE_GROUPS_UNKNOWN);
  return [...findings, compare("publicAddress", ADDRESSES, addressFinding)];
}

const isKnown = <T>(value: T): value is Exclude<T, undefined> => value !== undefined;

function whyUnreported({ id, silent, machine }: Node, cloud?: CloudVm["cloud"]): string | null {
  if (silent) return `not compared: ${id} is not reporting`;
  if (machine === undefined || machine.cloud !== cloud)
    return `not compared: ${id} reports no VM in the same cloud`;
  return machine.access === undefined
    ? `not compared: ${id} has not reported its identity, firewall groups and public address, which needs release 0.7.0`
    : null;
}

function isComparedByDriver(cluster: ClusterSettings, moduleId: string): boolean {
  const drivers = addressDriverOf(cluster, moduleId);
  return [drivers, drivers.public].some((one) => COMPARING_DRIVERS.includes(one?.driver ?? ""));
}

const AZURE_GROUPS_UNKNOWN: PreflightFinding = {
  subject: "security groups",
  outcome: "unknown",
  text: `not compared: only the address drivers ${COMPARING_DRIVERS.join(" and ")} read them`,
  remedy:
    "compare both VMs' rules with `az network nic list-effective-nsg --resource-group GROUP --name INTERFACE`",
};

const INCOMPARABLE: Readonly<Record<string, string>> = {
  perVm: "its own system-assigned identity",
  several: "several user-assigned identities",
};
const identityText = ({ kind, name = kind }: VmIdentity): string => INCOMPARABLE[kind] ?? name;

function identityFinding({ subject, remedy }: Check, pair: Pair<VmIdentity>): PreflightFinding {
  const [{ value: one }, { value: other }] = pair;
  if (one.kind !== other.kind || one.name !== other.name) {
    const text = pair.map(({ nodeId, value }) => `${nodeId} has ${identityText(value)}`).join("; ");
    return { subject, outcome: "red", text: `the nodes differ: ${text}`, remedy };
  }
  if (one.kind !== "none" && one.kind !== "named") {
    const text = `each node has ${identityText(one)}, whose permissions cannot be compared`;
    const check = `compare their role assignments, or ${remedy}`;
    return { subject, outcome: "unknown", text, remedy: check };
  }
  const scopes = groupsFinding(
    { subject, remedy },
    [
      { ...pair[0], value: one.scopes ?? [] },
      { ...pair[1], value: other.scopes ?? [] },
    ],
    "the scopes",
  );
  if (scopes.outcome === "red") return scopes;
  return { subject, outcome: "green", text: `both nodes have ${identityText(one)}` };
}

const ADDRESSES = "public addresses";

/** Different addresses are normal. public-clients.ts decides whether clients depend on one. */
const addressFinding = (pair: Pair<string | null>): PreflightFinding => ({
  subject: ADDRESSES,
  outcome: "green",
  text: pair.map(({ nodeId, value }) => `${nodeId} has ${value ?? "none"}`).join("; "),
});
