/** What a cluster's nodes and a module support. The console offers, and the API accepts, only that. */
import type { AgentCapability } from "../contract/agent/capabilities.ts";
import type { ModuleReport } from "../contract/agent/report.ts";
import type { ModuleEntry } from "../contract/cluster/configuration.ts";
import type { NodeView } from "../contract/status/snapshot.ts";

export type ModuleAction = "rehearse" | "sync" | "add" | "ignore";
/** `template`: creating a module from a template, each of which controls the node's services. */
export type ClusterAction = "patch" | "upgrade" | "protect" | "template" | "addNode";
export type CapableNode = Pick<NodeView, "id" | "capabilities">;
type ModuleFacts = {
  readonly id: string;
  readonly configuration: Pick<ModuleEntry, "mode" | "nodes">;
  readonly nodes: readonly { report: Pick<ModuleReport, "machine" | "namesNoUnit"> | null }[];
};

/** An agent has these only as a systemd service on Linux. */
const REQUIRED: Readonly<Partial<Record<ModuleAction | ClusterAction, AgentCapability>>> = {
  rehearse: "rehearsal",
  sync: "manifest",
  patch: "patch",
  upgrade: "patch",
};

export const IN_PLAYGROUND = "this cluster is a playground, whose nodes share one machine";

export const isPlayground = (nodes: readonly CapableNode[]): boolean =>
  nodes.some(({ capabilities }) => capabilities?.includes("playground"));

/** Null if the nodes support the action. A node whose capabilities are unknown rules nothing out. */
export function whyUnsupported(
  action: ModuleAction | ClusterAction,
  nodes: readonly CapableNode[],
): string | null {
  if (isPlayground(nodes)) return IN_PLAYGROUND;
  const required = REQUIRED[action];
  const unfit =
    required && nodes.find(({ capabilities }) => capabilities?.includes(required) === false);
  return unfit ? `${unfit.id} must run its agent as a systemd service on Linux` : null;
}

/** Null if the module and its own nodes support the action. */
export function whyUnsupportedFor(
  action: ModuleAction,
  nodes: readonly CapableNode[],
  { id, configuration, nodes: states }: ModuleFacts,
): string | null {
  const isPath = action === "add" || action === "ignore";
  if (configuration.mode !== "mirror")
    return `${id} is not a mirror, so it ${isPath ? "replicates no paths" : "has no standby"}`;
  if (action !== "rehearse" && states.some(({ report }) => report?.machine !== undefined))
    return `${id} is a machine, so every path inside it is already replicated`;
  if (action === "sync" && states.some(({ report }) => report?.namesNoUnit))
    return `${id} names no systemd unit: list its units in <errd>, with service="yes"`;
  return whyUnsupported(
    action,
    nodes.filter((node) => configuration.nodes.includes(node.id)),
  );
}
