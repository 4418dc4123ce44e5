import type { BootMs } from "../../shared/ids.ts";
import { type DurableState, freshDurableState, WITNESS } from "../durable-state.ts";
import { carryOver } from "../maintenance.ts";
import { withoutFormerPeers } from "../members.ts";
import { survivingPrimary } from "../surviving-plane.ts";
import type { NodeConfig, NodeEvent } from "../types.ts";
import { NEVER_HEARD, type NodeState, type Role } from "./state.ts";

export type Started = Extract<NodeEvent, { kind: "started" }>;

/** The state that the agent passes with the `started` event. */
export type Unstarted = { readonly config: NodeConfig };

/**
 * Builds the initial state. Leases that the previous run granted may still be valid,
 * its requests may still be granted, and an OS crash has lost the page cache.
 */
export function boot(config: NodeConfig, e: Started, nowMs: BootMs): NodeState {
  const isSameBoot = e.durable?.bootId === e.bootId;
  const durable = bootDurable(config, e, isSameBoot, nowMs);
  const { bootWaitMs } = config.timers;
  const isServiceUp = e.isServiceUp === true;
  return {
    config,
    incarnation: e.incarnation,
    durable,
    role: bootRole(durable, isServiceUp, nowMs),
    startedMs: nowMs,
    isSameBoot,
    bootWaitUntilMs: isSameBoot ? nowMs : nowMs + bootWaitMs,
    promotableAtMs: nowMs + durable.longestPromiseMs,
    data: e.data,
    copy: e.copy ?? null,
    newHistoryId: e.newHistoryId,
    dataFrom: null,
    peers: Object.fromEntries(config.peers.map((id) => [id, NEVER_HEARD])),
    grantedLeases: { closesPending: 0, lastEndsMs: null },
    witness: {
      record: null,
      pending: null,
      lastAnswerMs: null,
      unansweredSinceMs: null,
      notBeforeMs: nowMs,
      leaseUntilMs: null,
      reported: null,
    },
    ...bootWatermarks(e, nowMs),
    drainsPending: 0,
    pairing: null,
    attachedEpoch:
      e.surviving?.role === "secondary" && e.surviving.isAttached ? e.surviving.epoch : null,
    voteGiven: null,
    unconfirmedSinceMs: null,
    timeoutsCountFromMs: nowMs,
    blocker: null,
    heldBlocker: null,
    notice: null,
    unixAheadMs: e.nowUnixMs === undefined ? null : e.nowUnixMs - nowMs,
    fault: null,
    faultSinceMs: nowMs,
    isServiceUp,
    surviving: survivingPrimary(durable, e.surviving),
    counter: 1,
    reports: [],
    outputs: null,
  };
}

function bootWatermarks(
  { watermarks: saved }: Started,
  nowMs: BootMs,
): Pick<NodeState, "watermarks"> {
  if (saved === undefined) return {};
  return {
    watermarks: {
      known: saved,
      saved,
      lone: saved.lone,
      hasChanges: false,
      raisedMs: nowMs,
      raisedFor: null,
    },
  };
}

function bootDurable(
  config: NodeConfig,
  e: Started,
  isSameBoot: boolean,
  nowMs: BootMs,
): DurableState {
  // The defaults fill in the fields that an older agent's file lacks.
  const fresh = freshDurableState(config.moduleId, config.self, e.bootId, e.isStateLost);
  const known: Partial<DurableState> = e.durable ?? { hasForgotten: true };
  const durable = withoutFormerPeers({ ...fresh, hasForgotten: false, ...known }, config.peers[0]);
  const isStartWanted =
    isSameBoot || e.atBoot === "asBefore" ? durable.isStartWanted : e.atBoot === "start";
  const isPrimary = durable.primary === config.self;
  const mustCompare = e.watermarks !== undefined && durable.primary === config.self;
  const isUnclean = durable.isUnclean || (!isSameBoot && mayHaveLostWrites(durable, config));
  // A restored disk may hold a vote that has since ended. The witness reissues a valid one.
  const standingVotes = durable.standingVotes.filter(({ from }) => isSameBoot || from !== WITNESS);
  // Watermarks without a quorum file show that the file was deleted.
  const hasLostState =
    durable.hasForgotten &&
    e.watermarks !== undefined &&
    (durable.outdated || e.watermarks.historyId !== null);
  const endsStop = isStartWanted && !durable.isStartWanted;
  return {
    ...withChoiceOfForce(durable),
    ...(hasLostState ? { mayBeLoneCopy: true } : {}),
    ...(endsStop && durable.primary === config.peers[0] ? { isStartedByBoot: true } : {}),
    standingVotes,
    bootId: e.bootId,
    maintenance: carryOver(durable.maintenance, isSameBoot, nowMs, e.nowUnixMs ?? null, isPrimary),
    isUnclean,
    mayBeOld: isSameBoot ? durable.mayBeOld : standingVotes.length > 0 || mustCompare,
    isStartWanted: isStartWanted,
    isStoppedCleanly: !isStartWanted && (durable.isStoppedCleanly || !isSameBoot),
    // Durable before the first lease of this length is granted.
    longestPromiseMs: Math.max(durable.longestPromiseMs, config.timers.peerLeaseMs),
  };
}

/** An agent before 0.6.0 saved only the force. */
function withChoiceOfForce(durable: DurableState): DurableState {
  const { forced, chosen } = durable;
  if (forced === null || chosen?.historyId === forced.historyId) return durable;
  return {
    ...durable,
    chosen: { historyId: forced.historyId, epoch: forced.epoch, replaces: null },
  };
}

/** The OS crashed with the data plane open, and the peer may have writes that this node lost. */
function mayHaveLostWrites(durable: DurableState, config: NodeConfig): boolean {
  if (durable.isStoppedCleanly || durable.outdated || durable.epoch === 0) return false;
  const isNeeded = (id: string) => durable.joining === id || durable.inSync.includes(id);
  const isAlone = durable.primary === config.self && !config.peers.some(isNeeded);
  return !isAlone;
}

function bootRole(durable: DurableState, isServiceUp: boolean, nowMs: BootMs): Role {
  if (durable.isStartWanted) return { kind: "waiting", sinceMs: nowMs, retryAtMs: nowMs };
  if (durable.isStoppedCleanly) return { kind: "stopped" };
  // The agent died while it was stopping the module, so the stop continues.
  const step = isServiceUp ? "stoppingService" : "closing";
  return { kind: "stopping", step, goal: "stop", sinceMs: nowMs };
}
