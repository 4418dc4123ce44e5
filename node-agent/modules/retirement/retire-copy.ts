/**
 * Retires this node's copy when a module or the package is removed. The agent does this, and not
 * `deconfig`, because an installed module keeps the scripts that it was created with.
 */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { getsStandaloneUnit } from "#model/machine/standalone/standalone-unit.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { isInside } from "#model/module/directory.ts";
import { settingOf } from "#model/module/variables.ts";
import type { ModuleId, NodeId } from "#model/shared/ids.ts";
import { type RemovalFacts, retiredPath, whyRetired } from "#model/states/retirement.ts";
import { type InstalledModule, ModuleStore } from "../../cluster/configuration/module-store.ts";
import { loadIdentity } from "../../cluster/identity/identity-store.ts";
import { QuorumStore } from "../../cluster/identity/quorum-store.ts";
import { host } from "../../platform/host.ts";
import { outdatedFileMarker } from "../../storage/change-log/incomplete-marker.ts";
import { copyBack, unmountStores } from "../../storage/files/copy-back.ts";
import {
  bootContainers,
  clearDockerPolicies,
  namedUnits,
  reloadUnits,
  replicatedPaths,
  stoppedUnits,
  unneededUnits,
} from "./application-units.ts";
import { excludePeers, recordedPrimary, type Witness } from "./last-primary.ts";
import { RetiredUnits } from "./retired-units.ts";

const NAMED_UNITS_MAX = 5;
const OUTDATED_FILE = "the last writes to a mounted file could not be copied back from its store";

type Removals = Pick<NodeConfiguration, "elsewhere" | "lastPrimaries">;

function factsOf(
  store: ModuleStore,
  nodeId: NodeId,
  moduleId: ModuleId,
  isMirror: boolean,
  { elsewhere = [], lastPrimaries = [] }: Removals,
): RemovalFacts {
  const path = join(store.folder(moduleId), "quorum.json");
  return {
    isMoved: elsewhere.includes(moduleId),
    isMirror,
    durable: isMirror ? new QuorumStore(path, moduleId, nodeId).read().durable : null,
    recorded: lastPrimaries.find((last) => last.moduleId === moduleId),
    bootId: host.bootId(),
  };
}

const reasonFor = (...removal: Parameters<typeof factsOf>): string | null =>
  whyRetired(factsOf(...removal));

/** Whether this node is to run the machine of an uninstalled mirror from its next boot on. */
export async function keepsServing(
  store: ModuleStore,
  nodeId: NodeId,
  moduleId: ModuleId,
  removals: Removals,
): Promise<boolean> {
  // The records are then those of an earlier module of this name.
  if ((await store.read(moduleId))?.recordFirstStart !== undefined) return false;
  return getsStandaloneUnit(factsOf(store, nodeId, moduleId, true, removals));
}

/** The other node that was an uninstalled mirror's primary, as far as this node has learned. */
export function otherLastPrimary(
  stateDirectory: string,
  nodeId: NodeId,
  moduleId: ModuleId,
): NodeId | null {
  const store = new ModuleStore(stateDirectory, new Map());
  const primary = factsOf(store, nodeId, moduleId, true, {}).durable?.primary ?? null;
  return primary === nodeId ? null : primary;
}

function noticeOf(
  names: readonly string[],
  moduleId: ModuleId,
  reason: string,
  marker = moduleId,
): string {
  const more = names.length > NAMED_UNITS_MAX ? ` and ${names.length - NAMED_UNITS_MAX} more` : "";
  return (
    `${names.slice(0, NAMED_UNITS_MAX).join(", ")}${more} of ${moduleId} will not start on this node, ` +
    `because ${reason}. To use this copy anyway, run: rm ${retiredPath(marker)}`
  );
}

/** Records that this node has dealt with the module's removal. False if it had, or on a full disk. */
function recordRemoval(store: ModuleStore, moduleId: ModuleId): boolean {
  try {
    writeFileSync(join(store.folder(moduleId), "removal-checked"), "", { flag: "wx" });
    return true;
  } catch {
    return false;
  }
}

/** Warns once of an old copy that a release before 0.5.0 left. That release kept no list of its units. */
export function unblockedCopyWarning(
  store: ModuleStore,
  nodeId: NodeId,
  moduleId: ModuleId,
  removals: Removals,
): string | null {
  const path = join(store.folder(moduleId), "quorum.json");
  if (!existsSync(path) || store.isInstalled(moduleId)) return null;
  // The target of a move has such a record before it gets the module.
  if (new QuorumStore(path, moduleId, nodeId).read().durable?.epoch === 0) return null;
  if (!recordRemoval(store, moduleId)) return null;
  const reason = reasonFor(store, nodeId, moduleId, true, removals);
  return reason === null
    ? null
    : `an earlier release left a copy of ${moduleId} on this node, but ${reason}. A boot may start the application on old data: unless you use this copy, run systemctl disable --now UNIT for each of its units`;
}

/** Call it after the stop, and before the claims end. Returns notices of what was retired. */
export async function retireCopy(
  store: ModuleStore,
  nodeId: NodeId,
  moduleId: ModuleId,
  removals: Removals,
): Promise<readonly string[]> {
  const installed = await store.read(moduleId);
  recordRemoval(store, moduleId);
  // A module that was never started has not touched the application.
  if (installed?.recordFirstStart !== undefined) return [];
  const isMirror = installed === null || installed.config.mode === "mirror";
  const reason =
    reasonFor(store, nodeId, moduleId, isMirror, removals) ??
    (outdatedFileMarker(store.folder(moduleId)).isSet() ? OUTDATED_FILE : null);
  const retired = new RetiredUnits();
  const claims = reason === null ? [] : retired.claims("serving", moduleId);
  const superseded = retired.claims("superseded", moduleId);
  const units = [...claims, ...superseded].map(({ unit }) => unit);
  const containers: string[] = [];
  const notices: string[] = [];
  if (reason !== null && installed !== null) {
    const { config, folder } = installed;
    if (claims.length === 0)
      units.push(...(await stoppedUnits(namedUnits(config, join(folder, "bin")))));
    containers.push(...(await bootContainers(config)));
    notices.push(...(await clearDockerPolicies(config)));
  }
  const names = [...units.toSorted(), ...containers.map((id) => `container ${id.slice(0, 12)}`)];
  if (names.length === 0) return notices;
  const notice = noticeOf(names, moduleId, reason ?? "a later version has the current data");
  // A moved or superseded application continues elsewhere, whatever uses its directories next.
  const isMoved = removals.elsewhere?.includes(moduleId) === true;
  const mayReturn = installed !== null && !isMoved && superseded.length === 0;
  const directories = mayReturn ? replicatedPaths(installed.config) : [];
  retired.retire(moduleId, units, containers, notice, directories);
  await reloadUnits();
  return [notice, ...notices];
}

/** A version that drops units and directories uninstalls that part. Call it before its `prestart`. */
export async function retireDropped(
  store: ModuleStore,
  witness: Witness,
  nodeId: NodeId,
  { moduleId, config: previous }: InstalledModule,
  config: ModuleConfig,
): Promise<readonly string[]> {
  const directories = replicatedPaths(previous).filter(
    (old) => !replicatedPaths(config).some((path) => isInside(old, path)),
  );
  // Without this list, the new scripts may start any unit.
  const services = settingOf(config, "SERVICES");
  if (directories.length === 0 || services.length === 0) return [];
  const lastPrimaries = await recordedPrimary(witness, nodeId, moduleId);
  const reason = reasonFor(store, nodeId, moduleId, true, { lastPrimaries });
  if (reason === null) return [];
  const retired = new RetiredUnits();
  const claimed = retired.claims("serving", moduleId).map(({ unit }) => unit);
  const units = await unneededUnits(claimed, services);
  if (units.length === 0) return [];
  // The rest of the module is retired and reinstated independently. No module's name has a dot.
  const marker = `${moduleId}.dropped`;
  const cause = `${directories[0]} is no longer replicated, and ${reason}`;
  const notice = noticeOf(units.toSorted(), moduleId, cause, marker);
  retired.retire(marker, units, [], notice, directories);
  await reloadUnits();
  return [notice];
}

/** For the removal of the package, once the agent has stopped. Returns the notices. */
export async function retireAllCopies(stateDirectory: string): Promise<readonly string[]> {
  const store = new ModuleStore(stateDirectory, new Map());
  const identity = await loadIdentity(stateDirectory);
  const nodeId = identity.ok ? identity.value.nodeId : "";
  const installed = (await store.list()).flatMap((module) => (module.ok ? module.value : []));
  const modules = [...installed, ...new RetiredUnits().claims("serving")];
  const moduleIds = [...new Set(modules.map(({ moduleId }) => moduleId))];
  const lastPrimaries = identity.ok ? await excludePeers(store, identity.value, moduleIds) : [];
  const notices: string[] = [];
  for (const { moduleId, config } of installed) {
    const [folder, mounted] = [store.folder(moduleId), settingOf(config, "MOUNTED_FILES")];
    unmountStores(folder, mounted);
    notices.push(...(await copyBack(folder, mounted)));
  }
  for (const id of moduleIds)
    notices.push(...(await retireCopy(store, nodeId, id, { lastPrimaries })));
  return notices;
}
