import type { DurableState } from "#model/quorum/durable-state.ts";
import type { NodeState } from "#model/quorum/node.ts";
import type { NodeEvent } from "#model/quorum/types.ts";
import type { NodeId } from "#model/shared/ids.ts";

/** A guarantee of docs/internals/quorum.md is violated. `message` begins with its id. */
export class InvariantViolation extends Error {
  override readonly name = "InvariantViolation";
}

/** S2 and S10: a node never returns to an earlier epoch, and never loses a vote. */
export function checkDurableState(
  id: NodeId,
  previous: DurableState,
  next: DurableState,
  event: NodeEvent,
): void {
  if (next.epoch < previous.epoch) {
    throw new InvariantViolation(
      `S2: ${id} went back from epoch ${previous.epoch} to ${next.epoch}`,
    );
  }
  const voted = previous.pairVote?.terms.epoch ?? 0;
  const highestEpoch = Math.max(next.epoch, next.pairVote?.terms.epoch ?? 0);
  if (highestEpoch < voted)
    throw new InvariantViolation(`S10: ${id} forgot its vote for epoch ${voted}`);
  const isRequestLost = Math.max(next.epoch, next.asked) < previous.asked;
  // Only the witness's answer or a newer epoch closes a request. A timeout does not.
  if (isRequestLost && event.kind !== "voteAnswered") {
    throw new InvariantViolation(`S10: ${id} forgot that it asked for epoch ${previous.asked}`);
  }
}

/** The history that no operator forced. */
export const FIRST_HISTORY = "first";

/** S14: only an operator gives up a forced history, and only a force makes an operator necessary. */
export function checkHistory(previous: NodeState | null, { durable, role }: NodeState): void {
  const { nodeId, historyId, copyHistoryId, diverged } = durable;
  if (historyId !== FIRST_HISTORY || copyHistoryId === null) return;
  if (copyHistoryId === FIRST_HISTORY) {
    if (diverged === undefined || diverged.unless === "replaced") return;
    throw new InvariantViolation(`S14: ${nodeId} needs an operator after an ordinary failover`);
  }
  if (previous?.role.kind === "leading") {
    throw new InvariantViolation(`S14: ${nodeId} was forced, but yields to epoch ${durable.epoch}`);
  }
  if (role.kind === "following") {
    throw new InvariantViolation(`S14: ${nodeId} accepts a resync over a forced history`);
  }
}
