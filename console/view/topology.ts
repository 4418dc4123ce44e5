import type { ModuleOnNode, ModuleView } from "#model/contract/status/snapshot.ts";
import type { Tone } from "#model/states/node-state.ts";
import { resyncPercent } from "#model/states/resync-text.ts";
import { shareOf, shareText } from "./farm-view.ts";
import { bytesText, durationText } from "./format.ts";
import { appearanceOf, servingNodeOf } from "./node-appearance.ts";

export interface TopologyNode {
  readonly id: string;
  readonly shape: string;
  readonly word: string;
  readonly tone: Tone;
  /** The virtual IP, if this node holds it. */
  readonly address: string | null;
  /** The address label; the last known address if the state is stale. */
  readonly addressText: string;
  /** The share of a farm's new connections, 0 to 1; null if unknown or not a farm. */
  readonly share: number | null;
  /** If false, the line to the witness is dotted. */
  readonly reachesWitness: boolean;
}
export interface TopologyLink {
  readonly kind: "inSync" | "resync" | "broken" | "unknown";
  /** Two short lines at most. */
  readonly label: readonly string[];
  /** The source node of a running resync. */
  readonly from: string | null;
}
export interface Topology {
  readonly nodes: readonly TopologyNode[];
  /** Null for a module without replication. */
  readonly link: TopologyLink | null;
  /** Null for a module without a witness. */
  readonly witness: { readonly label: string } | null;
  /** The text alternative for screen readers. */
  readonly title: string;
}

/** With `isStale`, everything is labelled as last known instead of current. */
export function topologyOf(module: ModuleView, isStale: boolean): Topology {
  const isMirror = module.configuration.mode === "mirror";
  const nodes = module.nodes.map((node) => topologyNode(module, node, isStale));
  const link = isMirror && module.nodes.length === 2 ? linkOf(module, isStale) : null;
  const holder = nodes.find((node) => node.address !== null);
  const states = nodes.map((node) => `${node.id}: ${node.word}`).join("; ");
  const sentences = [
    isStale ? "Last known status: the control plane is unreachable." : "",
    module.why,
    `${states}.`,
    holder === undefined ? "" : `Virtual IP ${holder.address} is on ${holder.id}.`,
    link === null ? "" : `Replication: ${link.label.join(", ")}.`,
  ];
  return {
    nodes,
    link,
    witness: isMirror ? { label: witnessLabel(module) } : null,
    title: sentences.filter((sentence) => sentence !== "").join(" "),
  };
}

const witnessLabel = ({ witness }: ModuleView): string =>
  witness === null ? "no record yet" : `epoch ${witness.epoch}`;

function topologyNode(module: ModuleView, node: ModuleOnNode, isStale: boolean): TopologyNode {
  const { shape, word, tone } = appearanceOf(node);
  const address = addressOn(module, node);
  const isFarm = module.configuration.mode === "farm";
  const addressLabel = `${isStale ? "had" : "address"} ${address}`;
  const mirrorLabel = address === null ? "no virtual IP" : addressLabel;
  return {
    id: node.nodeId,
    shape,
    word: isStale ? `was ${word}` : word,
    tone: isStale ? "pending" : tone,
    address: isStale ? null : address,
    addressText: isFarm ? (isStale ? "" : shareText(module, node)) : mirrorLabel,
    share: isStale ? null : shareOf(module, node),
    reachesWitness: !node.silent && !isStale,
  };
}

/** Prefers the address on the node's interface, and falls back to the address driver's state. */
function addressOn(module: ModuleView, node: ModuleOnNode): string | null {
  const local = node.report?.vips.find((vip) => vip.present)?.address;
  if (local !== undefined && !node.silent) return local;
  const { address, wantedNode, state } = module.address;
  const isRouted = state === "confirmed" && (node.report?.vips.length ?? 0) === 0;
  return isRouted && wantedNode === node.nodeId ? address : null;
}

function linkOf(module: ModuleView, isStale: boolean): TopologyLink {
  if (isStale) return { kind: "unknown", label: ["unknown"], from: null };
  const target = module.nodes.find(({ report, silent }) => {
    return !silent && report?.replication?.resync != null;
  });
  if (target !== undefined) {
    const resync = target.report?.replication?.resync ?? null;
    const other = module.nodes.find(({ nodeId }) => nodeId !== target.nodeId);
    const from = (servingNodeOf(module) ?? other)?.nodeId ?? null;
    return { kind: "resync", label: resyncLabel(resync), from };
  }
  const reporting = module.nodes.filter((node) => !node.silent);
  const inSync = module.witness?.inSync ?? [];
  const isAttached =
    reporting.length === 2 &&
    reporting.every(({ report }) => report?.replication?.attached === true);
  if (isAttached && inSync.length >= 2) {
    const lags = reporting.map(({ report }) => report?.replication?.lagMs ?? 0);
    return {
      kind: "inSync",
      label: ["in sync", `lag ${durationText(Math.max(...lags))}`],
      from: null,
    };
  }
  if (isAttached) return { kind: "resync", label: ["joining"], from: null };
  const isRunning = reporting.some(({ report }) => report !== null && report.state !== "STOP");
  if (!isRunning || module.witness === null || module.witness.epoch === 0) {
    return { kind: "unknown", label: ["not running"], from: null };
  }
  return { kind: "broken", label: ["no replication"], from: null };
}

type Resync = NonNullable<
  NonNullable<NonNullable<ModuleOnNode["report"]>["replication"]>["resync"]
>;

const PHASE_LABELS: Readonly<Partial<Record<Resync["phase"], string>>> = {
  attaching: "starting live replication",
  recording: "recording as in sync",
};

function resyncLabel(resync: Resync | null): readonly string[] {
  if (resync === null) return ["resync"];
  const percent = `resync ${Math.floor(resyncPercent(resync) ?? 0)} %`;
  const phaseLabel = PHASE_LABELS[resync.phase];
  if (phaseLabel !== undefined) return [percent, phaseLabel];
  if (resync.bytesPerSecond === 0) return [percent, resync.phase];
  const leftMs = (1_000 * (resync.totalBytes - resync.doneBytes)) / resync.bytesPerSecond;
  return [percent, `${bytesText(resync.bytesPerSecond)}/s, ${durationText(leftMs)} left`];
}
