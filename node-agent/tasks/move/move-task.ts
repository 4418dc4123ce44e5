/** Checks the source and the target of a mirror's move, and prepares the target. */

import { join } from "node:path";
import type { MovePrepareOrder, TargetFacts, TargetQuestion } from "#model/contract/jobs/moves.ts";
import { freshDurableState } from "#model/quorum/durable-state.ts";
import type { ModuleId, NodeId } from "#model/shared/ids.ts";
import type { PortCheck } from "../../cluster/checks/port-check.ts";
import type { ModuleStore } from "../../cluster/configuration/module-store.ts";
import { type ControlPlaneClient, describeFailure } from "../../cluster/control-plane/client.ts";
import { QuorumStore } from "../../cluster/identity/quorum-store.ts";
import type { ConfigurationScripts } from "../../modules/lifecycle/configuration-scripts.ts";
import type { HostedModule } from "../../modules/lifecycle/hosted-module.ts";
import { HostedMirror } from "../../modules/mirror/hosted-mirror.ts";
import { checkAddresses } from "../../modules/mirror/status/local-preflight.ts";
import { fullWantedMarker } from "../../storage/change-log/incomplete-marker.ts";
import { removeLoneCopy, removeSyncPointXattr } from "../../storage/root-xattrs.ts";
import type { NodeTask } from "../node-task.ts";
import { checkTarget } from "./check-target.ts";
import { measureCopy } from "./measure-copy.ts";

type MoveDependencies = {
  readonly nodeId: NodeId;
  readonly bootId: string;
  readonly modules: ModuleStore;
  readonly client: Pick<ControlPlaneClient, "archive">;
  readonly portCheck: Pick<PortCheck, "blockedPortsOf">;
  readonly reload?: (() => void) | undefined;
};

type Host = {
  readonly modules: ReadonlyMap<ModuleId, HostedModule>;
  readonly configuredModules: readonly ModuleId[];
  readonly scripts: ConfigurationScripts;
};

export const moveTask = (dependencies: MoveDependencies, host: () => Host): NodeTask => ({
  questions: {
    moveSource({ moduleId, peer }) {
      const hosted = host().modules.get(moduleId);
      if (!(hosted instanceof HostedMirror)) throw new Error(`${moduleId} is not running`);
      if (dependencies.reload === undefined)
        throw new Error("its agent has no guard and cannot reload");
      return withBlockedPorts(dependencies, peer, measureCopy(hosted.trees));
    },
    moveTarget(request) {
      requireUninstalled(host(), request.module.id);
      return withBlockedPorts(
        dependencies,
        request.peer,
        checkModule(dependencies, host(), request),
      );
    },
  },
  orders: {
    movePrepare(order) {
      requireUninstalled(host(), order.moduleId);
      markOutdated(dependencies, order);
      return true;
    },
  },
});

async function withBlockedPorts<Facts>(
  { portCheck }: MoveDependencies,
  peer: NodeId | undefined,
  pending: Promise<Facts>,
): Promise<Facts> {
  if (peer === undefined) return await pending;
  const [facts, blockedPorts] = await Promise.all([pending, portCheck.blockedPortsOf(peer)]);
  return { ...facts, blockedPorts };
}

function requireUninstalled({ modules, configuredModules }: Host, moduleId: ModuleId): void {
  if (modules.has(moduleId) || configuredModules.includes(moduleId)) {
    throw new Error(`it has not finished uninstalling ${moduleId}`);
  }
}

function markOutdated(
  { nodeId, bootId, modules }: MoveDependencies,
  { moduleId, paths }: MovePrepareOrder,
): void {
  // Votes and change logs from an earlier membership are not valid for the new pair.
  const folder = modules.folder(moduleId);
  fullWantedMarker(folder).set();
  new QuorumStore(join(folder, "quorum.json"), moduleId, nodeId).write(
    freshDurableState(moduleId, nodeId, bootId, true),
  );
  // Otherwise the resync would report the differences of an old copy as lost writes.
  for (const path of paths) removeSyncPointXattr(path);
  // By ordering the move, the operator has chosen the source's history.
  for (const path of paths) removeLoneCopy(path);
}

async function checkModule(
  { client, modules }: MoveDependencies,
  { scripts }: Host,
  { module, timers, isAddressRouted, source, isBeforeSync }: TargetQuestion,
): Promise<TargetFacts> {
  const archive = await client.archive(module);
  if (!archive.ok) throw new Error(describeFailure(archive.error));
  const loaded = await modules.validate(module, archive.value, timers);
  if (!loaded.ok) throw new Error(loaded.error);
  const { config } = loaded.value;
  const rejection = isBeforeSync ? null : await scripts.check(module.id, loaded.value);
  const addresses = config.mode === "mirror" ? checkAddresses(config, isAddressRouted) : [];
  const { obstacles, occupied } = await checkTarget(
    isBeforeSync ? { ...source, owners: [] } : source,
  );
  const all = [rejection ?? [], addresses.map(({ text }) => text), obstacles].flat();
  return { obstacles: all.map((text) => text.slice(0, 500)), occupied };
}
