import {
  HISTORY_POINTS_MAX,
  type ReplicationHistory,
} from "#model/contract/diagnostics/replication-history.ts";
import type { Measure } from "#model/diagnostics/history-points.ts";

export interface Line {
  readonly nodeId: string;
  /** The node's position, which keeps its colour the same in every chart. */
  readonly nodeIndex: number;
  /** A line breaks where nothing was measured. */
  readonly segments: readonly (readonly { readonly x: Date; readonly y: number }[])[];
}

/** One line per node that measured anything; each value is drawn across its whole interval. */
export function linesOf({ nodes, fromMs, toMs }: ReplicationHistory, measure: Measure): Line[] {
  const toleranceMs = (toMs - fromMs) / HISTORY_POINTS_MAX;
  const lines = nodes.map(({ nodeId, points }, nodeIndex) => {
    const segments: { x: Date; y: number }[][] = [];
    let endMs = -Infinity;
    for (const { atMs, spanMs, [measure]: y } of points) {
      if (y === null) continue;
      const startMs = Math.max(fromMs, atMs - spanMs);
      if (startMs - endMs > toleranceMs) segments.push([{ x: new Date(startMs), y }]);
      segments.at(-1)?.push({ x: new Date(Math.min(atMs, toMs)), y });
      endMs = atMs;
    }
    return { nodeId, nodeIndex, segments };
  });
  return lines.filter(({ segments }) => segments.length > 0);
}
