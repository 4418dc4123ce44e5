/** Ranks the modules that need an operator and suggests actions. */

import type { ModuleView, NodeView } from "#model/contract/status/snapshot.ts";
import { CHECK_SERVICE } from "#model/states/check-service.ts";
import { HEALTH_RANK } from "#model/states/module-health.ts";
import { jobAdvice } from "#model/states/safe-advice.ts";
import { listText } from "./format.ts";
import { servingNodeOf } from "./node-appearance.ts";

/** Worst first, then by name for a stable order. */
export const byUrgency = (a: ModuleView, b: ModuleView): number =>
  HEALTH_RANK[a.health] - HEALTH_RANK[b.health] || a.id.localeCompare(b.id);

/** Stopped and recovering modules need no attention. */
export const needsAttention = ({ health }: ModuleView): boolean =>
  HEALTH_RANK[health] <= HEALTH_RANK.Unprotected;

export interface ClusterNumbers {
  readonly protectedModules: number;
  readonly modules: number;
  readonly attention: number;
  readonly nodesOnline: number;
  readonly nodes: number;
  /** The highest replication lag; null if no replication is connected. */
  readonly lagMs: number | null;
}

export function clusterNumbers(
  modules: readonly ModuleView[],
  nodes: readonly NodeView[],
): ClusterNumbers {
  const lags = modules
    .flatMap((module) => module.nodes)
    .filter(({ silent, report }) => !silent && report?.replication?.attached === true)
    .map(({ report }) => report?.replication?.lagMs ?? 0);
  return {
    protectedModules: modules.filter(({ health }) => health === "Protected").length,
    modules: modules.length,
    attention: modules.filter(needsAttention).length,
    nodesOnline: nodes.filter((node) => !node.silent).length,
    nodes: nodes.length,
    lagMs: lags.length === 0 ? null : Math.max(...lags),
  };
}

export interface SuggestedAction {
  readonly label: string;
  readonly kind: "start" | "switchover";
  readonly node: string | null;
}

/** The action of the primary button; null if the operator can only wait. */
export function suggestedAction(module: ModuleView): SuggestedAction | null {
  if ((module.job ?? module.failedRestore) !== undefined) return null;
  const reported = module.nodes.filter(({ report, silent }) => report !== null && !silent);
  const stopped = reported.filter(({ report }) => report?.state === "STOP");
  switch (module.mayBeDown ? "Down" : module.health) {
    case "Protected":
      return module.configuration.mode === "mirror"
        ? { label: "Switch over", kind: "switchover", node: null }
        : null;
    case "Stopped":
      return { label: "Start", kind: "start", node: null };
    case "Unprotected":
    case "Down": {
      if (
        stopped.length === module.nodes.length ||
        isFirstStart(module) ||
        awaitsAddedData(module)
      ) {
        return { label: "Start", kind: "start", node: null };
      }
      const [first] = [...stopped, ...reported.filter(isDrained)];
      if (first === undefined) return null;
      return { label: `Start on ${first.nodeId}`, kind: "start", node: first.nodeId };
    }
    default:
      return null;
  }
}

/** A farm node that an operator drained. A start ends the drain. */
const isDrained = ({ report }: ModuleView["nodes"][number]): boolean =>
  report?.farm?.drain != null && report.farm.drain.untilMs === null;

/** The mirror has never had a primary, so an operator must choose the node with the data. */
export const isFirstStart = (module: ModuleView): boolean =>
  module.configuration.mode === "mirror" &&
  (module.witness === null || module.witness.epoch === 0) &&
  servingNodeOf(module) === null;

/** No node serves until an operator names the node with the data of an added path. */
export const awaitsAddedData = (module: ModuleView): boolean =>
  servingNodeOf(module) === null &&
  module.nodes.some(({ problems }) => problems?.some(({ code }) => code === "directoryAdded"));

/** Advice for recovery steps that have no button, or null. */
export function adviceFor(module: ModuleView): string | null {
  if (module.job !== undefined) return `${jobAdvice(module.job)}.`;
  // `why` has the remedy.
  if (module.failedRestore !== undefined) return null;
  const silent = module.nodes.filter((node) => node.silent).map(({ nodeId }) => nodeId);
  const inSync = module.witness?.inSync ?? [];
  switch (module.mayBeDown ? "Down" : module.health) {
    case "Unknown":
      return "Run mirrorfarm --local status on a node.";
    case "Unprotected":
      return silent.length === 0 ? null : `Bring ${listText(silent)} back online.`;
    case "Down": {
      const missing = inSync.filter((node) => silent.includes(node));
      if (missing.length === 0 || missing.length < inSync.length) return null;
      return (
        `Bring ${listText(missing)} back online: no other node is known to have all acknowledged writes. ` +
        `If that is impossible, ${CHECK_SERVICE}. Only if it is down, power ${listText(missing)} off and force another node to primary (Actions), which may lose writes.`
      );
    }
    default:
      return null;
  }
}
