/** Maps a node's report to the icon, label and tone defined in model/states. */
import type { ModuleOnNode, ModuleView } from "#model/contract/status/snapshot.ts";
import { isServing } from "#model/states/lifecycle.ts";
import { describeNodeState, type StateStyle, type Tone } from "#model/states/node-state.ts";
import { stateViewOf } from "#model/states/state-view.ts";

const NO_REPORT: StateStyle = {
  shape: "?",
  word: "no report yet",
  tone: "pending",
  help: "This node has not reported the module's status yet.",
};

export function appearanceOf(node: ModuleOnNode): StateStyle {
  return node.report === null ? NO_REPORT : describeNodeState(stateViewOf(node));
}

/** The node that reports that it is serving clients. */
export function servingNodeOf(module: ModuleView): ModuleOnNode | null {
  const serving = module.nodes.find(
    ({ report, silent }) =>
      report !== null && !silent && isServing(report.state) && report.quorum?.fenced !== true,
  );
  return serving ?? null;
}

export const INDICATOR_OF_TONE = {
  success: "success",
  info: "info",
  warning: "warning",
  error: "error",
  stopped: "stopped",
  pending: "pending",
  progress: "in-progress",
} as const satisfies Readonly<Record<Tone, string>>;
