/**
 * Counts the writes that only this node has. The count is saved with the watermarks, in the
 * background, so a crash loses its last seconds. It starts at zero when both copies are equal. A node
 * without a count has lost it or never had one, and may hold any number of such writes.
 */
import type { BootMs } from "../../shared/ids.ts";
import { type LoneWrites, NO_LONE_WRITES } from "../divergence.ts";
import type { NodeEvent } from "../types.ts";
import { isRequired } from "./facts.ts";
import { nowUnix } from "./maintenance.ts";
import { type NodeState, patch, secondaryOf } from "./state.ts";

export const hasOnlyCopy = (s: NodeState): boolean =>
  s.durable.primary === s.config.self && !s.durable.outdated && !isRequired(s, s.config.peers[0]);

export const loneWritesOf = (s: NodeState): LoneWrites => s.watermarks?.lone ?? NO_LONE_WRITES;

export const mayHaveLoneWrites = ({ watermarks }: NodeState): boolean =>
  watermarks !== undefined && watermarks.lone?.[0] !== 0;

export function countLoneWrites(
  s: NodeState,
  { alone }: Extract<NodeEvent, { kind: "filesChanged" }>,
  nowMs: BootMs,
): NodeState {
  if (s.watermarks === undefined || alone === undefined || !hasOnlyCopy(s)) return s;
  const atMs = Math.max(0, nowUnix(s, nowMs) ?? 0);
  const [changes, bytes, firstMs] = loneWritesOf(s);
  const fromMs = changes === 0 ? atMs : firstMs;
  const lone: LoneWrites = [changes + alone.changes, bytes + alone.bytes, fromMs, atMs];
  const counted = patch(s, { watermarks: { ...s.watermarks, lone } });
  const isLeaving = s.role.kind !== "leading" || s.role.handover !== null;
  return changes === 0 || isLeaving ? saveLoneWrites(counted) : counted;
}

export function saveLoneWrites(s: NodeState): NodeState {
  const { watermarks } = s;
  if (watermarks === undefined || watermarks.known.lone === watermarks.lone) return s;
  const known = { ...watermarks.known, lone: watermarks.lone };
  return patch(s, { watermarks: { ...watermarks, known } });
}

export function resetLoneWrites(s: NodeState): NodeState {
  if (!mayHaveLoneWrites(s) || hasOnlyCopy(s) || s.durable.mayBeLoneCopy) return s;
  const { role, config, durable } = s;
  const isAttached =
    role.kind === "leading"
      ? secondaryOf(role, config.peers[0]).isAttached
      : s.attachedEpoch === durable.epoch;
  return withLoneWrites(s, isAttached ? NO_LONE_WRITES : undefined);
}

export function withLoneWrites(s: NodeState, lone: LoneWrites | undefined): NodeState {
  if (s.watermarks === undefined || s.watermarks.lone === lone) return s;
  return saveLoneWrites(patch(s, { watermarks: { ...s.watermarks, lone } }));
}
