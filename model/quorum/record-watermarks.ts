/** The witness records each node's watermark, a rising counter (watermarks.ts). A node that later
 * reports a lower value was restored from a snapshot. */
import type { NodeId } from "../shared/ids.ts";
import type { WitnessRecord } from "./record.ts";
import type { VoteRequest } from "./votes.ts";
import { inHistory, isBelow, watermarkOf, withWatermark } from "./watermarks.ts";

/**
 * Returns the same record if no watermark has risen. Watermarks only rise, so a late request is
 * harmless. Recording them does not raise the version, which would void the peer's open request.
 */
export function recordWatermarks(
  record: WitnessRecord,
  { watermarks: reported }: VoteRequest,
  nodes: readonly NodeId[],
): WitnessRecord {
  const { historyId } = record;
  const known = inHistory(record.watermarks, historyId);
  const watermarks = nodes.reduce(
    (marks, id) => withWatermark(marks, id, watermarkOf(reported, historyId, id)),
    known,
  );
  return watermarks === known ? record : { ...record, watermarks };
}

/** A request without a watermark is not checked, so an unsupported agent keeps its vote. */
export const isBehindRecord = (record: WitnessRecord, { nodeId, reached }: VoteRequest): boolean =>
  reached !== undefined &&
  isBelow(reached, watermarkOf(record.watermarks, record.historyId, nodeId));
