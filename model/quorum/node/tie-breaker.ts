/**
 * The tie-breaker for a long outage of the witness. The secondary *lends* its vote: it persists that
 * it will seek no promotion, but stays in sync. The primary may then take the secondary's standing
 * vote at any time without asking, and so survives the secondary's death.
 *
 * Only the lender stores the loan. A primary that restarts has forgotten it, so a restored disk
 * cannot bring back a vote that was returned.
 */
import type { BootMs, NodeId } from "../../shared/ids.ts";
import { hasOpenVote, isInherited } from "../durable-state.ts";
import type { PeerState, VoteLoan } from "../peer-state.ts";
import { hasStandingVote, isRequired, primaryPeer, primaryToFollow, viewOf } from "./facts.ts";
import {
  type LeadingRole,
  type NodeState,
  patch,
  patchDurable,
  report,
  secondaryOf,
  withSecondary,
} from "./state.ts";
import { isRestored } from "./watermark-facts.ts";
import { raiseForStandingVote } from "./watermark-steps.ts";

function isTieBreakerDue({ config, witness }: NodeState, nowMs: BootMs): boolean {
  const { tieBreakerAfterMs } = config.timers;
  if (tieBreakerAfterMs === undefined || witness.unansweredSinceMs === null) return false;
  return nowMs - witness.unansweredSinceMs >= tieBreakerAfterMs;
}

/** The id of the loan at that step, as last published by the peer in this node's epoch. */
function peerLoanId(s: NodeState, step: VoteLoan["step"]): string | undefined {
  const { state } = viewOf(s, s.config.peers[0]);
  return state?.epoch === s.durable.epoch && state.loan?.step === step ? state.loan.id : undefined;
}

const requestedLoanId = ({ role, config }: NodeState): string | undefined =>
  role.kind === "leading" ? secondaryOf(role, config.peers[0]).loanId : undefined;

export const holdsLentVote = (s: NodeState): boolean =>
  requestedLoanId(s) !== undefined && requestedLoanId(s) === peerLoanId(s, "lent");

/** Primary: keeps one request open while the witness is missed. A closed id is never used again. */
export function requestLoan(s: NodeState, role: LeadingRole, id: NodeId, nowMs: BootMs): NodeState {
  const isOpen = secondaryOf(role, id).loanId !== undefined;
  if (isOpen === isTieBreakerDue(s, nowMs)) return s;
  if (isOpen) return withSecondary(s, role, id, { loanId: undefined });
  const loanId = `${s.incarnation}-${s.counter}`;
  return withSecondary(patch(s, { counter: s.counter + 1 }), role, id, { loanId });
}

/**
 * Returning the vote asserts that the lender has every acknowledged write. A node that has lost its
 * state, or has replaced the primary's machine, cannot know that.
 */
export function mayReturnVote(s: NodeState): boolean {
  const { durable, config } = s;
  const [peer] = config.peers;
  if (durable.primary !== config.self || durable.outdated || isInherited(durable)) return false;
  return isRequired(s, peer) && !hasStandingVote(s, peer, durable.epoch);
}

/** Secondary: lends its vote, and takes it back only when the primary names that very loan. */
export function stepLending(s: NodeState, nowMs: BootMs): NodeState {
  const { lentVote, epoch, primary } = s.durable;
  if (lentVote === undefined) return lendVote(s, nowMs);
  const isReleased = viewOf(s, s.config.peers[0]).state?.release?.epoch === epoch;
  const isOver = lentVote.epoch !== epoch || primaryPeer(s) === null || isReleased;
  if (!isOver && peerLoanId(s, "returned") !== lentVote.id) return s;
  const { lentVote: _, ...durable } = s.durable;
  const ended = patch(s, { durable });
  return isOver
    ? ended
    : report(ended, "event", `tie-breaker: ${primary} returned this node's vote`);
}

function lendVote(s: NodeState, nowMs: BootMs): NodeState {
  const { epoch, primary, hasForgotten } = s.durable;
  const id = peerLoanId(s, "requested");
  if (id === undefined || !isTieBreakerDue(s, nowMs)) return s;
  if (s.role.kind !== "following" || primaryToFollow(s, nowMs) === null) return s;
  // The witness may yet grant a promotion that this node has requested, knowingly or not.
  if (hasOpenVote(s.durable) || hasForgotten || isRestored(s)) return s;
  const lent = patchDurable(raiseForStandingVote(s), { lentVote: { id, epoch } });
  const text = `tie-breaker: lent this node's vote to ${primary}; no automatic failover until it is returned`;
  return report(lent, "event", text);
}

export function publishedLoan(s: NodeState): Pick<PeerState, "loan"> {
  const { lentVote } = s.durable;
  if (lentVote !== undefined) return { loan: { step: "lent", id: lentVote.id } };
  const [requested, lent] = [requestedLoanId(s), peerLoanId(s, "lent")];
  // A failed write may yet put the standing vote on the disk.
  if (lent !== undefined && lent !== requested && mayReturnVote(s) && s.role.kind !== "broken") {
    return { loan: { step: "returned", id: lent } };
  }
  return requested === undefined ? {} : { loan: { step: "requested", id: requested } };
}
