/** Plans a cluster's creation, or the change of its nodes and settings. */
import { isIP } from "node:net";
import {
  type ClusterNode,
  ClusterRequest,
  type ClusterSettings,
} from "#model/contract/cluster/configuration.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import { parseWindow } from "#model/jobs/maintenance-window.ts";
import { areEqual } from "#model/shared/equal.ts";
import { joinLine } from "../../node/join-line.ts";
import { CliError } from "../../shared/exit.ts";
import type { DeclaredCluster } from "../file/declaration.ts";
import type { LiveCluster } from "../live-cluster.ts";
import { difference, type Execution, FileMistake, ownValue } from "./change.ts";
import type { Scope } from "./scope.ts";

export type ClusterScope = Scope<DeclaredCluster>;

/** A cluster as it is, and its settings once the plan is applied. */
export interface PlannedCluster {
  readonly live: LiveCluster | null;
  readonly settings: ClusterSettings;
}

/** The settings that the file and the API spell alike, and that hold no secret. */
export const PLAIN_SETTINGS = ["timers", "tieBreaker", "addressDriver", "addressMoves"] as const;

/** Keeps the order of the existing nodes, and every node and address that the file omits. */
function mergedNodes(
  { nodes: declared = {} }: DeclaredCluster,
  existing: readonly ClusterNode[],
  networks: readonly string[],
): ClusterNode[] {
  const nodes = new Map(existing.map(({ id, addresses }) => [id, addresses]));
  for (const [id, entry] of Object.entries(declared)) {
    const addresses = typeof entry === "string" ? { [networks[0] ?? ""]: entry } : entry;
    nodes.set(id, { ...nodes.get(id), ...addresses });
  }
  const merged = [...nodes].map(([id, addresses]) => ({ id, addresses }));
  for (const { id, addresses } of merged.toReversed()) {
    const before = existing.find((node) => node.id === id)?.addresses;
    for (const [network, address] of Object.entries(addresses)) {
      if (ownValue(before, network) === address) continue;
      const owner = merged.find((node) => node.id !== id && node.addresses[network] === address);
      const path = ["nodes", id, ...(typeof declared[id] === "string" ? [] : [network])];
      if (!networks.includes(network))
        throw new FileMistake(
          path,
          `unknown network: use ${networks.join(", ")}, or add it to networks`,
        );
      if (/^[\d.]+$|:/.test(address) && isIP(address) === 0)
        throw new FileMistake(path, `${address} is not an IP address`);
      if (owner !== undefined) throw new FileMistake(path, `${owner.id} has the same address`);
    }
  }
  return merged;
}

function nodeDifferences(before: readonly ClusterNode[], after: readonly ClusterNode[]): string[] {
  const text = ({ addresses }: ClusterNode): string =>
    Object.entries(addresses)
      .map(([network, address]) => (network === "default" ? address : `${network}=${address}`))
      .join(", ") || "no address";
  return after.flatMap((node) => {
    const old = before.find(({ id }) => id === node.id);
    return difference(`node ${node.id}`, old && text(old), text(node));
  });
}

/** In the control plane's spelling, so that another one is no difference. */
function windowText({ maintenanceWindow }: DeclaredCluster): string | null | undefined {
  if (maintenanceWindow === false) return null;
  if (maintenanceWindow === undefined) return undefined;
  const window = parseWindow(maintenanceWindow);
  if (!window.ok) throw new FileMistake(["maintenanceWindow"], window.error);
  return window.value.text;
}

/** The request has only the settings that differ. Pure. */
function compare(
  declared: DeclaredCluster,
  current: ClusterSettings | undefined,
): { request: ClusterRequest; differences: string[] } {
  const fallback = declared.networks === undefined ? ["default"] : [];
  const networks = [...new Set([...(declared.networks ?? []), ...(current?.networks ?? fallback)])];
  const nodes = mergedNodes(declared, current?.nodes ?? [], networks);
  if (current === undefined && declared.nodes === undefined)
    throw new FileMistake([], "no cluster has this name: correct it, or add nodes to create it");
  const effective = current && { tieBreaker: "off", addressMoves: "withStart", ...current };
  // The control plane discards the settings of the previous driver.
  const isSameDriver =
    (declared.addressDriver ?? current?.addressDriver) === current?.addressDriver;
  const isStored = areEqual(declared.addressSettings, { stored: true });
  if (isStored && !(isSameDriver && current?.addressSettings))
    throw new FileMistake(
      ["addressSettings"],
      "no settings are stored for this driver: write them here",
    );
  const hasSameSettings =
    declared.addressSettings === undefined ||
    isStored ||
    (isSameDriver && areEqual(declared.addressSettings, current?.addressSettings));
  const maintenanceWindow = windowText(declared);
  const parts: [Partial<ClusterRequest>, string[]][] = [
    [
      { networks },
      difference("networks", current?.networks.join(), declared.networks && networks.join()),
    ],
    [{ nodes }, nodeDifferences(current?.nodes ?? [], nodes)],
    ...PLAIN_SETTINGS.map((name): [object, string[]] => [
      { [name]: declared[name] },
      difference(name, effective?.[name], declared[name]),
    ]),
    [
      { maintenanceWindow },
      difference("maintenanceWindow", current?.maintenanceWindow, maintenanceWindow),
    ],
    // A script driver's settings may hold a secret.
    [
      { addressSettings: declared.addressSettings },
      hasSameSettings ? [] : ["addressSettings: as in the file"],
    ],
  ];
  const changed = parts.filter(([, lines]) => lines.length > 0);
  return {
    request: Object.assign({}, ...changed.map(([part]) => part)),
    differences: changed.flatMap(([, lines]) => lines),
  };
}

/** Returns the resulting settings. A refusal is located by adding one setting after another. */
async function validated({ api }: ClusterScope, request: ClusterRequest): Promise<ClusterSettings> {
  const issue = ClusterRequest.safeParse(request).error?.issues[0];
  if (issue !== undefined) throw new FileMistake([String(issue.path[0])], issue.message);
  try {
    return await api.call(clusterApi.validate, { body: request });
  } catch (error) {
    if (!(error instanceof CliError) || error.isTransient) throw error;
    const { networks, nodes, timers } = request;
    const steps = { nodes: { networks, nodes }, timers: { timers } };
    for (const [name, body] of Object.entries(steps)) {
      const refusal = await api.call(clusterApi.validate, { body }).catch((cause) => cause);
      if (refusal instanceof CliError) throw new FileMistake([name], refusal.textWithRemedy);
    }
    const name = request.addressSettings === undefined ? "addressDriver" : "addressSettings";
    throw new FileMistake([name], error.textWithRemedy);
  }
}

export async function planSettings(
  scope: ClusterScope,
  live: LiveCluster | null,
): Promise<PlannedCluster> {
  const { api, cluster } = scope;
  const current = live?.cluster.settings;
  const { request, differences } = compare(scope.declared, current);
  scope.noteKept("node", current?.nodes.map(({ id }) => id) ?? [], scope.declared.nodes);
  const { networks = current?.networks } = scope.declared;
  for (const name of current?.networks.filter((one) => !networks?.includes(one)) ?? [])
    scope.addRemoval(`network ${name}`, "cluster import cluster.xml");
  if (current !== undefined && differences.length === 0) return { live, settings: current };
  const settings = await validated(scope, request);
  const added = settings.nodes.filter(({ id }) => !current?.nodes.some((node) => node.id === id));
  scope.add({
    subject: "cluster",
    isNew: live === null,
    differences,
    conflicts: Object.keys(request).flatMap((name) => scope.staleKeys([name])),
    async run(execution: Execution) {
      const body = { ...request, seenVersion: live?.cluster.version ?? 0 };
      await api.call(clusterApi.configure, { body });
      for (const { id } of added) {
        const token = await api.call(nodeApi.createToken, { body: { node: id } });
        execution.issue({ kind: "joinLine", cluster, name: id, value: await joinLine(api, token) });
      }
    },
  });
  return { live, settings };
}
