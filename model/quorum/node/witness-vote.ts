/**
 * A *standing vote* lets a primary serve without a lease. The witness gives one implicitly.
 * Once it has granted a request that leaves only the primary in the
 * in-sync set, it promotes no other node until that primary asks it to grow the set, and the new
 * record version has voided every earlier such request. This holds for a witness of any release.
 */
import { WITNESS } from "../durable-state.ts";
import type { WitnessRecord } from "../record.ts";
import { holdsWitnessVote, isRequired } from "./facts.ts";
import { type NodeState, patchDurable, report, withSecondary } from "./state.ts";
import { holdsLentVote } from "./tie-breaker.ts";

/** `record` must come from a granted request: a read voids nothing. */
export function takeWitnessVote(s: NodeState, record: WitnessRecord): NodeState {
  const { epoch, inSync } = record;
  if (s.role.kind !== "leading" || s.role.epoch !== epoch || holdsWitnessVote(s, epoch)) return s;
  if (s.config.peers.some((id) => inSync.includes(id) || isRequired(s, id))) return s;
  return patchDurable(s, { standingVotes: [...s.durable.standingVotes, { from: WITNESS, epoch }] });
}

/** No voter renews a revoked node's leases or informs it of a successor, so its votes must end too. */
export function endVotesOfRevokedNode(revoked: NodeState): NodeState {
  const { role, config } = revoked;
  const s =
    role.kind === "leading" && holdsLentVote(revoked)
      ? withSecondary(revoked, role, config.peers[0], { loanId: undefined })
      : revoked;
  if (s.durable.standingVotes.length === 0) return s;
  const text = "this node's key is revoked: giving up its standing vote";
  const witness = { ...s.witness, leaseUntilMs: null };
  return report(patchDurable({ ...s, witness }, { standingVotes: [] }), "critical", text);
}
