/**
 * The quorum state and the watermarks are on the state disk, which the files can outlive. A node
 * therefore also marks the replicated directories while they may hold writes that its peer lacks.
 */
import { type LoneCopy, NO_LONE_WRITES } from "../divergence.ts";
import { hasOnlyCopy, mayHaveLoneWrites, withLoneWrites } from "./lone-writes.ts";
import { type NodeState, patch, patchDurable } from "./state.ts";

/** The mark that the directories must carry: null for none, undefined to keep the one they have. */
export function loneCopyOf(s: NodeState): LoneCopy | null | undefined {
  const { mayBeLoneCopy, diverged, chosen, historyId, copyHistoryId } = s.durable;
  if (mayBeLoneCopy) return undefined;
  if (diverged !== undefined) {
    return { historyId: diverged.unless === null ? null : copyHistoryId, writes: diverged.writes };
  }
  // The count lags, so a chosen copy is marked before its first write.
  if (!hasOnlyCopy(s) || (chosen === undefined && !mayHaveLoneWrites(s))) return null;
  return { historyId, writes: s.watermarks?.known.lone ?? NO_LONE_WRITES };
}

/**
 * After a loss of the quorum state, preserves a marked copy unless its own history continues. Whether
 * an operator has given up these writes was lost with that state.
 */
export function recoverLoneCopy(s: NodeState): NodeState {
  const { mayBeLoneCopy, ...durable } = s.durable;
  if (!mayBeLoneCopy || durable.historyId === null) return s;
  if (!durable.outdated || durable.diverged !== undefined || s.role.kind === "following") {
    return patch(s, { durable });
  }
  if (s.loneCopy == null) return s;
  const { historyId, writes } = s.loneCopy;
  if (historyId !== durable.historyId) {
    return patchDurable(s, { diverged: { writes, unless: null } });
  }
  // The mark's count can be seconds old, so a zero proves nothing.
  return s.watermarks?.lone === undefined && writes[0] > 0 ? withLoneWrites(s, writes) : s;
}
