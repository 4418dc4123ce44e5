/**
 * Every configuration change is one conditional write of the cluster record, so no update is lost
 * and the version counts them all.
 */

import type { ClusterSettings, ModuleEntry } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure, invalidField } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { isSameRecord, type Versioned } from "./collection.ts";
import type { ControlPlane } from "./control-plane.ts";
import { type ClusterRecord, EVERYWHERE, type ReportRecord } from "./records.ts";
import { clusterTopic, nodeTopic } from "./signals.ts";

export type Draft = Omit<ClusterRecord, "version">;

type Decide = (current: ClusterRecord | null) => Result<Draft, ApiFailure>;
type Written = Result<{ cluster: ClusterRecord; isChanged: boolean }, ApiFailure>;

/** After a restore, nodes may run a higher version than the record's. A new one must exceed it. */
export const highestReportedVersion = (reports: readonly Versioned<ReportRecord>[]): number =>
  Math.max(0, ...reports.map(({ value }) => value.report.configurationVersion ?? 0));

/** Increments the version and wakes the nodes. Only access/nodes/recovery.ts bypasses this. */
export async function changeCluster(
  cp: ControlPlane,
  clusterId: string,
  decide: Decide,
): Promise<Result<ClusterRecord, ApiFailure>> {
  return clusterOf(await write(cp, clusterId, decide, () => true));
}

/** Like {@link changeCluster}, for a user's request: one that repeats the record writes nothing. */
export const changeClusterIfDifferent = (
  cp: ControlPlane,
  clusterId: string,
  decide: Decide,
): Promise<Written> =>
  write(cp, clusterId, decide, ({ isDifferent, isBehindNodes }) => isDifferent || isBehindNodes);

async function write(
  cp: ControlPlane,
  clusterId: string,
  decide: Decide,
  shouldWrite: (record: { isDifferent: boolean; isBehindNodes: boolean }) => boolean,
): Promise<Written> {
  const highestReported = highestReportedVersion(await cp.reports.list(clusterId));
  let isChanged = false;
  const stored = await cp.clusters.change(EVERYWHERE, clusterId, (current) => {
    const draft = decide(current);
    if (!draft.ok) return draft;
    const version = current?.version ?? 0;
    const isDifferent = !isSameRecord(current, { ...draft.value, version });
    isChanged = shouldWrite({ isDifferent, isBehindNodes: highestReported > version });
    if (current !== null && !isChanged) return ok(current);
    return ok({ ...draft.value, version: Math.max(version, highestReported) + 1 });
  });
  if (!stored.ok) return stored;
  notifyCluster(cp, clusterId, stored.value);
  return ok({ cluster: stored.value, isChanged });
}

const clusterOf = (written: Written): Result<ClusterRecord, ApiFailure> =>
  written.ok ? ok(written.value.cluster) : written;

/** Ends the long polls of the cluster's nodes and consoles. */
export function notifyCluster(
  cp: ControlPlane,
  clusterId: string,
  { settings }: ClusterRecord,
): void {
  cp.signals.notify(clusterTopic(clusterId));
  for (const node of settings.nodes) cp.signals.notify(nodeTopic(clusterId, node.id));
}

export async function declareNode(
  cp: ControlPlane,
  clusterId: string,
  nodeId: string,
  addresses: Readonly<Record<string, string>> | undefined,
): Promise<Result<ClusterRecord, ApiFailure>> {
  const decide: Decide = (current) => {
    if (current === null) return err(failure("notFound", `cluster ${clusterId} not found`));
    const known = current.settings.nodes.find((node) => node.id === nodeId);
    const node = { id: nodeId, addresses: { ...known?.addresses, ...addresses } };
    if (isSameRecord(known, node)) return ok(current);
    const others = current.settings.nodes.filter(({ id }) => id !== nodeId);
    const nodes = [...others, node].sort((a, b) => (a.id < b.id ? -1 : 1));
    const settings = { ...current.settings, nodes };
    const problem = settingsProblem(settings, current.modules);
    return problem === null ? ok({ ...current, settings }) : err(problem);
  };
  return clusterOf(await write(cp, clusterId, decide, ({ isDifferent }) => isDifferent));
}

export function settingsProblem(
  settings: ClusterSettings,
  modules: readonly ModuleEntry[],
): ApiFailure | null {
  const names = settings.nodes.map((node) => node.id);
  if (new Set(names).size !== names.length)
    return invalidField("nodes", `duplicate node name in ${names.join(", ")}: list each node once`);
  if (new Set(settings.networks).size !== settings.networks.length) {
    return invalidField(
      "networks",
      `duplicate network name in ${settings.networks.join(", ")}: list each network once`,
    );
  }
  for (const { id, addresses } of settings.nodes) {
    const unknownNetwork = Object.keys(addresses).find((name) => !settings.networks.includes(name));
    if (unknownNetwork !== undefined) {
      return invalidField("nodes", `${id} has an address on unknown network ${unknownNetwork}`);
    }
  }
  const orphan = modules.find((module) => module.nodes.some((node) => !names.includes(node)));
  if (orphan === undefined) return null;
  const text = `cannot remove a node that runs module ${orphan.id}`;
  return failure("conflict", text, "move or remove the module first");
}
