import { restoreOfReason } from "../backup/restore-reason.ts";
import { assertNever } from "../shared/assert.ts";
import type { UnixMs } from "../shared/ids.ts";
import { oneSentence } from "../shared/one-sentence.ts";
import { forceText } from "./force-text.ts";
import { highestEpochInUse, type WitnessRecord } from "./record.ts";
import { isBehindRecord, recordWatermarks } from "./record-watermarks.ts";
import {
  adoptDecision,
  freshRecord,
  highestEpoch,
  openRecord,
  takeReport,
} from "./recover-record.ts";
import { TIMER_PROFILES } from "./timers.ts";
import type {
  FirstPrimaryRequest,
  ForceRequest,
  GrowRequest,
  PromoteRequest,
  Refusal,
  RenewLeaseRequest,
  VoteDecision,
  VoteEffect,
  VoteRequest,
  WitnessSettings,
} from "./votes.ts";

/**
 * The witness is the third voter beside a mirror's two nodes. Its lease to the primary is called
 * `grant` in the stored record and in requests.
 *
 * This pure function decides a vote request from the module's stored record. The
 * caller reads the record, calls `decideVote`, and stores the result by compare-and-set on
 * `version`, starting again after a conflict. Only then does it respond and run the effects. The
 * caller also verifies the signatures in `pairDecision` and `release`, which are trusted here.
 *
 * Two rules make delayed and duplicated requests harmless:
 * - Every request names the version that it assumes, and every granted request raises `version`,
 *   even if it changes nothing else. This voids all earlier requests.
 * - A refusal that time alone would lift (another node holds a lease) raises `version` too. No copy
 *   of that request can then succeed after its sender has resumed granting leases.
 */
export function decideVote(
  stored: WitnessRecord | null,
  request: VoteRequest,
  nowMs: UnixMs,
  settings: WitnessSettings,
): VoteDecision {
  const record = stored === null ? null : openRecord(stored, settings.storeId);
  const context = { stored, record, request, nowMs, settings };
  if (!settings.nodes.includes(request.nodeId)) {
    return refuse(context, "invalid", `${request.nodeId} is not a data node of this module`);
  }
  if (request.kind === "read") return answerRead(context);
  if (request.storeId !== settings.storeId) {
    return refuse(context, "storeChanged", "the request is for a different witness store");
  }
  if (record?.requests.some((r) => r.nodeId === request.nodeId && r.id === request.id)) {
    return repeatAnswer(context, record);
  }
  if (request.version !== (record?.version ?? 0)) {
    return refuse(context, "versionMoved", "the quorum record changed since it was read");
  }
  if (request.kind === "report") return decideReport(context, request);
  if (request.kind === "force") return decideForce(context, request);
  if (request.kind === "firstPrimary") return decideFirst(context, request);
  if (record === null) {
    return refuse(
      context,
      "noRecord",
      "no quorum record exists: an operator must name the good copy",
    );
  }
  if (record.isRecovering) {
    return refuse(
      context,
      "recovering",
      "the witness is waiting for a report from every data node",
    );
  }
  const adopted = adoptDecision(record, request.pairDecision);
  return decideOnRecord({ ...context, record: adopted }, adopted, request);
}

type VoteContext = {
  /** As read from the store; returned untouched when nothing changes. */
  readonly stored: WitnessRecord | null;
  /** `stored` after `openRecord`, and after adopting any pair decision in the request. */
  readonly record: WitnessRecord | null;
  readonly request: VoteRequest;
  readonly nowMs: UnixMs;
  readonly settings: WitnessSettings;
};

type RecordRequest = Exclude<
  VoteRequest,
  { kind: "read" } | { kind: "report" } | { kind: "force" } | { kind: "firstPrimary" }
>;

function decideOnRecord(
  context: VoteContext,
  record: WitnessRecord,
  request: RecordRequest,
): VoteDecision {
  switch (request.kind) {
    case "grant":
      return decideRenewal(context, record, request);
    case "grow":
      return decideGrow(context, record, request);
    case "promote":
      return decidePromote(context, record, request);
    case "withdraw":
      return grant(context, record, `${request.nodeId} withdrew its promotion request`);
    case "adopt":
      return grant(context, record, "the witness has recorded the decision of the two nodes");
    default:
      return assertNever(request);
  }
}

/** Renews the primary's lease and records the same or a smaller in-sync set, in one write. */
function decideRenewal(
  context: VoteContext,
  record: WitnessRecord,
  request: RenewLeaseRequest,
): VoteDecision {
  const stale = refuseOtherEpoch(context, record, request.epoch);
  if (stale !== null) return stale;
  if (record.primary !== request.nodeId) {
    return refuse(context, "notPrimary", `${record.primary} is primary of epoch ${record.epoch}`);
  }
  const isSubset = request.inSync.every((n) => record.inSync.includes(n));
  if (!isSubset || !request.inSync.includes(request.nodeId)) {
    return refuse(
      context,
      "invalid",
      "a lease request must include the requester and cannot grow the in-sync set",
    );
  }
  if (request.inSync.length < record.inSync.length && isBehindRecord(record, request)) {
    // The primary was restored, or its request is old. The record in the answer shows which.
    return refuse(
      context,
      "versionMoved",
      `a newer watermark of ${request.nodeId} has been recorded`,
    );
  }
  const inSync = sorted(request.inSync);
  const next = { ...record, inSync, grant: newLease(context, request.nodeId, request.epoch) };
  return grant(
    context,
    next,
    `${request.nodeId} continues as primary with in-sync set ${inSync.join(", ")}`,
  );
}

/** Records that the peer has rejoined, and drops the witness's lease: the peer's replaces it. */
function decideGrow(
  context: VoteContext,
  record: WitnessRecord,
  request: GrowRequest,
): VoteDecision {
  const stale = refuseOtherEpoch(context, record, request.epoch);
  if (stale !== null) return stale;
  if (record.primary !== request.nodeId) {
    return refuse(context, "notPrimary", `${record.primary} is primary of epoch ${record.epoch}`);
  }
  const keepsAllMembers = record.inSync.every((n) => request.inSync.includes(n));
  const isKnown = request.inSync.every((n) => context.settings.nodes.includes(n));
  if (!keepsAllMembers || !isKnown) {
    return refuse(
      context,
      "invalid",
      "a request to grow the in-sync set must keep its members and add only data nodes",
    );
  }
  const inSync = sorted(request.inSync);
  return grant(context, { ...record, inSync, grant: null }, `in sync again: ${inSync.join(", ")}`);
}

/** Promotes a member of the in-sync set, unless another node holds a lease. */
function decidePromote(
  context: VoteContext,
  record: WitnessRecord,
  request: PromoteRequest,
): VoteDecision {
  const stale = refuseOtherEpoch(context, record, request.fromEpoch);
  if (stale !== null) return stale;
  const taken = highestEpochInUse(record, request.nodeId);
  if (request.toEpoch <= taken) {
    return refuse(context, "invalid", `the new epoch must be above ${taken}, which may be in use`);
  }
  if (!record.inSync.includes(request.nodeId)) {
    return refuse(context, "notInSync", `${request.nodeId} may lack acknowledged writes`);
  }
  if (isBehindRecord(record, request)) {
    return refuse(context, "notInSync", `${request.nodeId} was restored from an older snapshot`);
  }
  const release = request.release;
  const isReleased =
    release !== null &&
    release.epoch === record.epoch &&
    release.from === record.primary &&
    release.to === request.nodeId;
  if (!isReleased) {
    const live = refuseIfLeaseHeld(context, record);
    if (live !== null) return live;
  }
  const next = {
    ...record,
    epoch: request.toEpoch,
    primary: request.nodeId,
    // A primary that released its epoch flushed first, so it is current until the new one writes.
    inSync: record.inSync.filter((n) => n === request.nodeId || (isReleased && n === release.from)),
    grant: newLease(context, request.nodeId, request.toEpoch),
    reports: [],
  };
  const how = isReleased
    ? `by switchover from ${record.primary}`
    : "by failover from an unavailable peer";
  const lastResort = request.isLastResort
    ? `${request.nodeId} recovers from its on-disk data, as after a crash of both nodes`
    : null;
  return grant(context, next, lastResort ?? `${request.nodeId} becomes primary ${how}`);
}

/** Creates the record. Refused if one exists, because a node may hold data of an earlier epoch. */
function decideFirst(context: VoteContext, request: FirstPrimaryRequest): VoteDecision {
  if (context.record !== null) {
    const refusal = context.record.isRecovering ? "recovering" : "recordExists";
    return refuse(context, refusal, "this module has had a primary before");
  }
  if (request.toEpoch < 1) return refuse(context, "invalid", "the first epoch must be at least 1");
  const next = {
    ...freshRecord(request.moduleId, context.settings.storeId),
    epoch: request.toEpoch,
    historyId: request.historyId,
    primary: request.nodeId,
    inSync: [request.nodeId],
    grant: newLease(context, request.nodeId, request.toEpoch),
  };
  const why =
    request.because === "person" ? "an operator selected its copy" : "both copies are empty";
  return grant(context, next, `${request.nodeId} is the first primary: ${why}`);
}

/** The operator accepts data loss, so only a newer epoch or another node's lease prevents this. */
function decideForce(context: VoteContext, request: ForceRequest): VoteDecision {
  const previous = context.record ?? freshRecord(request.moduleId, context.settings.storeId);
  const begun = highestEpoch(previous);
  if (request.toEpoch <= begun) {
    return refuse(
      context,
      "deposed",
      `epoch ${begun} already exists: check the status, then repeat force-primary`,
    );
  }
  // A refusal would leave two primaries, whereas the new record deposes the lease holder.
  const live = request.isServing ? null : refuseIfLeaseHeld(context, previous);
  if (live !== null) return live;
  const next: WitnessRecord = {
    ...previous,
    epoch: request.toEpoch,
    historyId: request.historyId,
    primary: request.nodeId,
    inSync: [request.nodeId],
    grant: newLease(context, request.nodeId, request.toEpoch),
    isRecovering: false,
    reports: [],
  };
  return grant(context, next, forceText(request, request.nodeId));
}

function decideReport(context: VoteContext, request: Extract<VoteRequest, { kind: "report" }>) {
  const taken = takeReport(context.record, request, context.settings);
  if (taken.record.isRecovering || context.record?.isRecovering === false) {
    return grant(context, taken.record, taken.reason);
  }
  const { primary, epoch } = taken.record;
  // The lost store may have granted a lease that the last primary still holds.
  const held = primary === null ? null : newLease(context, primary, epoch);
  return grant(context, { ...taken.record, grant: held }, taken.reason);
}

function refuseOtherEpoch(
  context: VoteContext,
  record: WitnessRecord,
  epoch: number,
): VoteDecision | null {
  if (epoch < record.epoch) {
    return refuse(context, "deposed", `${record.primary} became primary in epoch ${record.epoch}`);
  }
  if (epoch > record.epoch) {
    return refuse(context, "witnessBehind", `the latest epoch on the witness is ${record.epoch}`);
  }
  return null;
}

function refuseIfLeaseHeld(context: VoteContext, record: WitnessRecord): VoteDecision | null {
  const held = record.grant;
  if (held === null || held.holder === context.request.nodeId) return null;
  // The holder counts from before its request, and the witness from its answer plus a margin for
  // drift, so the holder's count ends first.
  if (context.nowMs >= held.expiresAtMs + context.settings.timers.witnessMarginMs) return null;
  const refused = refuse(context, "grantLive", `${held.holder} still holds a lease`);
  const next = { ...record, version: record.version + 1 };
  return { ...refused, record: next, answer: { ...refused.answer, record: next } };
}

const DEFAULT_LEASE_MS = TIMER_PROFILES.default.witnessLeaseMs;
const LONGEST_LEASE_MS = TIMER_PROFILES.tolerant.witnessLeaseMs;

function newLease(context: VoteContext, holder: string, epoch: number) {
  const leaseMs = context.settings.timers.witnessLeaseMs;
  const held = context.record?.grant;
  // After a change of the timer profile, the holder may still rely on its longer lease.
  const leftMs = held?.holder === holder ? held.expiresAtMs - context.nowMs : 0;
  // More than the longest profile's lease remains only if the clock has stepped back.
  const expiresAtMs =
    context.nowMs + (leftMs > LONGEST_LEASE_MS ? leaseMs : Math.max(leaseMs, leftMs));
  return { holder, epoch, expiresAtMs, ...(leaseMs > DEFAULT_LEASE_MS ? { leaseMs } : {}) };
}

const sorted = (nodes: readonly string[]): readonly string[] => [...new Set(nodes)].sort();

function grant(context: VoteContext, next: WitnessRecord, why: string): VoteDecision {
  const reason = oneSentence(why);
  const { nodeId, id } = context.request;
  const others = next.requests.filter((r) => r.nodeId !== nodeId);
  const requests = [...others, { nodeId, id }].sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
  const marked = recordWatermarks(next, context.request, context.settings.nodes);
  const record = { ...marked, version: next.version + 1, requests };
  const effects: VoteEffect[] = [];
  const hasMoved =
    context.stored?.epoch !== record.epoch || context.stored?.primary !== record.primary;
  const hasRecovered = context.record?.isRecovering === true && !record.isRecovering;
  if ((hasMoved || hasRecovered) && record.primary !== null) {
    effects.push({ kind: "reconcile", epoch: record.epoch, primary: record.primary });
  }
  if (hasMoved && record.primary !== null) {
    const isForced =
      context.request.kind === "force" && restoreOfReason(context.request.reason) === null;
    const isLastResort = context.request.kind === "promote" && context.request.isLastResort;
    const severity = isForced || isLastResort ? "critical" : "event";
    effects.push({ kind: "report", severity, text: reason });
  }
  return { record, answer: granted(context, record, reason), effects, reason };
}

/** The first answer may have been lost, so the request is granted again with the current record. */
function repeatAnswer(context: VoteContext, record: WitnessRecord): VoteDecision {
  const reason = "already granted (repeated request)";
  return { record: context.stored, answer: granted(context, record, reason), effects: [], reason };
}

function granted(context: VoteContext, record: WitnessRecord, reason: string) {
  return {
    kind: "granted",
    requestId: context.request.id,
    storeId: context.settings.storeId,
    record,
    // A repeated request must not get more than was recorded under an earlier profile.
    leaseMs: Math.min(
      context.settings.timers.witnessLeaseMs,
      record.grant?.leaseMs ?? DEFAULT_LEASE_MS,
    ),
    reason,
  } as const;
}

function refuse(context: VoteContext, refusal: Refusal, why: string) {
  const reason = oneSentence(why);
  const answer = {
    kind: "refused",
    requestId: context.request.id,
    storeId: context.settings.storeId,
    refusal,
    record: context.record,
    reason,
  } as const;
  return { record: context.stored, answer, effects: [], reason };
}

function answerRead(context: VoteContext): VoteDecision {
  const reason =
    context.record === null ? "no quorum record exists yet" : `epoch ${context.record.epoch}`;
  const record =
    context.record?.isRecovering === false
      ? recordWatermarks(context.record, context.request, context.settings.nodes)
      : context.record;
  const answer = {
    kind: "record",
    requestId: context.request.id,
    storeId: context.settings.storeId,
    record,
    reason,
  } as const;
  return {
    record: record === context.record ? context.stored : record,
    answer,
    effects: [],
    reason,
  };
}
