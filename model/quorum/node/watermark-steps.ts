/**
 * Raises a node's watermark, the counter that reveals a restore from a snapshot (../watermarks.ts).
 * The primary increments it and an attached secondary
 * copies it, so after a resync a restored node is no longer below any value that a voter recorded.
 */

import type { BootMs } from "../../shared/ids.ts";
import { highest, inHistory, isBelow, type Watermark, withWatermark } from "../watermarks.ts";
import { isRequired, requiredPeers, viewOf } from "./facts.ts";
import { saveLoneWrites } from "./lone-writes.ts";
import {
  type NodeState,
  patch,
  patchDurable,
  report,
  type WatermarkView,
  withRole,
} from "./state.ts";
import { isRestored, knownWatermark, RESTORED, rememberedWatermark } from "./watermark-facts.ts";

/** The interval while files change. Each increment costs two writes at the witness. */
const RAISE_EVERY_MS = 10_000;

export const patchWatermarks = (s: NodeState, part: Partial<WatermarkView>): NodeState =>
  s.watermarks === undefined ? s : patch(s, { watermarks: { ...s.watermarks, ...part } });

export function stepWatermarks(before: NodeState, nowMs: BootMs): NodeState {
  if (before.watermarks === undefined) return before;
  const s = before.config.peers.reduce(learnWatermark, before);
  if (isRestored(s)) return stepRestored(s);
  const { role } = s;
  if (role.kind !== "leading") return s.attachedEpoch === s.durable.epoch ? catchUp(s) : s;
  if (!role.hasServed) return s;
  const { hasChanges, raisedMs, raisedFor } = before.watermarks;
  const situation = `${role.epoch} ${requiredPeers(s, role)} ${s.durable.inSync} ${role.handover !== null}`;
  const isDue = hasChanges && nowMs - raisedMs >= RAISE_EVERY_MS;
  if (!isDue && situation === raisedFor) return s;
  return patchWatermarks(saveLoneWrites(raise(s)), {
    hasChanges: false,
    raisedMs: nowMs,
    raisedFor: situation,
  });
}

function recordWatermark(s: NodeState, id: string, mark: Watermark): NodeState {
  if (!isBelow(knownWatermark(s, id), mark)) return s;
  const known = withWatermark(inHistory(s.watermarks?.known, s.durable.historyId), id, mark);
  return patchWatermarks(s, { known });
}

function learnWatermark(s: NodeState, id: string): NodeState {
  const { state } = viewOf(s, id);
  if (state?.marks === undefined || state.historyId !== s.durable.historyId) return s;
  // The previous history may continue until the force is recorded, so its watermarks must stay.
  if (state.isForcedUnheard) return s;
  return recordWatermark(s, id, state.marks[0]);
}

const highestOfPeers = (s: NodeState): Watermark =>
  highest(s.config.peers.map((id) => knownWatermark(s, id)));

/** Call it once this copy is known to be current: it adopts the highest known watermark. */
export const catchUp = (s: NodeState): NodeState =>
  recordWatermark(s, s.config.self, highest([rememberedWatermark(s), highestOfPeers(s)]));

function raise(s: NodeState): NodeState {
  const { self } = s.config;
  const [epoch, count] = highest([knownWatermark(catchUp(s), self), [s.durable.epoch, 0]]);
  return recordWatermark(s, self, [epoch, count + 1]);
}

/** Raises the watermark, so that a snapshot from before a standing vote is detected as old. */
export const raiseForStandingVote = (s: NodeState): NodeState =>
  s.durable.outdated ? s : raise(s);

function stepRestored(s: NodeState): NodeState {
  const { role, config } = s;
  if (role.kind === "leading" && role.hasServed && !config.peers.some((id) => isRequired(s, id))) {
    // No other copy is in sync, so stepping down would recover no write.
    const text = `${RESTORED} and resumed before that was detected: later writes are missing`;
    return report(raise(s), "critical", text);
  }
  if (s.durable.outdated && s.attachedEpoch === null) return s;
  const outdated = patchDurable(patch(s, { attachedEpoch: null }), { outdated: true });
  const reported = report(outdated, "critical", `${RESTORED}: it cannot be primary until resynced`);
  return role.kind === "leading"
    ? withRole(reported, { kind: "steppingDown", because: RESTORED })
    : reported;
}
