/**
 * Every report checks for pending commands. Listing a cluster's 200 finished operations each time
 * would dominate DynamoDB costs, so the sweep marks idle clusters in one small record.
 */
import * as z from "zod/mini";
import type { ApiFailure } from "#model/contract/errors.ts";
import { ok, type Result } from "#model/shared/result.ts";
import { Collection, type Versioned } from "../collection.ts";
import type { ControlPlane } from "../control-plane.ts";
import type { OperationRecord } from "../records.ts";

/** Longer than any function runs between {@link markBusy} and storing its operation. */
const BUSY_MS = 60_000;
/** The mark expires, so a wrong one cannot hide a cluster's operations forever. */
const IDLE_MS = 3_600_000;
const ID = "operations";

const Activity = z.object({ isIdle: z.boolean(), untilMs: z.number() });
type Activity = z.infer<typeof Activity>;
const marks = (cp: ControlPlane) => new Collection(cp.records, "activity", Activity);

export const readActivity = (
  cp: ControlPlane,
  clusterId: string,
): Promise<Versioned<Activity> | null> => marks(cp).read(clusterId, ID);

/** Call before storing a new operation. */
export const markBusy = (
  cp: ControlPlane,
  clusterId: string,
): Promise<Result<Activity, ApiFailure>> =>
  marks(cp).change(clusterId, ID, () => ok({ isIdle: false, untilMs: cp.clock.nowMs() + BUSY_MS }));

export async function runningOperations(
  cp: ControlPlane,
  clusterId: string,
): Promise<readonly Versioned<OperationRecord>[]> {
  const mark = (await readActivity(cp, clusterId))?.value;
  if (mark?.isIdle && cp.clock.nowMs() < mark.untilMs) return [];
  const all = await cp.operations.list(clusterId);
  return all.filter(({ value }) => value.operation.state === "running");
}

/** The write is conditional, so a concurrent {@link markBusy} wins. */
export async function markIfIdle(cp: ControlPlane, clusterId: string): Promise<void> {
  const nowMs = cp.clock.nowMs();
  const mark = await readActivity(cp, clusterId);
  if (mark !== null && nowMs < mark.value.untilMs) return;
  if ((await runningOperations(cp, clusterId)).length > 0) return;
  const idle = { isIdle: true, untilMs: nowMs + IDLE_MS };
  await marks(cp).write(clusterId, ID, mark?.version ?? 0, idle);
}
