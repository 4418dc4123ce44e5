/**
 * Estimates the data loss of forcing a node to be primary, from the witness record and the last
 * reports. Times are converted to the control plane's clock.
 */
import type { WitnessRow } from "#model/contract/agent/votes.ts";
import { type PossibleLoss, possibleLoss } from "#model/quorum/possible-loss.ts";
import { copiesDiffer } from "#model/states/copies-differ.ts";
import type { ReportRecord } from "../../state/records.ts";
import { isReportStale } from "../../witness/reports.ts";

export function lossOf(
  moduleId: string,
  nodeId: string,
  witness: WitnessRow | null,
  reports: ReadonlyMap<string, ReportRecord>,
  nowMs: number,
): PossibleLoss {
  const copies = [...reports].flatMap(([id, record]) => {
    const module = record.report.modules.find((entry) => entry.moduleId === moduleId);
    return module === undefined ? [] : [{ nodeId: id, record, module }];
  });
  const own = copies.find((entry) => entry.nodeId === nodeId);
  const quorum = own?.module.quorum ?? null;
  const outdatedAtMs = quorum?.outdatedSinceMs ?? null;
  const leftAtMs = witness?.leavers?.find((entry) => entry.nodeId === nodeId)?.atMs ?? null;
  const difference = copiesDiffer(
    copies.map((entry) => ({ nodeId: entry.nodeId, report: entry.module })),
  );
  return possibleLoss({
    node: nodeId,
    record:
      witness === null || witness.isRecovering || witness.primary === null
        ? null
        : {
            inSync: witness.inSync,
            primary: witness.primary,
            historyId: witness.historyId,
            leftAtMs,
          },
    own:
      own === undefined || quorum === null
        ? null
        : {
            epoch: quorum.epoch,
            historyId: quorum.copyHistoryId ?? null,
            outdated: quorum.outdated,
            reportedAtMs: own.record.receivedAtMs,
            isUnreachable: isReportStale(own.record, nowMs),
            hasLentVote: quorum.voteLent,
            isUnclean: quorum.unclean ?? false,
            copy: own.module.replication?.copy,
            sync: own.module.replication?.sync,
            differs: difference !== null && witness?.primary !== nodeId,
            isHalfWritten: own.module.replication?.halfWritten ?? false,
            fallbackAtMs: own.module.replication?.fallbackAtMs,
            outdatedSinceMs: outdatedAtMs === null ? null : outdatedAtMs + own.record.offsetMs,
          },
    alone: copies.flatMap((entry) => {
      const alone = entry.module.replication?.alone;
      if (entry.nodeId === nodeId || alone === undefined) return [];
      return [{ nodeId: entry.nodeId, ...alone, asOfMs: entry.record.receivedAtMs }];
    }),
  });
}
