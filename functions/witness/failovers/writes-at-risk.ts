/** Derives a failover's possible data loss from the new primary's report at its promotion. */
import type { EventRecord } from "#model/contract/status/events.ts";
import type { FailoverPicture } from "#model/contract/status/failover.ts";
import { copyUncertainty, syncModeUncertainty } from "#model/quorum/copy-evidence.ts";

export function writesAtRisk(
  change: EventRecord,
  events: readonly EventRecord[],
  isAfterStop = false,
): Pick<FailoverPicture, "writesAtRisk" | "riskReason"> {
  const riskReason = riskReasonOf(change, events, isAfterStop);
  return riskReason === null ? { writesAtRisk: 0 } : { writesAtRisk: null, riskReason };
}

function riskReasonOf(
  change: EventRecord,
  events: readonly EventRecord[],
  isAfterStop: boolean,
): string | null {
  const { cause, epoch, toNode, restored } = change.data ?? {};
  if (restored !== undefined) return "a restore has replaced the data";
  if (cause === "force") return "forced by an operator";
  // No write was acknowledged before the first epoch.
  if (epoch === 1) return null;
  const node = String(toNode);
  const promotion = events.find(
    ({ kind, nodeId, data }) =>
      kind === "copyPromoted" && nodeId === node && data?.["epoch"] === epoch,
  );
  const { copy, sync } = promotion?.data ?? {};
  if (typeof copy !== "string" || typeof sync !== "string") {
    return `${node} has not reported the state of its copy`;
  }
  const isFlushed = isAfterStop || (cause === "release" && lastFlush(change, events) !== undefined);
  return copyUncertainty(node, copy) ?? (isFlushed ? null : syncModeUncertainty(node, sync));
}

/** The flush with which the old primary has ended its service. There is none if its disk has failed. */
export function lastFlush(
  change: EventRecord,
  events: readonly EventRecord[],
): EventRecord | undefined {
  const { epochBefore, fromNode } = change.data ?? {};
  // After an aborted switchover, the application runs again in the same epoch.
  const last = events.findLast(
    ({ kind, nodeId }) => nodeId === fromNode && (kind === "writesFlushed" || kind === "serviceUp"),
  );
  return last?.kind === "writesFlushed" && last.data?.["epoch"] === epochBefore ? last : undefined;
}
