import type { ModuleId, NodeId } from "#model/shared/ids.ts";
import type { Peering } from "../../cluster/peer/peering.ts";
import type { Accounts } from "../../platform/accounts.ts";
import { OwnerCheck } from "./data/owner-check.ts";
import type { OpenMirror } from "./open-mirror.ts";
import type { MirrorModule } from "./quorum/mirror-module.ts";

/** Connects an owner check to a mirror module and its peer, until the module leaves the peering. */
export function watchOwners(
  moduleId: ModuleId,
  { module, trees }: OpenMirror,
  { peerId, owners: exchange }: Peering,
  { nodeId, machine }: { nodeId: NodeId; machine: { readonly accounts?: Accounts } },
): OwnerCheck | null {
  if (machine.accounts === undefined) return null;
  const check = new OwnerCheck({
    accounts: machine.accounts,
    directories: trees,
    moduleId,
    nodeId,
    peerId,
    problems: module.problems,
    isPrimary: () => module.durable.primary === nodeId,
    settledState: () => settledState(module),
    publish: (owners) => exchange.publish(moduleId, owners),
  });
  exchange.join(moduleId, (owners) => void check.compare(owners));
  return check;
}

function settledState({ service, target, data, isFenced }: MirrorModule): string | null {
  const { state, runsScripts } = service.view;
  if (isFenced || runsScripts || state !== target.state) return null;
  return (state === "STOP" ? data.isClosed : target.isReady) ? state : null;
}
