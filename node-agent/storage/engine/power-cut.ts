/**
 * Remembers when this node crashed while a replication stream was running. A resync compares both
 * nodes' times (model/replication/superseded.ts). Without the record, it only raises more alarms.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod/mini";
import type { SyncPointId } from "#model/replication/change-record.ts";
import { readRecord, writeRecord } from "../../platform/atomic-file.ts";
import { bootId } from "../../platform/proc/host-state.ts";
import { readRecordNow } from "../change-log/change-store.ts";
import { ranAlone } from "../change-log/recovery.ts";
import { readMountRecord } from "../offline-changes/mount-record.ts";

const FILE = "power-cut";

const PowerCut = z.object({
  /** The last time that has reached the disk. */
  atMs: z.number(),
  /** The stream's last durable points, so that the record says nothing about a later stream. */
  points: z.array(z.string()),
  /** The copy may have later flushed writes. */
  hasServed: z.boolean(),
});
export type PowerCut = z.infer<typeof PowerCut>;

function stored(stateDirectory: string): PowerCut | null {
  const found = readRecord(join(stateDirectory, FILE));
  return PowerCut.safeParse(found.kind === "read" ? found.value : null).data ?? null;
}

function store(stateDirectory: string, cut: PowerCut): void {
  try {
    writeRecord(join(stateDirectory, FILE), cut);
  } catch {
    try {
      rmSync(join(stateDirectory, FILE), { force: true });
    } catch {
      // A node with a read-only state directory cannot keep its change log either.
    }
  }
}

export function powerCutAfter(stateDirectory: string, point: SyncPointId): PowerCut | null {
  const cut = stored(stateDirectory);
  return cut?.points.includes(point) ? cut : null;
}

/** Call before the new mount replaces the record of the previous one. */
export function recordPowerCut(stateDirectory: string, rootFds: readonly number[]): void {
  const mount = readMountRecord(stateDirectory);
  if (mount === null || mount.closedMs !== null || mount.bootId === bootId()) return;
  const log = readRecordNow(stateDirectory, rootFds);
  if (log.kind === "none" || log.isSameBoot || ranAlone(log.record)) return;
  const points = log.record.points.slice(log.record.partialPoints);
  // After a second crash without a resync, the mount has run for longer than the stream.
  if (points.length === 0 || powerCutAfter(stateDirectory, points.at(-1) ?? "") !== null) return;
  store(stateDirectory, { atMs: mount.lastSeenMs, points, hasServed: false });
}

/** Call before the node serves. */
export function markServedAfterPowerCut(stateDirectory: string): void {
  const cut = stored(stateDirectory);
  if (cut?.hasServed === false) store(stateDirectory, { ...cut, hasServed: true });
}
