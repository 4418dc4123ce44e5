/**
 * A vote's events can be stored in the witness record by the write that commits the vote. The node
 * then need not wait for the event log, and a crash after the commit loses nothing.
 */
import * as z from "zod/mini";
import { WitnessRowSchema } from "#model/contract/agent/votes.ts";
import { Severity } from "#model/contract/status/events.ts";
import { Collection } from "../../state/collection.ts";
import type { ClusterEvents } from "../../state/event-log.ts";
import type { RecordStore } from "../../state/ports.ts";

/** A vote that would exceed this writes its events to the log itself. */
export const OUTBOX_MAX = 32;

const VoteEvent = z.object({
  kind: z.string(),
  severity: Severity,
  text: z.string(),
  moduleId: z.string(),
  nodeId: z.optional(z.string()),
  data: z.optional(z.record(z.string(), z.union([z.string(), z.number(), z.null()]))),
  atMs: z.number(),
  dedupeKey: z.string(),
});
export type VoteEvent = z.infer<typeof VoteEvent>;

const StoredRow = z.intersection(
  WitnessRowSchema,
  z.object({ outbox: z.optional(z.array(VoteEvent)) }),
);
export type StoredRow = z.infer<typeof StoredRow>;

export const witnessRows = (records: RecordStore): Collection<StoredRow> =>
  new Collection(records, "witness", StoredRow);

export const logVoteEvents = (
  log: ClusterEvents,
  clusterId: string,
  events: readonly VoteEvent[],
): Promise<void> =>
  log.append(
    clusterId,
    events.map((event) => ({ ...event, actor: "witness", offsetErrMs: 0 })),
  );

/** Moves a cluster's pending events to its log. Safe to repeat and to run concurrently. */
export async function flushOutboxes(
  { records, events }: { readonly records: RecordStore; readonly events: ClusterEvents },
  clusterId: string,
): Promise<void> {
  const rows = witnessRows(records);
  for (const { id, version, value } of await rows.list(clusterId)) {
    const { outbox = [], ...row } = value;
    if (outbox.length === 0) continue;
    await logVoteEvents(events, clusterId, outbox);
    // After a conflict with a concurrent vote, the next flush empties the outbox.
    await rows.write(clusterId, id, version, row);
  }
}
