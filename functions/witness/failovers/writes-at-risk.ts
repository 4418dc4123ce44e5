/** Derives a failover's possible data loss from the new primary's report at its promotion. */
import type { EventRecord } from "#model/contract/status/events.ts";
import type { FailoverPicture } from "#model/contract/status/failover.ts";
import { copyUncertainty, syncModeUncertainty } from "#model/quorum/copy-evidence.ts";

export function writesAtRisk(
  change: EventRecord,
  events: readonly EventRecord[],
): Pick<FailoverPicture, "writesAtRisk" | "riskReason"> {
  const riskReason = riskReasonOf(change, events);
  return riskReason === null ? { writesAtRisk: 0 } : { writesAtRisk: null, riskReason };
}

function riskReasonOf(change: EventRecord, events: readonly EventRecord[]): string | null {
  const { cause, epoch, toNode } = change.data ?? {};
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
  // A primary releases its role only after the secondary has flushed everything.
  return (
    copyUncertainty(node, copy) ?? (cause === "release" ? null : syncModeUncertainty(node, sync))
  );
}
