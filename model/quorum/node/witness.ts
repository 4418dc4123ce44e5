import type { BootMs, NodeId } from "../../shared/ids.ts";
import { hasOpenVote } from "../durable-state.ts";
import { HOLDER_SHARE } from "../timers.ts";
import type { VoteAnswer, VoteRequest } from "../votes.ts";
import {
  isPeerLeaseFresh,
  isRequired,
  livePeer,
  mayHoldLostPromotion,
  witnessFailureText,
} from "./facts.ts";
import { learnFromRecord } from "./learn.ts";
import { becomePrimary } from "./promote.ts";
import {
  type NodeState,
  type PendingVote,
  patch,
  patchDurable,
  report,
  reportRejoin,
  secondaryOf,
  toWaiting,
  withRole,
} from "./state.ts";
import { reportedWatermarks } from "./watermark-facts.ts";
import { type WitnessIntent, witnessIntent } from "./witness-intent.ts";
import { takeWitnessVote } from "./witness-vote.ts";

/**
 * Keeps at most one request open at the witness. The request is retried with the same id until it
 * is answered, or replaced when the intent changes. Replacing is safe for every request except one
 * that could make this node primary, so a candidate keeps its intent until it has an answer.
 */
export function driveVotes(s: NodeState, nowMs: BootMs): NodeState {
  const intent = nextIntent(s, nowMs);
  const current = noteTimeout(s, nowMs);
  const pending = current.witness.pending;
  const isIdle = intent === null || intent.kind === "read";
  if (
    pending !== null &&
    pending.request.kind !== "read" &&
    (isIdle || wouldHideShrink(pending, intent))
  ) {
    // The pending request may have been granted, so the record is unknown until it is answered.
    return retryIfDue(current, pending, nowMs);
  }
  if (intent === null) return pending === null ? current : withPending(current, null);
  const key = JSON.stringify(intent);
  if (pending !== null && pending.intentKey === key) return retryIfDue(current, pending, nowMs);
  if (nowMs < current.witness.notBeforeMs) return withPending(current, null);
  const request = requestOf(current, intent);
  // The write that records a join drops this node's lease, and its answer may be lost.
  const leaseUntilMs = intent.kind === "grow" ? null : current.witness.leaseUntilMs;
  const witness = { ...current.witness, leaseUntilMs };
  const sending = patch(current, { counter: current.counter + 1, witness });
  return withPending(sending, {
    request,
    intentKey: key,
    firstSentMs: nowMs,
    lastSentMs: nowMs,
    isInFlight: true,
    attempts: 1,
  });
}

/** The witness may still grant the smaller set, and `isPromotable` sees only the pending request. */
const wouldHideShrink = ({ request }: PendingVote, intent: WitnessIntent): boolean =>
  request.kind === "grant" &&
  intent.kind === "grant" &&
  request.epoch === intent.epoch &&
  request.inSync.length < intent.inSync.length;

/** Every other request needs the version and the store id from a first read. */
function nextIntent(s: NodeState, nowMs: BootMs): WitnessIntent | null {
  const intent = witnessIntent(s, nowMs);
  return intent !== null && s.witness.record === null ? { kind: "read" } : intent;
}

function noteTimeout(s: NodeState, nowMs: BootMs): NodeState {
  const { pending, unansweredSinceMs } = s.witness;
  if (pending === null || unansweredSinceMs !== null) return s;
  if (nowMs - pending.firstSentMs < s.config.timers.voteTimeoutMs) return s;
  return patch(s, { witness: { ...s.witness, unansweredSinceMs: pending.firstSentMs } });
}

function retryIfDue(s: NodeState, pending: PendingVote, nowMs: BootMs): NodeState {
  const { voteRetryMs, voteTimeoutMs } = s.config.timers;
  const waitMs = pending.isInFlight ? voteTimeoutMs : voteRetryMs;
  if (nowMs - pending.lastSentMs < waitMs) return s;
  const again = { ...pending, lastSentMs: nowMs, isInFlight: true, attempts: pending.attempts + 1 };
  return withPending(s, again);
}

const withPending = (s: NodeState, pending: PendingVote | null): NodeState =>
  patch(s, { witness: { ...s.witness, pending } });

function requestOf(s: NodeState, intent: WitnessIntent): VoteRequest {
  const view = s.witness.record;
  return {
    id: `${s.incarnation}-${s.counter}`,
    nodeId: s.config.self,
    moduleId: s.config.moduleId,
    storeId: view?.storeId ?? null,
    version: view?.known?.version ?? 0,
    pairDecision: s.durable.pairDecision,
    ...reportedWatermarks(s),
    ...intent,
  };
}

const REJECTION_CHARS_MAX = 200;

/** Keeps the reason of a rejection for status texts, and reports the first of a series. */
export function noteRejection(s: NodeState, cause: string | undefined): NodeState {
  const rejection = cause?.slice(0, REJECTION_CHARS_MAX);
  if (rejection === s.witness.rejection) return s;
  const noted = patch(s, { witness: { ...s.witness, rejection } });
  if (s.witness.rejection !== undefined) return noted;
  return report(noted, "event", `the control plane ${witnessFailureText(noted)}`);
}

export function voteFailed(s: NodeState, requestId: string): NodeState {
  const pending = s.witness.pending;
  if (pending?.request.id !== requestId) return s;
  const unansweredSinceMs = s.witness.unansweredSinceMs ?? pending.firstSentMs;
  const witness = { ...s.witness, unansweredSinceMs, pending: { ...pending, isInFlight: false } };
  return patch(s, { witness });
}

export function voteAnswered(
  s: NodeState,
  requestId: string,
  answer: VoteAnswer,
  nowMs: BootMs,
): NodeState {
  const pending = s.witness.pending;
  if (pending?.request.id !== requestId) return s;
  // Ignores a grant from a different store than the one that the request addressed.
  if (answer.kind === "granted" && answer.storeId !== pending.request.storeId) return s;
  const noted = noteLeaseLength(noteAnswer(noteRejection(s, undefined), answer, nowMs), answer);
  if (answer.kind === "granted") return onGranted(noted, pending, answer, nowMs);
  const learned = answer.record === null ? noted : learnFromRecord(noted, answer.record, nowMs);
  return answer.kind === "refused" ? onRefused(learned, answer, nowMs) : learned;
}

function noteAnswer(s: NodeState, answer: VoteAnswer, nowMs: BootMs): NodeState {
  const accepted = answer.kind === "refused" ? undefined : s.witness.pending?.request.watermarks;
  const isNewStore = s.durable.storeId !== null && s.durable.storeId !== answer.storeId;
  const witness = {
    ...s.witness,
    record: { known: answer.record, storeId: answer.storeId },
    pending: null,
    lastAnswerMs: nowMs,
    idleReadMs: answer.kind === "record" ? answer.idleReadMs : undefined,
    unansweredSinceMs: null,
    notBeforeMs: nowMs,
    reported: isNewStore ? null : s.witness.reported,
    ...(accepted === undefined ? {} : { reportedWatermarks: accepted }),
  };
  const isInformed = s.durable.hasForgotten && answer.record?.isRecovering !== true;
  const informed = isInformed ? patchDurable(s, { hasForgotten: false }) : s;
  const noted = patch(informed, { witness });
  if (s.durable.storeId === answer.storeId) return noted;
  const moved = patchDurable(noted, { storeId: answer.storeId });
  return isNewStore ? report(moved, "critical", "the witness's store was replaced") : moved;
}

/** Renewals follow the granted length: the witness applies a new timer profile before this node does. */
function noteLeaseLength(s: NodeState, answer: VoteAnswer): NodeState {
  if (answer.kind !== "granted") return s;
  const leaseMs = answer.leaseMs === s.config.timers.witnessLeaseMs ? undefined : answer.leaseMs;
  return leaseMs === s.witness.leaseMs ? s : patch(s, { witness: { ...s.witness, leaseMs } });
}

type Granted = Extract<VoteAnswer, { kind: "granted" }>;

function onGranted(s: NodeState, pending: PendingVote, answer: Granted, nowMs: BootMs): NodeState {
  const { request } = pending;
  const isOwn = answer.record.primary === s.config.self;
  switch (request.kind) {
    case "promote":
    case "firstPrimary":
    case "force": {
      if (!isOwn || answer.record.epoch !== request.toEpoch) break;
      return takeWitnessVote(onPromoted(s, pending, answer, nowMs), answer.record);
    }
    case "grant":
      if (!isOwn || answer.record.epoch !== request.epoch) break;
      return takeWitnessVote(
        onLeaseRenewed(s, pending, answer, request.inSync, nowMs),
        answer.record,
      );
    case "grow":
      if (!isOwn || answer.record.epoch !== request.epoch) break;
      return onSetGrown(s, request.inSync);
    case "withdraw":
      return patchDurable(learnFromRecord(s, answer.record, nowMs), { asked: 0 });
    case "report": {
      const reported = JSON.stringify(request.disk);
      const reportedState = patch(s, { witness: { ...s.witness, reported } });
      return learnFromRecord(reportedState, answer.record, nowMs);
    }
    case "adopt":
    case "read":
      break;
  }
  return learnFromRecord(s, answer.record, nowMs);
}

const leaseEnd = (pending: PendingVote, answer: Granted): BootMs =>
  pending.firstSentMs + answer.leaseMs * HOLDER_SHARE;

function onPromoted(s: NodeState, pending: PendingVote, answer: Granted, nowMs: BootMs): NodeState {
  const { epoch, historyId, inSync } = answer.record;
  const isRecordedForce = s.durable.forced?.epoch === epoch;
  if (s.role.kind === "leading" && isRecordedForce) {
    // The witness has recorded the force, so its lease replaces the operator's vote.
    const witness = { ...s.witness, leaseUntilMs: leaseEnd(pending, answer) };
    return patchDurable(patch(s, { witness }), { forced: null, standingVotes: [] });
  }
  // The grant is too late if this node has since voted for a higher epoch.
  const isRequesting = s.role.kind === "candidate" || s.role.kind === "leading";
  if (!isRequesting || s.durable.asked !== epoch) return s;
  if ((s.durable.pairVote?.terms.epoch ?? 0) > epoch) return s;
  const witness = { ...s.witness, leaseUntilMs: leaseEnd(pending, answer) };
  return becomePrimary(patch(s, { witness }), { epoch, historyId, inSync }, nowMs);
}

/** The witness has renewed the lease and recorded `inSync`, which the primary may now persist. */
function onLeaseRenewed(
  s: NodeState,
  pending: PendingVote,
  answer: Granted,
  inSync: readonly NodeId[],
  nowMs: BootMs,
): NodeState {
  // This node has left the epoch while the request was pending.
  if (
    hasOpenVote(s.durable) ||
    s.durable.epoch !== answer.record.epoch ||
    s.durable.released !== null
  )
    return s;
  const { role } = s;
  const leaseUntilMs = leaseEnd(pending, answer);
  const isAfterStall = pending.firstSentMs >= (s.unconfirmedSinceMs ?? 0);
  const confirmed = patch(s, {
    witness: { ...s.witness, leaseUntilMs },
    unconfirmedSinceMs: isAfterStall ? null : s.unconfirmedSinceMs,
  });
  // The peer may have reattached before the answer arrived, without missing a write. It then stays
  // required, and this node has the larger set recorded again.
  const isBack = (id: NodeId) =>
    role.kind === "leading" &&
    secondaryOf(role, id).isAttached &&
    isPeerLeaseFresh(s, id, role.epoch, nowMs);
  const isDropped = (id: NodeId) => isRequired(s, id) && !inSync.includes(id) && !isBack(id);
  const dropped = s.config.peers.filter(isDropped);
  const { joining } = s.durable;
  const smaller = patchDurable(confirmed, {
    inSync: s.durable.inSync.filter((id) => !dropped.includes(id)),
    joining: joining !== null && dropped.includes(joining) ? null : joining,
  });
  if (role.kind === "waiting") return becomePrimary(smaller, smaller.durable, nowMs);
  if (role.kind !== "leading" || dropped.length === 0) return smaller;
  const resyncNotBeforeMs = nowMs + s.config.timers.resyncHoldOffMs;
  const detached = { isAttached: false, voteRequest: null, resync: null, resyncNotBeforeMs };
  const secondaries = dropped.map((id) => [id, { ...secondaryOf(role, id), ...detached }] as const);
  const without = withRole(smaller, {
    ...role,
    secondaries: { ...role.secondaries, ...Object.fromEntries(secondaries) },
  });
  return report(
    without,
    "event",
    `continuing without ${dropped.join(", ")}: confirmed by the witness`,
  );
}

function onSetGrown(s: NodeState, recorded: readonly string[]): NodeState {
  const { joining } = s.durable;
  const isJoined = joining !== null && recorded.includes(joining);
  const inSync = [...new Set([...s.durable.inSync, ...recorded])].sort();
  if (s.role.kind === "waiting") return patchDurable(s, { inSync, joining: null });
  if (s.role.kind !== "leading" || !isJoined) return s;
  const witness = { ...s.witness, leaseUntilMs: null };
  const known = patchDurable(patch(s, { witness }), { inSync, joining: null });
  return reportRejoin(known, `in sync: ${inSync.join(", ")}`);
}

type Refused = Extract<VoteAnswer, { kind: "refused" }>;

/** The conflicting lease belongs to a node that is no longer primary, so a retry will succeed. */
function isLeaseExpiring(s: NodeState, answer: Refused, nowMs: BootMs): boolean {
  const holder = answer.refusal === "grantLive" ? answer.record?.grant?.holder : undefined;
  const peer = holder === undefined ? null : livePeer(s, holder, nowMs);
  return peer?.role === "stopped" || (peer?.role === "waiting" && peer.outdated);
}

/**
 * A refusal is final: it also voids every delayed copy of the request. But if the store was
 * replaced, the old one may have granted the request, which then stays on disk until the new store
 * has recorded it.
 */
function onRefused(s: NodeState, answer: Refused, nowMs: BootMs): NodeState {
  const { voteRetryMs } = s.config.timers;
  if (answer.refusal === "versionMoved") return s;
  const notBeforeMs = nowMs + voteRetryMs;
  const backingOff = patch(s, { witness: { ...s.witness, notBeforeMs } });
  if (s.role.kind === "leading" && s.durable.forced !== null && answer.refusal === "deposed") {
    // A witness that had lost its store has recorded the force from this node's own report.
    const { record } = answer;
    const isRecorded =
      record?.historyId === s.durable.historyId &&
      record.epoch === s.durable.epoch &&
      !record.isRecovering;
    if (isRecorded) return patchDurable(s, { forced: null, standingVotes: [] });
  }
  if (s.role.kind === "leading") return patchDurable(backingOff, { asked: 0 });
  if (s.role.kind !== "candidate" || s.role.step !== "requesting") return backingOff;
  if (s.role.purpose.kind === "force" && isLeaseExpiring(s, answer, nowMs)) return backingOff;
  const isOut = answer.refusal === "notInSync";
  const mayBeGranted =
    answer.refusal === "storeChanged" ||
    answer.refusal === "recovering" ||
    mayHoldLostPromotion(s, nowMs);
  const refused = patchDurable(backingOff, {
    asked: mayBeGranted ? s.durable.asked : 0,
    outdated: s.durable.outdated || isOut,
  });
  const reportedState = report(refused, "event", `the witness refused: ${answer.reason}`);
  return toWaiting(reportedState, nowMs, 2 * voteRetryMs);
}
