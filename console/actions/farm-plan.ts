import type { ModuleOnNode, ModuleView } from "#model/contract/status/snapshot.ts";
import { servingNodes } from "../view/farm-view.ts";
import { listText } from "../view/format.ts";
import type { ActionIntent, ActionPlan } from "./action-plan.ts";

type FarmKind = "start" | "stop" | "restart" | "drain";
export const isFarmKind = (kind: ActionIntent["kind"]): kind is FarmKind =>
  kind === "start" || kind === "stop" || kind === "restart" || kind === "drain";

/** For modules without a primary: farm and light modules. */
export function planFarmAction(
  kind: FarmKind,
  node: string | null,
  module: ModuleView,
): Partial<ActionPlan> {
  const chosen = module.nodes.filter(({ nodeId }) => node === null || nodeId === node);
  switch (kind) {
    case "start":
      return planStart(chosen);
    case "stop":
      return planStop(chosen, module);
    case "restart":
      return planRestart(chosen, module);
    case "drain":
      return planDrain(chosen, module);
  }
}

const acceptsClients = ({ report }: ModuleOnNode): boolean =>
  report !== null && report.state !== "STOP" && (report.farm?.drain ?? null) === null;
const isStopped = ({ report }: ModuleOnNode): boolean => report?.state === "STOP";

const planStart = (chosen: readonly ModuleOnNode[]): Partial<ActionPlan> => ({
  level: "none",
  blocked: chosen.every(acceptsClients) ? "The module is already started." : null,
});

/** Describes where clients go while the chosen nodes are out of service. */
function clientImpact(chosen: readonly ModuleOnNode[], module: ModuleView): Partial<ActionPlan> {
  const remaining = servingNodes(module).filter(
    (node) => !chosen.includes(node) && acceptsClients(node),
  );
  if (remaining.length === 0) {
    const text =
      "No other node is serving: the service will be down until the module is started again.";
    return { level: "consequences", sentences: [text] };
  }
  const names = listText(remaining.map(({ nodeId }) => nodeId));
  return { level: "simple", sentences: [`New connections will go to ${names}.`] };
}

function planStop(chosen: readonly ModuleOnNode[], module: ModuleView): Partial<ActionPlan> {
  const { level = "simple", sentences = [] } = clientImpact(chosen, module);
  return {
    level,
    blocked: chosen.every(isStopped) ? "The module is already stopped." : null,
    sentences: [
      ...sentences,
      "Existing connections have until the module's drain timeout to finish.",
    ],
  };
}

function planRestart(chosen: readonly ModuleOnNode[], module: ModuleView): Partial<ActionPlan> {
  const blocked = chosen.some((node) => node.report?.state === "UP")
    ? null
    : "The module is not running on the selected nodes.";
  if (chosen.length === 1) return { ...clientImpact(chosen, module), blocked };
  return {
    blocked,
    sentences: [
      "Rolling restart: each node in turn is drained, restarted and returned to service.",
      "The restart is aborted if a node fails to return to service.",
    ],
  };
}

function planDrain(chosen: readonly ModuleOnNode[], module: ModuleView): Partial<ActionPlan> {
  const { level = "simple", sentences = [] } = clientImpact(chosen, module);
  const [node] = chosen;
  const isDrained = node === undefined || !acceptsClients(node);
  return {
    level,
    blocked: isDrained ? "The node is already drained." : null,
    sentences: [
      ...sentences,
      "The application keeps serving existing connections. Start the node to accept new ones again.",
    ],
  };
}
