import type { NodeCommand } from "../contract/agent/commands.ts";

/**
 * Whether a command must be rejected if the primary changed after it was issued. A plain start is
 * not: starting one node may itself begin an epoch before the command reaches the other node.
 */
export function dependsOnEpoch({
  kind,
  node,
  dataFrom,
}: Pick<NodeCommand, "kind" | "node" | "dataFrom">): boolean {
  switch (kind) {
    case "start":
      return dataFrom !== undefined;
    case "stop":
      return node !== undefined;
    case "maintenance-on":
    case "maintenance-off":
      return false;
    default:
      return true;
  }
}
