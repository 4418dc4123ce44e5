/**
 * Retires this node's copy when a module or the package is removed. The agent does this, and not
 * `deconfig`, because an installed module keeps the scripts that it was created with.
 */
import { join } from "node:path";
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import type { ModuleId, NodeId } from "#model/shared/ids.ts";
import { retiredPath, whyRetired } from "#model/states/retirement.ts";
import { ModuleStore } from "../../cluster/configuration/module-store.ts";
import { loadIdentity } from "../../cluster/identity/identity-store.ts";
import { QuorumStore } from "../../cluster/identity/quorum-store.ts";
import { host } from "../../platform/host.ts";
import {
  bootContainers,
  namedUnits,
  reloadUnits,
  replicatedPaths,
  stoppedUnits,
} from "./application-units.ts";
import { RetiredUnits } from "./retired-units.ts";

const NAMED_UNITS_MAX = 5;

/** Call it after the stop, and before the claims end. Returns a notice if anything was retired. */
export async function retireCopy(
  store: ModuleStore,
  nodeId: NodeId,
  moduleId: ModuleId,
  { elsewhere = [], lastPrimaries = [] }: Pick<NodeConfiguration, "elsewhere" | "lastPrimaries">,
): Promise<string | null> {
  const installed = await store.read(moduleId);
  // A module that was never started has not touched the application.
  if (installed?.recordFirstStart !== undefined) return null;
  const isMirror = installed === null || installed.config.mode === "mirror";
  const path = join(store.folder(moduleId), "quorum.json");
  const isMoved = elsewhere.includes(moduleId);
  const reason = whyRetired({
    isMoved,
    isMirror,
    durable: isMirror ? new QuorumStore(path, moduleId, nodeId).read().durable : null,
    recorded: lastPrimaries.find((last) => last.moduleId === moduleId),
    bootId: host.bootId(),
  });
  const retired = new RetiredUnits();
  const claims = reason === null ? [] : retired.claims("serving", moduleId);
  const superseded = retired.claims("superseded", moduleId);
  const units = [...claims, ...superseded].map(({ unit }) => unit);
  const containers: string[] = [];
  if (reason !== null && installed !== null) {
    const { config, folder } = installed;
    if (claims.length === 0)
      units.push(...(await stoppedUnits(namedUnits(config, join(folder, "bin")))));
    containers.push(...(await bootContainers(config)));
  }
  const names = [...units.toSorted(), ...containers.map((id) => `container ${id.slice(0, 12)}`)];
  if (names.length === 0) return null;
  const more = names.length > NAMED_UNITS_MAX ? ` and ${names.length - NAMED_UNITS_MAX} more` : "";
  const notice =
    `${names.slice(0, NAMED_UNITS_MAX).join(", ")}${more} of ${moduleId} will not start on this node, ` +
    `because ${reason ?? "a later version has the current data"}. ` +
    `To use this copy anyway, run: rm ${retiredPath(moduleId)}`;
  // A moved or superseded application continues elsewhere, whatever uses its directories next.
  const mayReturn = installed !== null && !isMoved && superseded.length === 0;
  const directories = mayReturn ? replicatedPaths(installed.config) : [];
  retired.retire(moduleId, units, containers, notice, directories);
  await reloadUnits();
  return notice;
}

/** For the removal of the package, once the agent has stopped. Returns the notices. */
export async function retireAllCopies(stateDirectory: string): Promise<readonly string[]> {
  const store = new ModuleStore(stateDirectory, new Map());
  const identity = await loadIdentity(stateDirectory);
  const nodeId = identity.ok ? identity.value.nodeId : "";
  const installed = (await store.list()).flatMap((module) => (module.ok ? module.value : []));
  const modules = [...installed, ...new RetiredUnits().claims("serving")];
  const notices: (string | null)[] = [];
  for (const id of new Set(modules.map(({ moduleId }) => moduleId)))
    notices.push(await retireCopy(store, nodeId, id, {}));
  return notices.filter((notice) => notice !== null);
}
