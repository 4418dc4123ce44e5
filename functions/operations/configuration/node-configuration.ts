import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import type { ClusterRecord } from "../../state/records.ts";

/**
 * One node's configuration: its modules, and the names of those it must uninstall. A module in
 * neither list is unknown to the control plane, for example after a restore, and keeps running.
 */
export function configurationOf(
  {
    version,
    settings,
    modules,
    removed = [],
    revoked = [],
    backups = [],
    lastPrimaries = [],
  }: ClusterRecord,
  nodeId: string,
  caCertificates: readonly string[],
): NodeConfiguration {
  const elsewhere = modules.filter((module) => !module.nodes.includes(nodeId));
  const own = backups.filter(({ moduleId }) => !elsewhere.some(({ id }) => id === moduleId));
  return {
    version,
    cluster: settings,
    modules: modules.filter((module) => module.nodes.includes(nodeId)),
    removed: [...removed, ...elsewhere.map(({ id }) => id)],
    ...(elsewhere.length === 0 ? {} : { elsewhere: elsewhere.map(({ id }) => id) }),
    ...(lastPrimaries.length === 0 ? {} : { lastPrimaries }),
    ...(own.length === 0 ? {} : { backups: own }),
    caCertificates: [...caCertificates],
    ...(revoked.length === 0 ? {} : { revokedKeys: revoked.map(({ sha256 }) => sha256) }),
  };
}

/** The modules that an operator has started, or that a node has last reported as running. */
export async function startedModules(
  cp: ControlPlane,
  clusterId: string,
): Promise<ReadonlySet<string>> {
  const desiredState = (await cp.wanted.list(clusterId)).filter(({ value }) => value.isWanted);
  const running = (await cp.reports.list(clusterId))
    .flatMap(({ value }) => value.report.modules)
    .filter(({ state }) => state !== "STOP");
  return new Set([...desiredState.map(({ id }) => id), ...running.map(({ moduleId }) => moduleId)]);
}
