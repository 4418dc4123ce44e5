/** A module's nodes and their replication link, without what the module's reason already says. */
import type { ResyncProgress } from "#model/contract/agent/report.ts";
import type { ModuleOnNode, ModuleView, NodeView } from "#model/contract/status/snapshot.ts";
import { isServing } from "#model/states/lifecycle.ts";
import type { StateStyle } from "#model/states/node-state.ts";
import { resyncOf } from "#model/states/resync-text.ts";
import { stateViewOf } from "#model/states/state-view.ts";
import { memoryPercent } from "#model/usage/usage-points.ts";
import { shareText } from "./farm-view.ts";
import { capitalized } from "./form-text.ts";
import { ageText, durationText } from "./format.ts";
import { appearanceOf, servingNodeOf } from "./node-appearance.ts";

export interface TopologyNode extends StateStyle {
  readonly id: string;
  readonly isServing: boolean;
  /** What the node is doing; may be empty. */
  readonly activity: string;
  /** Empty without a current report. */
  readonly meters: readonly { readonly label: string; readonly percent: number }[];
}
export interface TopologyLink {
  readonly kind: "inSync" | "resync" | "broken" | "unknown";
  readonly label: readonly [title: string, detail?: string];
  /** `forth`: data flows from the first node to the second. */
  readonly direction?: "forth" | "back";
}
export interface Topology {
  readonly nodes: readonly TopologyNode[];
  /** Null for a module without replication. */
  readonly link: TopologyLink | null;
}

interface Sources {
  /** Of the cluster. */
  readonly nodes: readonly NodeView[];
  /** Everything is then labelled as last known instead of current. */
  readonly isStale: boolean;
  readonly nowMs: number;
}

export function topologyOf(module: ModuleView, sources: Sources): Topology {
  const isPair = module.configuration.mode === "mirror" && module.nodes.length === 2;
  return {
    nodes: module.nodes.map((node) => topologyNode(module, node, sources)),
    link: isPair ? linkOf(module, sources.isStale) : null,
  };
}

function topologyNode(module: ModuleView, node: ModuleOnNode, sources: Sources): TopologyNode {
  const appearance = appearanceOf(node);
  const word = appearance.word.replace(/ \d+ %$/, "");
  const base = { ...appearance, id: node.nodeId, word, isServing: false, activity: "", meters: [] };
  if (sources.isStale) return { ...base, word: `was ${word}`, tone: "pending" };
  if (node.silent) {
    const { receivedAtMs } = node;
    if (receivedAtMs === null) return base;
    return { ...base, activity: `Last report ${ageText(receivedAtMs, sources.nowMs)}` };
  }
  const usage = sources.nodes.find(({ id }) => id === node.nodeId)?.usage;
  const percents = { CPU: usage?.cpuPercent, Memory: usage && memoryPercent(usage) };
  return {
    ...base,
    isServing: runsApplication(node),
    activity: activityOf(module, node),
    meters: Object.entries(percents).flatMap(([label, percent]) =>
      percent == null ? [] : [{ label, percent: Math.round(percent) }],
    ),
  };
}

function runsApplication(node: ModuleOnNode): boolean {
  const { state, status, isReachable, isFenced, hasFailed } = stateViewOf(node);
  return isServing(state) && status === "Ready" && isReachable && !isFenced && hasFailed !== true;
}

function activityOf(module: ModuleView, node: ModuleOnNode): string {
  const { why = "", state, readiness } = node.report ?? {};
  const isRunning = runsApplication(node);
  if (isRunning && module.configuration.mode === "farm") {
    const share = shareText(module, node);
    if (share !== "unknown") return capitalized(share);
  }
  const isRoutine = module.health === "Protected" && !module.maintenance && readiness === "Ready";
  if (!isRoutine && !module.why.includes(why.replace(/\.$/, ""))) return why;
  if (isRunning) return "Runs the application";
  if (state !== "SECOND") return "";
  return readiness === "Ready" ? "Standing by" : "Cannot take over yet";
}

export const RESYNC_PHASES: Readonly<Record<ResyncProgress["phase"], string>> = {
  comparing: "comparing replicas",
  copying: "copying differences",
  attaching: "starting live replication",
  recording: "recording in-sync state at the witness",
};

function linkOf(module: ModuleView, isStale: boolean): TopologyLink {
  if (isStale) return { kind: "unknown", label: ["Replication unknown"] };
  const source = servingNodeOf(module);
  const flow: Pick<TopologyLink, "direction"> =
    source === null ? {} : { direction: source === module.nodes[0] ? "forth" : "back" };
  const resync = resyncOf(module.nodes);
  if (resync !== null) {
    const title = resync.kind === "full" ? "Full resync" : "Incremental resync";
    return { kind: "resync", label: [title, RESYNC_PHASES[resync.phase]], ...flow };
  }
  const reporting = module.nodes.filter((node) => !node.silent);
  const isAttached =
    reporting.length === 2 &&
    reporting.every(({ report }) => report?.replication?.attached === true);
  if (isAttached && (module.witness?.inSync.length ?? 0) >= 2) {
    const lagMs = Math.max(...reporting.map(({ report }) => report?.replication?.lagMs ?? 0));
    return { kind: "inSync", label: ["Replicating", `lag ${durationText(lagMs)}`], ...flow };
  }
  if (isAttached) return { kind: "resync", label: ["Joining"], ...flow };
  const isRunning = reporting.some(({ report }) => report !== null && report.state !== "STOP");
  const isExpected = isRunning && (module.witness?.epoch ?? 0) > 0;
  return { kind: isExpected ? "broken" : "unknown", label: ["No replication"] };
}
