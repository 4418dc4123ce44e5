import { join } from "node:path";
import type { ModuleEntry, NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import type { DurableState } from "#model/quorum/durable-state.ts";
import { dependsOnPeer } from "#model/quorum/members.ts";
import type { NodeId } from "#model/shared/ids.ts";
import { QuorumStore } from "../../cluster/identity/quorum-store.ts";

type Members = Pick<ModuleEntry, "id" | "nodes" | "move">;

/** During a move, the remaining node pairs with the target as soon as it holds the only current copy. */
function pairOf({ nodes, move }: Members, durable: DurableState | null): readonly NodeId[] {
  if (move === undefined || durable === null) return nodes;
  if (durable.nodeId === move.from || dependsOnPeer(durable, move.from)) return nodes;
  return [durable.nodeId, move.to].sort();
}

/** The nodes with which a mirror is opened. `folder` holds its state. */
export function pairToOpen(entry: Members, nodeId: NodeId, folder: string): readonly NodeId[] {
  if (entry.move === undefined) return entry.nodes;
  return pairOf(
    entry,
    new QuorumStore(join(folder, "quorum.json"), entry.id, nodeId).read().durable,
  );
}

/** Whether an open mirror needs another peer, and no longer depends on its current one. */
export function isPeerChangeDue(
  configuration: Pick<NodeConfiguration, "modules"> | null,
  durable: DurableState,
  peer: NodeId,
): boolean {
  const entry = configuration?.modules.find(({ id }) => id === durable.moduleId);
  if (entry?.mode !== "mirror" || durable.epoch === 0) return false;
  return !pairOf(entry, durable).includes(peer) && !dependsOnPeer(durable, peer);
}
