/** Derives a module's desired address state from the current records. */

import { haveStartScriptsEnded } from "#model/checking/start-scripts-ended.ts";
import type { ClusterSettings, ModuleEntry } from "#model/contract/cluster/configuration.ts";
import { hasOrigin, hasPublicAddress, ORIGIN } from "#model/states/public-address.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { type ClusterRecord, EVERYWHERE } from "../../state/records.ts";
import type { Arbiter } from "../../witness/arbiter/step.ts";
import { isReportStale } from "../../witness/reports.ts";
import type {
  AddressDriver,
  Call,
  DesiredState,
  Driver,
  Observation,
  Step,
} from "./address-driver.ts";
import { farmNodes } from "./farm-nodes.ts";

/** Returns a module's configured driver, or null if that driver is unknown. */
export type DriverOf = (
  settings: ClusterSettings,
  moduleId: string,
) => AddressDriver | null | Promise<AddressDriver | null>;

export interface ModuleRef {
  readonly clusterId: string;
  readonly moduleId: string;
}

/** A driver bound to a desired state. */
export interface ReconcileTarget extends ModuleRef {
  readonly kind: string;
  /** The witness record's epoch. A farm has no epochs, so this is normally 0. */
  readonly epoch: number;
  /** The primary; null for a farm, and for the origin of a public address. */
  readonly nodeId: string | null;
  readonly observe: (call: Call) => Promise<Observation>;
  readonly step: (call: Call, observed: Observation) => Promise<Step>;
}

interface Deps {
  readonly cp: ControlPlane;
  readonly arbiter: Arbiter;
  readonly driverOf: DriverOf;
}

/** Returns null if the module has no desired state or no suitable driver. */
export async function readTarget(deps: Deps, ref: ModuleRef): Promise<ReconcileTarget | null> {
  const cluster = await deps.cp.clusters.read(EVERYWHERE, ref.clusterId);
  const module = cluster?.value.modules.find((module) => module.id === ref.moduleId);
  if (cluster === null) return null;
  const { settings } = cluster.value;
  if (module === undefined) return await originTarget(deps, ref, settings);
  switch (module.mode) {
    case "mirror":
      return await mirrorTarget(deps, ref, cluster.value, module);
    case "farm":
      return await farmTarget(deps, ref, settings, module);
    case "light":
      return null;
  }
}

/** Without its module, as after a rollback, a public address belongs to the VM that it came from. */
async function originTarget(
  { arbiter, driverOf }: Deps,
  ref: ModuleRef,
  settings: ClusterSettings,
): Promise<ReconcileTarget | null> {
  if (!hasOrigin(settings, ref.moduleId)) return null;
  const epoch = (await arbiter.record(ref.clusterId, ref.moduleId))?.epoch ?? 0;
  // The module has never had a primary, and so never the address.
  if (epoch === 0) return null;
  const driver = await driverOf(settings, ref.moduleId);
  const nodes = settings.nodes.map(({ id }) => id);
  const desired = { ...ref, epoch, nodeId: ORIGIN, nodeAddress: null, nodes };
  return driver && bindDriver(driver, desired, { epoch, nodeId: null });
}

async function mirrorTarget(
  { cp, arbiter, driverOf }: Deps,
  ref: ModuleRef,
  { settings, lastPrimaries = [] }: ClusterRecord,
  { nodes }: ModuleEntry,
): Promise<ReconcileTarget | null> {
  const record = await arbiter.record(ref.clusterId, ref.moduleId);
  if (record === null || record.primary === null) return null;
  // Opened last, because loading a cloud SDK blocks the process.
  const driver = await driverOf(settings, ref.moduleId);
  if (driver === null) return null;
  const { epoch, primary: nodeId } = record;
  if (record.isRecovering || record.storeId !== cp.records.storeId) {
    return recoveringTarget(driver.kind, ref, epoch, nodeId);
  }
  // An uninstalled module of this name has left the record, whose primary may be today's standby.
  const isInherited = lastPrimaries.some(
    (last) => last.moduleId === ref.moduleId && last.epoch === epoch && last.primary === nodeId,
  );
  // The address's holder serves the clients until the module does, so it keeps the address also without a report.
  const isAwaited =
    hasOrigin(settings, ref.moduleId) || (isInherited && hasPublicAddress(settings, ref.moduleId));
  if (isAwaited || settings.addressMoves === "afterStart") {
    const isWaiting = (await isStarting(cp, ref, nodeId, epoch)) ?? isAwaited;
    if (isWaiting) return waitingTarget(driver.kind, ref, epoch, nodeId);
  }
  const nodeAddress = addressOf(settings, nodeId);
  return bindDriver(driver, { ...ref, epoch, nodeId, nodeAddress, nodes }, { epoch, nodeId });
}

async function farmTarget(
  { cp, arbiter, driverOf }: Deps,
  ref: ModuleRef,
  settings: ClusterSettings,
  module: ModuleEntry,
): Promise<ReconcileTarget | null> {
  const driver = await driverOf(settings, ref.moduleId);
  if (driver?.farm === undefined) return null;
  const nowMs = cp.clock.nowMs();
  const reportedNodes = await Promise.all(
    module.nodes.map(async (nodeId) => {
      const record = await cp.reports.read(ref.clusterId, nodeId);
      const isFresh = record !== null && !isReportStale(record.value, nowMs);
      const reported = isFresh ? record.value.report.modules : [];
      const report = reported.find(({ moduleId }) => moduleId === ref.moduleId) ?? null;
      return { nodeId, nodeAddress: addressOf(settings, nodeId), report };
    }),
  );
  // A farm has a record only if it used to be a mirror.
  const epoch = (await arbiter.record(ref.clusterId, ref.moduleId))?.epoch ?? 0;
  return bindDriver(
    driver.farm,
    { ...ref, nodes: farmNodes(reportedNodes) },
    { epoch, nodeId: null },
  );
}

/**
 * Whether the new primary reports that its service is still starting. Null without a report, for
 * which a failover does not wait, because no other node could serve.
 */
async function isStarting(
  cp: ControlPlane,
  { clusterId, moduleId }: ModuleRef,
  nodeId: string,
  epoch: number,
): Promise<boolean | null> {
  const record = await cp.reports.read(clusterId, nodeId);
  if (record === null || isReportStale(record.value, cp.clock.nowMs())) return null;
  const report = record.value.report.modules.find((module) => module.moduleId === moduleId);
  if (report === undefined) return null;
  const { quorum } = report;
  const isUp = haveStartScriptsEnded(report);
  return !isUp || (quorum?.epoch ?? epoch) < epoch;
}

/** Takes no step until the service is up. The node's next changed report triggers a check. */
function waitingTarget(
  kind: string,
  ref: ModuleRef,
  epoch: number,
  nodeId: string,
): ReconcileTarget {
  const text = `the virtual IP moves when the service on ${nodeId} is up`;
  const problem = { kind: "wait", text } as const;
  return {
    ...ref,
    kind,
    epoch,
    nodeId,
    observe: async () => ({ kind: "unknown", address: null, text, problem }),
    step: async () => problem,
  };
}

/**
 * A record restored from a backup may name a former primary, so it neither moves nor confirms the
 * address. The vote that ends the recovery triggers a check.
 */
function recoveringTarget(
  kind: string,
  ref: ModuleRef,
  epoch: number,
  nodeId: string,
): ReconcileTarget {
  const text = "the address is not checked until every node has reported to the restored witness";
  return {
    ...ref,
    kind,
    epoch,
    nodeId,
    observe: async () => ({ kind: "agrees", isUnconfirmed: true, address: null, text }),
    step: async () => ({ kind: "wait", text }),
  };
}

const addressOf = ({ nodes, networks }: ClusterSettings, nodeId: string): string | null =>
  nodes.find(({ id }) => id === nodeId)?.addresses[networks[0] ?? ""] ?? null;

const bindDriver = <Desired extends DesiredState>(
  driver: Driver<Desired>,
  desired: Desired,
  decision: Pick<ReconcileTarget, "epoch" | "nodeId">,
): ReconcileTarget => ({
  clusterId: desired.clusterId,
  moduleId: desired.moduleId,
  kind: driver.kind,
  ...decision,
  observe: (call) => driver.observe(desired, call),
  step: (call, observed) => driver.step(desired, call, observed),
});
