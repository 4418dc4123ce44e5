import { REMOVED_MAX } from "#model/contract/common.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { changeCluster } from "../../state/change-cluster.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import type { ClusterRecord } from "../../state/records.ts";
import { witnessRows } from "../../witness/arbiter/outbox.ts";
import { deleteOutages } from "../../witness/outages/outage-records.ts";

/** Takes a module out of the configuration. Its nodes stop and uninstall it when they pull. */
export async function removeModule(
  cp: ControlPlane,
  clusterId: string,
  moduleId: string,
  actor: string,
  options: { readonly leavesUnit?: boolean } = {},
): Promise<Result<ClusterRecord, ApiFailure>> {
  const readLast = async (): Promise<NonNullable<ClusterRecord["lastPrimaries"]>> => {
    const { epoch = 0, primary = null } =
      (await witnessRows(cp.records).read(clusterId, moduleId))?.value ?? {};
    return primary === null ? [] : [{ moduleId, epoch, primary, ...options }];
  };
  let last = await readLast();
  const withLast = (cluster: ClusterRecord): ClusterRecord => {
    const others = (cluster.lastPrimaries ?? []).filter((other) => other.moduleId !== moduleId);
    return { ...cluster, lastPrimaries: [...others, ...last].slice(-REMOVED_MAX) };
  };
  const changed = await changeCluster(cp, clusterId, (current) => {
    const isInstalled = current?.modules.some((module) => module.id === moduleId) ?? false;
    if (current === null || !isInstalled) {
      return err(failure("notFound", `module ${moduleId} not found in cluster ${clusterId}`));
    }
    const modules = current.modules.filter((module) => module.id !== moduleId);
    const removed = [...(current.removed ?? []).filter((id) => id !== moduleId), moduleId].slice(
      -REMOVED_MAX,
    );
    const versions = current.versions?.filter((history) => history.moduleId !== moduleId);
    const backups = current.backups?.filter((settings) => settings.moduleId !== moduleId);
    return ok(withLast({ ...current, modules, versions, backups, removed }));
  });
  if (!changed.ok) return changed;
  // The witness has granted votes until now, so a failover may have followed the first read.
  const epochBefore = last[0]?.epoch;
  last = await readLast();
  if (last[0]?.epoch !== epochBefore)
    await changeCluster(cp, clusterId, (current) => ok(withLast(current ?? changed.value)));
  await deleteOutages(cp, clusterId, moduleId);
  // A later installation under this name begins stopped.
  const wanted = await cp.wanted.read(clusterId, moduleId);
  if (wanted !== null) await cp.wanted.remove(clusterId, moduleId, wanted.version);
  await cp.events.emit(clusterId, {
    kind: "configurationRemoved",
    severity: "U",
    moduleId,
    text: `module ${moduleId} removed`,
    actor,
  });
  return changed;
}
