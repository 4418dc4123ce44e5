import { restoreOfReason } from "#model/backup/restore-reason.ts";
import type { WitnessRecord } from "#model/quorum/record.ts";
import type { VoteDecision, VoteRequest } from "#model/quorum/votes.ts";
import { oneSentence } from "#model/shared/one-sentence.ts";
import type { VoteEvent } from "./outbox.ts";

const SEVERITY = { critical: "C", event: "S", info: "I" } as const;
type Draft = Omit<VoteEvent, "moduleId" | "atMs" | "dedupeKey">;

export function voteEvents(
  previous: WitnessRecord | null,
  decision: VoteDecision,
  request: VoteRequest,
  atMs: number,
): readonly VoteEvent[] {
  const { moduleId } = request;
  const reports = decision.effects
    .filter((effect) => effect.kind === "report")
    .map(
      ({ severity, text }): Draft => ({
        kind: "witnessReported",
        severity: SEVERITY[severity],
        text,
      }),
    );
  return [...reports, ...recordChanges(previous, decision, request)].map((draft, index) => ({
    ...draft,
    moduleId,
    atMs,
    dedupeKey: `vote/${moduleId}/${decision.record?.version}/${atMs}/${index}`,
  }));
}

function recordChanges(
  previous: WitnessRecord | null,
  { record, reason: text }: VoteDecision,
  request: VoteRequest,
): readonly Draft[] {
  if (record === null) return [];
  const { epoch, primary } = record;
  const inSync = record.inSync.join(",");
  const epochBefore = previous?.epoch ?? 0;
  if (epoch === epochBefore) {
    if (inSync === previous?.inSync.join(",")) return [];
    return [{ kind: "inSyncChanged", severity: "S", text, data: { epoch, inSync } }];
  }
  const cause = request.kind === "promote" && request.release !== null ? "release" : request.kind;
  const fromNode = previous?.primary ?? null;
  const data = {
    epochBefore,
    epoch,
    fromNode,
    toNode: primary,
    inSync,
    cause,
    ...restoreData(request),
  };
  const event: Draft = { kind: "epochChanged", severity: "S", text, data };
  return [primary === null ? event : { ...event, nodeId: primary }];
}

function restoreData(request: VoteRequest): Record<string, string> {
  if (request.kind !== "force") return {};
  const restore = restoreOfReason(request.reason);
  if (restore === null) return {};
  return { restored: oneSentence(restore.text), job: restore.jobId, by: oneSentence(request.by) };
}
