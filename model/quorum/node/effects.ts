import { areEqual } from "../../shared/equal.ts";
import type { NodeEffect } from "../types.ts";
import type { Outputs } from "./outputs.ts";
import type { NodeState } from "./state.ts";

/**
 * Derives the effects of a state change, in the only safe order: restrictions, then the durable
 * write, then what that write permits (granting leases, serving, publishing). A node that crashes
 * between two effects has therefore never done more than its durable state allows.
 */
export function effectsBetween(before: NodeState | null, after: NodeState): readonly NodeEffect[] {
  const previous = before?.outputs ?? null;
  const next = after.outputs;
  if (next === null) return [];
  const effects: NodeEffect[] = [];
  pushRestrictions(effects, previous, next, after);
  const hasChanged = before?.role.kind === "broken" || !areEqual(before?.durable, after.durable);
  if (hasChanged && after.role.kind !== "broken") {
    effects.push({ kind: "persist", durable: after.durable });
  }
  const watermarks = after.watermarks?.known;
  if (before !== null && watermarks !== undefined && watermarks !== before.watermarks?.known) {
    effects.push({ kind: "saveWatermarks", watermarks });
  }
  // Repeats `follow` or `serve`, which may have failed with the disk.
  const isDiskRetried = (before?.fault ?? null) !== null && after.fault === null;
  pushPermissions(
    effects,
    isDiskRetried && previous !== null ? { ...previous, data: NOTHING_OPEN } : previous,
    next,
    after,
  );
  const { peerLeaseMs } = after.config.timers;
  const isResized = before !== null && before.config.timers.peerLeaseMs !== peerLeaseMs;
  if (isResized && next.grantingEpoch !== null)
    effects.push({ kind: "grantLeases", epoch: next.grantingEpoch, peerLeaseMs });
  pushNotifications(effects, previous, next);
  const pending = after.witness.pending;
  const earlier = before?.witness.pending ?? null;
  const isNewAttempt =
    pending?.request.id !== earlier?.request.id || pending?.attempts !== earlier?.attempts;
  if (pending !== null && isNewAttempt)
    effects.push({ kind: "sendVoteRequest", request: pending.request });
  for (const r of after.reports) effects.push({ kind: "report", ...r });
  return effects;
}

const NOTHING_OPEN: Outputs["data"] = { kind: "refuse", below: 0 };

function pushRestrictions(
  effects: NodeEffect[],
  previous: Outputs | null,
  next: Outputs,
  s: NodeState,
): void {
  const { peerLeaseMs } = s.config.timers;
  if (next.isFenced && previous?.isFenced !== true) {
    effects.push({ kind: "fence", reason: next.target?.reason ?? "restarted" });
  }
  if (next.kill !== null && (previous?.kill ?? null) === null) {
    effects.push({ kind: "killApplication", reason: next.kill });
  }
  if (next.grantingEpoch === null && (previous?.grantingEpoch ?? null) !== null) {
    effects.push({ kind: "grantLeases", epoch: null, peerLeaseMs });
  }
  if (next.requestedLeaseEpoch === null && (previous?.requestedLeaseEpoch ?? null) !== null) {
    effects.push({ kind: "requestPeerLease", epoch: null });
  }
  if (next.witnessLeaseUntilMs === null && (previous?.witnessLeaseUntilMs ?? null) !== null) {
    effects.push({ kind: "setWitnessLease", untilMs: null });
  }
  if (!next.isStandingVoteHeld && previous?.isStandingVoteHeld === true) {
    effects.push({ kind: "setStandingVote", isHeld: false });
  }
  if (next.data.kind === "refuse" && !areEqual(previous?.data, next.data)) {
    effects.push({ kind: "refuseBelow", epoch: next.data.below });
  }
}

function pushPermissions(
  effects: NodeEffect[],
  previous: Outputs | null,
  next: Outputs,
  s: NodeState,
): void {
  const { peerLeaseMs } = s.config.timers;
  if (next.grantingEpoch !== null && next.grantingEpoch !== previous?.grantingEpoch) {
    effects.push({ kind: "grantLeases", epoch: next.grantingEpoch, peerLeaseMs });
  }
  if (
    next.requestedLeaseEpoch !== null &&
    next.requestedLeaseEpoch !== previous?.requestedLeaseEpoch
  ) {
    effects.push({ kind: "requestPeerLease", epoch: next.requestedLeaseEpoch });
  }
  const untilMs = next.witnessLeaseUntilMs;
  if (untilMs !== null && untilMs !== previous?.witnessLeaseUntilMs) {
    effects.push({ kind: "setWitnessLease", untilMs });
  }
  const isNewEpoch = next.requestedLeaseEpoch !== previous?.requestedLeaseEpoch;
  if (next.isStandingVoteHeld && (previous?.isStandingVoteHeld !== true || isNewEpoch)) {
    effects.push({ kind: "setStandingVote", isHeld: true });
  }
  if (next.isDraining && previous?.isDraining !== true) effects.push({ kind: "drainReceiver" });
  if (next.data.kind !== "refuse" && !areEqual(previous?.data, next.data)) {
    effects.push(
      next.data.kind === "follow"
        ? { kind: "follow", epoch: next.data.epoch }
        : { kind: "serve", epoch: next.data.epoch, ackBy: next.data.ackBy },
    );
  }
  if (!next.isFenced && previous?.isFenced === true) effects.push({ kind: "thaw" });
  for (const [peer, { epoch, attempt, setAside }] of Object.entries(next.resyncs)) {
    if (attempt === previous?.resyncs[peer]?.attempt) continue;
    effects.push({ kind: "resyncPeer", peer, epoch, setAside });
  }
  if (next.flush !== null && !areEqual(previous?.flush, next.flush)) {
    effects.push({ kind: "flushPeer", ...next.flush });
  }
  if (next.isClosing && previous?.isClosing !== true) effects.push({ kind: "closeData" });
}

function pushNotifications(effects: NodeEffect[], previous: Outputs | null, next: Outputs): void {
  if (next.sign !== null && next.sign !== previous?.sign)
    effects.push({ kind: "sign", text: next.sign });
  for (const [peer, state] of Object.entries(next.peerStates)) {
    if (areEqual(previous?.peerStates[peer], state)) continue;
    effects.push({ kind: "publishPeerState", to: peer, state });
  }
  if (next.target !== null && !areEqual(previous?.target, next.target)) {
    effects.push({ kind: "setTarget", ...next.target });
  }
}
