import type { Stranded } from "../../contract/agent/report.ts";
import type { BootMs } from "../../shared/ids.ts";
import {
  awaitsRestoreCheck,
  hasAnyStandingVote,
  isWitnessUnreachable,
  livePeers,
  seemsLeasedToPeer,
  sinceHeartbeatMs,
} from "./facts.ts";
import { isInMaintenance } from "./maintenance.ts";
import { promotionIntent } from "./promotion-intent.ts";
import type { NodeState } from "./state.ts";

/** A *stranded* node has lost its peer, and serves again only if a voter returns or by force. */
export function strandedOf(s: NodeState, nowMs: BootMs): Stranded | null {
  const canServe = s.blocker === null && s.fault === null && s.copy?.kind !== "unusable";
  if (!canServe || s.durable.epoch === 0 || livePeers(s, nowMs).length > 0) return null;
  const lacksWitness = isFencedPrimary(s) || isWitnessUnreachable(s, nowMs);
  if (!(lacksWitness ? needsVote(s) : awaitsLostPeer(s, nowMs))) return null;
  const isAddressElsewhere =
    lacksWitness && s.config.addressMovedBy === "cloud" && s.durable.primary !== s.config.self;
  return { lacksWitness, isAddressElsewhere };
}

export const isFencedPrimary = ({ role }: NodeState): boolean =>
  role.kind === "leading" && role.fencedSinceMs !== null;

/** A force would be refused now, because of a role that ends by itself. */
export const isTooEarlyToForce = ({ role }: NodeState): boolean =>
  ["steppingDown", "stopping", "released"].includes(role.kind);

function needsVote(s: NodeState): boolean {
  const { role, durable } = s;
  if (role.kind === "leading") return isFencedPrimary(s);
  if (role.kind === "broken") return false;
  if (role.kind === "candidate")
    return role.purpose.kind !== "force" || !role.purpose.withoutWitness;
  const mayResume = !durable.outdated && !durable.isUnclean && !awaitsRestoreCheck(s);
  return !mayResume || !hasAnyStandingVote(s, durable.epoch);
}

/** The witness is reachable, but this copy does not qualify for a promotion. */
function awaitsLostPeer(s: NodeState, nowMs: BootMs): boolean {
  if (s.role.kind !== "waiting" || s.copy?.kind === "checking" || isInMaintenance(s)) return false;
  const { peers, timers } = s.config;
  const isLost = sinceHeartbeatMs(s, peers[0], nowMs) >= timers.peerLeaseMs + timers.bootWaitMs;
  if (!isLost || nowMs < s.bootWaitUntilMs) return false;
  if (seemsLeasedToPeer(s, nowMs)) return false;
  return promotionIntent(s, nowMs).kind === "wait";
}
