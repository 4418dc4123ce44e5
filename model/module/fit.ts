/** Checks a module's configuration against its cluster and against the cluster's other modules. */
import type { ClusterSettings } from "../contract/cluster/configuration.ts";
import { isMachine } from "../machine/machine-status.ts";
import { areEqual } from "../shared/equal.ts";
import type { ModuleId } from "../shared/ids.ts";
import { parseIpv4, parseIpv6 } from "./address.ts";
import type { ModuleConfig } from "./config.ts";
import { replicatedPathsOf } from "./contents.ts";
import { isInside } from "./directory.ts";
import { didYouMean, quote } from "./problem.ts";

export type NamedModule = { readonly id: ModuleId; readonly config: ModuleConfig };

type Cluster = Pick<ClusterSettings, "networks" | "nodes">;

/** A node that is not serving removes the virtual IPs, and so would lose its own address. */
export function nodeAddressConflict(config: ModuleConfig, { nodes }: Cluster): string | null {
  const parseIp = (text: string): readonly number[] | null => parseIpv4(text) ?? parseIpv6(text);
  for (const vip of addressesOf(config)) {
    const bytes = parseIp(vip);
    const owner = nodes.find(({ addresses }) =>
      Object.values(addresses).some((own) => bytes !== null && areEqual(parseIp(own), bytes)),
    );
    if (owner !== undefined) return `the virtual IP ${quote(vip)} is the address of ${owner.id}`;
  }
  return null;
}

/** Networks and nodes that a module names, but the cluster lacks. */
export function unknownClusterReferences(
  config: ModuleConfig,
  cluster: Cluster,
): readonly string[] {
  const lans = cluster.networks;
  const nodes = cluster.nodes.map(({ id }) => id);
  const problems: string[] = [];
  const checkName = (name: string, known: readonly string[], kind: string) => {
    if (known.includes(name)) return;
    problems.push(`the cluster has no ${kind} ${quote(name)}${didYouMean(name, known)}`);
  };
  if (config.mode === "mirror") {
    for (const { lan } of config.heart.heartbeats)
      if (lan !== null) checkName(lan, lans, "network");
  }
  if (config.mode === "farm") {
    for (const { name } of config.farm.lans) checkName(name, lans, "network");
  }
  const { defaultPrim } = config.service;
  if (defaultPrim.kind === "node") checkName(defaultPrim.node, nodes, "node");
  return problems;
}

const macOf = ({ config }: NamedModule): string | undefined =>
  isMachine(config)
    ? config.user?.vars.find(({ name }) => name === "MAC")?.value.toLowerCase()
    : "";

/**
 * Finds replicated directories and addresses that overlap with those of other modules. An earlier
 * version of the same module is not a conflict.
 */
export const conflictsWith = (
  module: NamedModule,
  others: readonly NamedModule[],
): readonly string[] => [
  ...claimConflicts(claimsOf(module), others.map(claimsOf)),
  ...others
    .filter((other) => other.id !== module.id && macOf(other) && macOf(other) === macOf(module))
    .map(
      (other) => `machine ${other.id} already has the MAC address ${macOf(other)}: choose another`,
    ),
];

export type Claims = {
  readonly id: ModuleId;
  readonly directories: readonly string[];
  readonly addresses: readonly string[];
};

export const claimsOf = ({ id, config }: NamedModule): Claims => ({
  id,
  directories: replicatedPathsOf(config),
  addresses: addressesOf(config),
});

export function claimConflicts(own: Claims, others: readonly Claims[]): readonly string[] {
  const conflicts: string[] = [];
  for (const other of others) {
    if (other.id === own.id) continue;
    for (const dir of own.directories) {
      for (const otherDir of other.directories) {
        if (!isInside(dir, otherDir) && !isInside(otherDir, dir)) continue;
        const overlap = dir === otherDir ? "" : ` (as ${quote(otherDir)})`;
        conflicts.push(
          `module ${other.id} already replicates ${quote(dir)}${overlap}: choose another directory`,
        );
      }
    }
    for (const addr of own.addresses) {
      if (!other.addresses.includes(addr)) continue;
      conflicts.push(
        `module ${other.id} already uses the virtual IP ${quote(addr)}: choose another address`,
      );
    }
  }
  return conflicts;
}

export const addressesOf = ({ vip }: ModuleConfig): readonly string[] =>
  (vip?.interfaces ?? []).flatMap(({ addresses }) => addresses.map(({ addr }) => addr));
