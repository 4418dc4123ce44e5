/**
 * In-memory reference implementations of the store ports, for tests and simulations. They resolve
 * asynchronously like real stores, which exposes callers that assume otherwise.
 */
import { type BlobStore, type EventLog, LIST_MAX, type RecordStore } from "../../ports.ts";

interface StoredValue {
  version: number;
  text: string;
}

const byCodePoint = ([a]: [string, unknown], [b]: [string, unknown]): number =>
  a < b ? -1 : a > b ? 1 : 0;

export function memoryRecordStore(storeId: string): RecordStore {
  const partitions = new Map<string, Map<string, StoredValue>>();
  const partitionOf = (partition: string): Map<string, StoredValue> => {
    const found = partitions.get(partition) ?? new Map<string, StoredValue>();
    partitions.set(partition, found);
    return found;
  };
  return {
    storeId,
    async read({ partition, id }) {
      const stored = partitionOf(partition).get(id);
      return stored === undefined ? null : { id, ...stored };
    },
    async list(partition, after = "") {
      const later = [...partitionOf(partition)].filter(([id]) => id > after);
      const sorted = later.sort(byCodePoint).slice(0, LIST_MAX);
      return sorted.map(([id, stored]) => ({ id, ...stored }));
    },
    async write({ partition, id }, expectedVersion, text) {
      const stored = partitionOf(partition).get(id);
      if ((stored?.version ?? 0) !== expectedVersion) return false;
      partitionOf(partition).set(id, { version: expectedVersion + 1, text });
      return true;
    },
    async remove({ partition, id }, expectedVersion) {
      if (partitionOf(partition).get(id)?.version !== expectedVersion) return false;
      return partitionOf(partition).delete(id);
    },
  };
}

interface ClusterLog {
  lastSeq: number;
  entries: { seq: number; text: string; dedupeKey: string | null }[];
}

export function memoryEventLog(entriesMax: number): EventLog {
  const logs = new Map<string, ClusterLog>();
  const logOf = (clusterId: string): ClusterLog => {
    const found = logs.get(clusterId) ?? { lastSeq: 0, entries: [] };
    logs.set(clusterId, found);
    return found;
  };
  return {
    async append(clusterId, drafts) {
      const log = logOf(clusterId);
      const stored = [];
      for (const { text, dedupeKey } of drafts) {
        const isKnown = log.entries.some((entry) => entry.dedupeKey === dedupeKey);
        if (dedupeKey !== null && isKnown) continue;
        log.lastSeq += 1;
        log.entries.push({ seq: log.lastSeq, text, dedupeKey });
        stored.push({ seq: log.lastSeq, text });
      }
      log.entries.splice(0, log.entries.length - entriesMax);
      return stored;
    },
    async after(clusterId, after, limit) {
      const newer = logOf(clusterId).entries.filter((entry) => entry.seq > after);
      return newer.slice(0, limit).map(({ seq, text }) => ({ seq, text }));
    },
    async range(clusterId) {
      const { lastSeq, entries } = logOf(clusterId);
      return { firstSeq: entries[0]?.seq ?? lastSeq + 1, lastSeq };
    },
  };
}

export function memoryBlobStore(): BlobStore {
  const blobs = new Map<string, Uint8Array>();
  return {
    async put(sha256, bytes) {
      blobs.set(sha256, bytes);
    },
    async get(sha256) {
      return blobs.get(sha256) ?? null;
    },
    async remove(sha256) {
      blobs.delete(sha256);
    },
  };
}
