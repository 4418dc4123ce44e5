/** The progress of a resync for status and the console. The primary reports it. */
import type { ResyncProgress } from "../contract/agent/report.ts";
import type { ModuleOnNode } from "../contract/status/snapshot.ts";
import { bytesText, durationText } from "../shared/quantity-text.ts";

export function resyncOf(nodes: readonly ModuleOnNode[]): ResyncProgress | null {
  const source = nodes.find(({ silent, report }) => !silent && report?.replication?.resync != null);
  return source?.report?.replication?.resync ?? null;
}

export function resyncPercent(resync: ResyncProgress | null): number | null {
  if (resync === null) return null;
  return Math.min(100, (100 * resync.doneBytes) / Math.max(1, resync.totalBytes));
}

/** For example `5.2 GiB left, 60.0 MiB/s, about 1 min`. Unknown parts are left out. */
export function resyncRemainderText(resync: ResyncProgress): string {
  const { doneBytes, totalBytes, bytesPerSecond, secondsLeft } = resync;
  const parts: string[] = [];
  if (totalBytes > doneBytes) parts.push(`${bytesText(totalBytes - doneBytes)} left`);
  if (bytesPerSecond > 0) parts.push(`${bytesText(bytesPerSecond)}/s`);
  if (secondsLeft) parts.push(`about ${durationText(1000 * secondsLeft)}`);
  return parts.join(", ");
}
