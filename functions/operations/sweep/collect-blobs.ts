/** Deletes the blobs that no stored version and no running job uses. */

import { setImmediate } from "node:timers/promises";
import * as z from "zod/mini";
import { ARCHIVE_BYTES_MAX } from "#model/contract/cluster/configuration.ts";
import { Collection, type Versioned } from "../../state/collection.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { EVERYWHERE } from "../../state/records.ts";
import {
  type BlobRecord,
  blobRecords,
  deleteBlob,
  GRACE_MS,
} from "../../state/uploads/blob-records.ts";
import { archivesOf } from "../../state/uploads/quota.ts";
import { runningFleetJobs } from "../jobs/engine/job-store.ts";

/** Within the sweep function's timeout. The next pass does the rest. */
const PASS_MS_MAX = 15_000;

/** Call every minute, from any number of processes: one pass runs per {@link GRACE_MS}. */
export async function collectBlobs(cp: ControlPlane): Promise<void> {
  const startedAtMs = cp.clock.nowMs();
  if (!(await claimPass(cp, startedAtMs))) return;
  const isOutOfTime = (): boolean => cp.clock.nowMs() - startedAtMs > PASS_MS_MAX;
  // Read records before references: a later upload changes its record, which blocks the deletion.
  const records = await blobRecords(cp).list(EVERYWHERE);
  await setImmediate();
  const used = await usedBlobs(cp);
  // Earlier releases stored blobs without a record.
  const unrecorded = new Map((await cp.blobs.sizes?.()) ?? used);
  for (const record of records) {
    if (isOutOfTime()) return;
    unrecorded.delete(record.id);
    if (record.value.untilMs <= startedAtMs)
      await advance(cp, record, used.has(record.id), startedAtMs);
  }
  for (const [name, bytes] of unrecorded) {
    if (isOutOfTime()) return;
    await blobRecords(cp).write(EVERYWHERE, name, 0, {
      bytes,
      state: "kept",
      untilMs: startedAtMs,
    });
  }
}

async function claimPass(cp: ControlPlane, nowMs: number): Promise<boolean> {
  const passes = new Collection(
    cp.records,
    "blob-collection",
    z.object({ startedAtMs: z.number() }),
  );
  const last = await passes.read(EVERYWHERE, "last");
  if (last !== null && Math.abs(nowMs - last.value.startedAtMs) < GRACE_MS) return false;
  return passes.write(EVERYWHERE, "last", last?.version ?? 0, { startedAtMs: nowMs });
}

async function usedBlobs(cp: ControlPlane): Promise<ReadonlyMap<string, number>> {
  const used = new Map(
    (await cp.clusters.list(EVERYWHERE)).flatMap(({ value }) => [...archivesOf(value)]),
  );
  for (const { rollout, machinePatch } of await runningFleetJobs(cp)) {
    for (const name of [rollout?.sha256, rollout?.values?.sha256, machinePatch?.script])
      if (name !== undefined) used.set(name, ARCHIVE_BYTES_MAX);
  }
  return used;
}

/** Two passes must find a blob unused, so a download or rollback that has just begun can finish. */
async function advance(
  cp: ControlPlane,
  record: Versioned<BlobRecord>,
  isUsed: boolean,
  nowMs: number,
): Promise<void> {
  const { id, version, value } = record;
  if (!isUsed && value.state !== "kept") return deleteBlob(cp, record);
  const state = isUsed ? "kept" : "unused";
  if (state === value.state) return;
  await blobRecords(cp).write(EVERYWHERE, id, version, {
    ...value,
    state,
    untilMs: nowMs + GRACE_MS,
  });
}
