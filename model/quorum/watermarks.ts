/**
 * A node that is restored from a snapshot cannot detect that from its own disks, but the other
 * voters can. Each node raises a durable counter as its copy changes, and publishes a value only
 * after saving it. If any voter knows a higher value than the node itself, the node was restored.
 */

import type { Epoch, NodeId } from "../shared/ids.ts";
import type { LoneWrites } from "./divergence.ts";

/** A tuple, because heartbeats are short of space. Ordered by epoch, then by count. */
export type Watermark = readonly [epoch: Epoch, count: number];

/** The highest watermark known of each node. Those of different histories are not comparable. */
export type Watermarks = {
  readonly historyId: string | null;
  readonly nodes: readonly { readonly nodeId: NodeId; readonly mark: Watermark }[];
  /** Only in a node's own file (node/lone-writes.ts). Since 0.6.0. */
  readonly lone?: LoneWrites | undefined;
};

export const NO_WATERMARKS: Watermarks = { historyId: null, nodes: [] };
export const LOWEST: Watermark = [0, 0];

export const isBelow = (a: Watermark, b: Watermark): boolean =>
  a[0] === b[0] ? a[1] < b[1] : a[0] < b[0];

export const highest = (marks: readonly Watermark[]): Watermark =>
  marks.reduce((a, b) => (isBelow(a, b) ? b : a), LOWEST);

export function watermarkOf(
  marks: Watermarks | undefined,
  historyId: string | null,
  nodeId: NodeId,
): Watermark {
  if (marks?.historyId !== historyId) return LOWEST;
  return marks.nodes.find((node) => node.nodeId === nodeId)?.mark ?? LOWEST;
}

/** Returns the same object unless `mark` is higher. */
export function withWatermark(marks: Watermarks, nodeId: NodeId, mark: Watermark): Watermarks {
  if (!isBelow(watermarkOf(marks, marks.historyId, nodeId), mark)) return marks;
  const others = marks.nodes.filter((node) => node.nodeId !== nodeId);
  return { ...marks, nodes: [...others, { nodeId, mark }] };
}

export const inHistory = (marks: Watermarks | undefined, historyId: string | null): Watermarks =>
  marks?.historyId === historyId ? marks : { historyId, nodes: [] };
