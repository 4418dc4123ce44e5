import type { BootMs, NodeId } from "../../shared/ids.ts";
import type { PeerState, PublishedRole } from "../peer-state.ts";
import { isCopyInvalid } from "./copy.ts";
import { publishedHistory } from "./diverged-copy.ts";
import { hasStandingVote, isWitnessUnreachable, livePeer, viewOf } from "./facts.ts";
import { stopsWithPeer } from "./module-stop.ts";
import { type NodeState, secondaryOf } from "./state.ts";
import { publishedLoan } from "./tie-breaker.ts";
import { publishedWatermarks } from "./watermark-facts.ts";

/** The heartbeat's payload. It is derived from the state, so no update can be missed. */
export function peerStateOf(s: NodeState, to: NodeId, nowMs: BootMs): PeerState {
  const { durable, role } = s;
  const peerKnows = (viewOf(s, to).state?.epoch ?? -1) >= durable.epoch;
  const voteRequest = role.kind === "leading" ? secondaryOf(role, to).voteRequest : null;
  return {
    protocol: 1,
    moduleId: durable.moduleId,
    nodeId: durable.nodeId,
    role: publishedRole(s),
    epoch: durable.epoch,
    historyId: durable.historyId,
    copyHistoryId: durable.copyHistoryId,
    primary: durable.primary,
    inSync: durable.inSync,
    outdated: durable.outdated,
    isUnclean: durable.isUnclean,
    joining: durable.joining,
    asked: durable.asked,
    pairVote: durable.pairVote,
    // Published until the peer knows the epoch. The witness gets it with every request.
    pairDecision: peerKnows ? null : durable.pairDecision,
    release: durable.released,
    data: s.copy?.kind === "checking" && durable.isStartWanted ? "unknown" : s.data,
    isStartWanted: durable.isStartWanted,
    isLeaving: role.kind === "stopping" || s.blocker !== null || !durable.isStartWanted,
    hearsPeer: livePeer(s, to, nowMs) !== null,
    witnessIsAway: isWitnessUnreachable(s, nowMs),
    standingVoteAsk: voteRequest === null ? null : { id: voteRequest.id, epoch: durable.epoch },
    standingVoteGiven: to === durable.primary ? s.voteGiven : null,
    isStandingVoteHeld: role.kind === "leading" && hasStandingVote(s, to, role.epoch),
    isAttached: s.attachedEpoch !== null && s.attachedEpoch === durable.epoch,
    isReady: role.kind === "following" && s.blocker === null && s.fault === null,
    fault: s.fault,
    // Optional fields come last: V8 adds each property after a spread on a slow path.
    ...(isCopyInvalid(s) ? { isCopyInvalid: true } : {}),
    ...(s.copy?.kind === "added" ? { addedData: s.copy.data } : {}),
    ...(stopsWithPeer(s, nowMs) ? { stopsWithPeer: true } : {}),
    ...publishedMaintenance(s),
    ...publishedLoan(s),
    ...publishedHistory(s),
    ...publishedWatermarks(s, to),
    ...(durable.forced === null ? {} : { isForcedUnheard: true }),
    ...(s.notice === null ? {} : { notice: s.notice }),
  };
}

function publishedMaintenance({ durable }: NodeState): Pick<PeerState, "maintenance"> {
  if (durable.maintenance === null) return {};
  const { id, serial, by, forMs, untilUnixMs, isOver } = durable.maintenance;
  return { maintenance: { id, serial, by, forMs, untilUnixMs, isOver } };
}

function publishedRole(s: NodeState): PublishedRole {
  const { role } = s;
  switch (role.kind) {
    case "leading":
      return role.fencedSinceMs === null ? "leading" : "fenced";
    case "following":
      return "following";
    case "steppingDown":
      return "steppingDown";
    case "stopped":
      return "stopped";
    case "stopping":
      return s.durable.primary === s.config.self ? "steppingDown" : "waiting";
    case "waiting":
    case "candidate":
    case "released":
    case "broken":
      return "waiting";
  }
}
