import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import type { NodeId } from "#model/shared/ids.ts";

export type SwitchInputs = {
  readonly nodeId: NodeId;
  readonly rollout: ModuleEntry["rollout"];
  /** This node's start step of the version change has arrived. */
  readonly isOrdered: boolean;
  /** The mirror's peer runs the configured version, and this node is not the primary. */
  readonly isBehindPeer: boolean;
  /** The agent started, or a command named this node, since the last whole-module command. */
  readonly isHeld: boolean;
};

/** When a node that runs another version switches to the configured one. */
export function switchTime(facts: SwitchInputs): "now" | "whenStopped" | "onCommand" {
  if (facts.isOrdered || facts.isBehindPeer) return "now";
  // An early release stored no rollout, and its version may still be pending.
  if (facts.rollout === undefined) return facts.isHeld ? "onCommand" : "whenStopped";
  return facts.rollout.includes(facts.nodeId) ? "onCommand" : "now";
}
