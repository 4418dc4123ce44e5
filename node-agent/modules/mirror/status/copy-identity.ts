import type { ReplicationFacts } from "#model/contract/agent/report.ts";
import { copyDate } from "#model/directories/generation.ts";
import { encodeIdentity } from "#model/directories/reported-identity.ts";
import { type DurableState, isInherited } from "#model/quorum/durable-state.ts";
import type { DirectoryRecords } from "../../../storage/directories/records.ts";
import type { CopyCheck } from "../quorum/copy-check.ts";

export type CopyIdentity = Pick<ReplicationFacts, "identities" | "currentAtMs">;

export function copyIdentity(
  durable: DurableState,
  { findings }: Pick<CopyCheck, "findings">,
  trees: readonly string[],
  records: DirectoryRecords | null,
): CopyIdentity {
  const marks = findings ?? trees.map((path) => records?.[path]?.mark);
  const currentAtMs = copyDate(marks.map((mark) => mark?.generation));
  const isLastPrimary =
    durable.primary === durable.nodeId && (!durable.outdated || isInherited(durable));
  const identities: Record<string, string> = {};
  for (const path of trees) {
    const identity = encodeIdentity(records?.[path]);
    if (identity === null) return { currentAtMs };
    identities[path] = identity;
  }
  // A replacement fences the old primary by taking its disk, so without one there is no identity.
  return isLastPrimary && trees.length > 0 ? { currentAtMs, identities } : { currentAtMs };
}
