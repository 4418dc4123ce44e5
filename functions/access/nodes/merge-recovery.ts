import { CERTIFICATE_DAYS } from "#model/contract/access/enrolment.ts";
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { MODULES_MAX, REVOKED_MAX } from "#model/contract/common.ts";
import type { ClusterRecord } from "../../state/records.ts";

/**
 * The newest configuration wins, in whatever order the nodes upload, until an operator changes the
 * cluster. A node knows only its own modules, so each upload may add some. A recovery must never
 * stop or restart an application, so it marks no module as removed and applies a version only on
 * command.
 */
export function mergeRecovery(
  current: ClusterRecord,
  nodeId: string,
  uploaded: NodeConfiguration,
  nowMs: number,
): ClusterRecord {
  const versions = new Map(current.recovery?.nodes.map(({ id, version }) => [id, version]));
  const isEdited = current.recovery !== undefined && current.recovery.version !== current.version;
  const isNewest = !isEdited && uploaded.version > Math.max(0, ...versions.values());
  const settings = isNewest ? uploaded.cluster : current.settings;
  const isMember = (node: string): boolean => settings.nodes.some(({ id }) => id === node);
  const isNewer = (node: string): boolean => (versions.get(node) ?? 0) > uploaded.version;

  const retained = current.modules.filter(({ id, nodes }) => {
    const isCovered = nodes.includes(nodeId) || uploaded.modules.some((entry) => entry.id === id);
    return !(isNewest && isCovered);
  });
  const added = uploaded.modules
    .filter(
      ({ id }) => !retained.some((known) => known.id === id) && !current.removed?.includes(id),
    )
    .filter(({ nodes }) => !nodes.some(isNewer))
    .map((entry) => ({ ...entry, rollout: entry.nodes, move: undefined }));
  const modules = [...retained, ...added]
    .filter(({ nodes }) => nodes.every(isMember))
    .slice(0, MODULES_MAX)
    .sort((a, b) => (a.id < b.id ? -1 : 1));
  const backups = modules.flatMap(
    (module) =>
      (retained.includes(module) ? current : uploaded).backups?.find(
        ({ moduleId }) => moduleId === module.id,
      ) ?? [],
  );

  const endsAtMs = nowMs + CERTIFICATE_DAYS * 24 * 3_600_000;
  const newlyRevoked = (uploaded.revokedKeys ?? [])
    .filter((key) => !current.revoked?.some(({ sha256 }) => sha256 === key))
    .map((sha256) => ({ sha256, endsAtMs }));

  for (const { id } of uploaded.cluster.nodes) versions.set(id, versions.get(id) ?? 0);
  versions.set(nodeId, uploaded.version);
  // A node ignores a configuration whose version is not higher than its current one.
  const next = Math.max(current.version, uploaded.version) + 1;
  return {
    ...current,
    version: next,
    settings,
    modules,
    backups,
    revoked: [...newlyRevoked, ...(current.revoked ?? [])].slice(-REVOKED_MAX),
    recovery: {
      nodes: [...versions].map(([id, version]) => ({ id, version })),
      version: isEdited ? 0 : next,
    },
  };
}
