import type { ReplicationFacts, ReplicationTraffic } from "#model/contract/agent/report.ts";
import type { ModuleOnNode, ModuleView } from "#model/contract/status/snapshot.ts";
import type { Tone } from "#model/states/node-state.ts";
import { bytesText, durationText, elapsedText, listText } from "./format.ts";

export type ReplicationEntry = {
  readonly nodeId: string;
  readonly stream: { readonly text: string; readonly tone: Tone };
  /** In display order. */
  readonly facts: readonly { readonly label: string; readonly text: string }[];
  /** The acknowledgement latency histogram, with shares from 0 to 1. Empty without samples. */
  readonly waits: readonly {
    readonly label: string;
    readonly share: number;
    readonly count: number;
  }[];
};

/** Omits unreachable nodes, whose reports are outdated. */
export function replicationOf(module: ModuleView, nowMs: number): readonly ReplicationEntry[] {
  return module.nodes.flatMap(({ nodeId, report, silent }: ModuleOnNode) => {
    const replication = report?.replication ?? null;
    if (replication === null || silent) return [];
    const traffic = replication.traffic ?? null;
    const isPrimary = report?.quorum?.primary === nodeId;
    return [
      {
        nodeId,
        stream: streamOf(replication, nowMs),
        facts: [
          ...trafficFacts(traffic),
          ...(isPrimary ? backlogFacts(replication) : []),
          { label: "Directories", text: listText(replication.trees) },
        ],
        waits: waitsOf(traffic),
      },
    ];
  });
}

function streamOf(replication: ReplicationFacts, nowMs: number): ReplicationEntry["stream"] {
  if (replication.resync !== null) return { text: "resyncing", tone: "progress" };
  if (!replication.attached) {
    return replication.halfWritten === true
      ? { text: "disconnected, replica inconsistent", tone: "warning" }
      : { text: "disconnected", tone: "stopped" };
  }
  const since = replication.attachedSinceMs ?? null;
  const age = since === null ? "" : ` for ${elapsedText(since, nowMs)}`;
  return { text: `connected${age}`, tone: "success" };
}

function trafficFacts(traffic: ReplicationTraffic | null): ReplicationEntry["facts"] {
  if (traffic === null) return [];
  const { acknowledgement, sentBytesPerSecond: sent } = traffic;
  const atMost = (ms: number | null): string => (ms === null ? "over 16 s" : waitText(ms));
  return [
    { label: "Operations", text: `${rateText(traffic.operationsPerSecond)}/s` },
    { label: "Written", text: `${bytesText(traffic.bytesPerSecond)}/s` },
    ...(sent === undefined ? [] : [{ label: "Sent", text: `${bytesText(sent)}/s` }]),
    {
      label: "Acknowledgement latency",
      text:
        acknowledgement === null
          ? "no samples"
          : `p50 ${atMost(acknowledgement.medianMs)}, p99 ${atMost(acknowledgement.p99Ms)}`,
    },
  ];
}

function backlogFacts(replication: ReplicationFacts): ReplicationEntry["facts"] {
  const { alone } = replication;
  const isAlone = alone !== undefined && alone.changes > 0;
  return [
    { label: "Unacknowledged data", text: bytesText(replication.backlogBytes) },
    { label: "Replication lag", text: durationText(replication.lagMs) },
    ...(isAlone
      ? [
          {
            label: "Unreplicated changes",
            text: `${alone.changes} changes, ${bytesText(alone.bytes)} written`,
          },
        ]
      : []),
  ];
}

function waitsOf(traffic: ReplicationTraffic | null): ReplicationEntry["waits"] {
  const acknowledgement = traffic?.acknowledgement ?? null;
  if (acknowledgement === null) return [];
  return acknowledgement.buckets.map(({ upToMs, count }) => ({
    label: upToMs === null ? "over 16 s" : `up to ${waitText(upToMs)}`,
    share: count / acknowledgement.count,
    count,
  }));
}

/** `0.25 ms`, `32 ms`, `1.0 s`: finer than other durations, as most waits are short. */
const waitText = (ms: number): string =>
  ms < 1 ? `${Number(ms.toFixed(2))} ms` : durationText(ms);

const rateText = (perSecond: number): string =>
  perSecond >= 100 ? `${Math.round(perSecond)}` : `${Number(perSecond.toFixed(1))}`;
