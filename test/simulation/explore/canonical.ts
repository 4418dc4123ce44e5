/**
 * Maps states that the protocol cannot distinguish to one canonical state, so that the search
 * terminates. Three values grow without bound in a running cluster:
 *
 * - Time. Only intervals matter, up to the longest timeout. All instants are shifted so that the
 *   present is `NOW_MS`, and ages are capped.
 * - Request ids. Only their equality matters.
 * - Record versions. They never decrease, so it matters only whether one is current.
 *
 * Each reduction must preserve every comparison that the decisions make. canonical.test.ts reverses
 * the reductions and checks that no decision changes.
 */

import type { DurableState } from "#model/quorum/durable-state.ts";
import type { PeerView, Secondary } from "#model/quorum/node/state.ts";
import type { WitnessRecord } from "#model/quorum/record.ts";
import type { QuorumTimers } from "#model/quorum/timers.ts";
import type { NodeConfig } from "#model/quorum/types.ts";
import type { BootMs, NodeId } from "#model/shared/ids.ts";
import type { DeadNode, ExploredState, LiveNode, Shell } from "./explored-node.ts";
import { NOW_MS } from "./explored-timers.ts";

/** New ids are numbered from here, above all canonical ones. */
export const COUNTER = 10;
export const VERSION_NOW = 100;
export const VERSION_STALE = 99;

/** The canonical id of a node's pending request. */
export const pendingId = (nodeId: string): string => `${nodeId}.asks`;

class TimeShift {
  readonly timers: QuorumTimers;
  readonly #byMs: number;

  constructor(timers: QuorumTimers, byMs: number) {
    this.timers = timers;
    this.#byMs = byMs;
  }

  /** A past instant, capped at the age beyond which no decision distinguishes it. */
  past(t: BootMs, ageMaxMs: number): BootMs {
    return Math.max(t - this.#byMs, NOW_MS - ageMaxMs);
  }

  pastOrNull = (t: BootMs | null, ageMaxMs: number): BootMs | null =>
    t === null ? null : this.past(t, ageMaxMs);

  /** A deadline. All expired ones are equivalent. */
  deadline = (t: BootMs): BootMs => Math.max(t - this.#byMs, NOW_MS);

  /** A deadline for which expired is equivalent to unset. */
  deadlineOrNull(t: BootMs | null): BootMs | null {
    return t === null || this.deadline(t) === NOW_MS ? null : this.deadline(t);
  }

  get failoverAfterMs(): number {
    return Math.max(this.timers.detectAfterMs, this.timers.peerLeaseMs + this.timers.handicapMs);
  }
}

/** `nowMs`: the node's clock when its step ended. */
export function canonicalNode(config: NodeConfig, node: LiveNode, nowMs: BootMs): LiveNode {
  const { self, timers } = config;
  const shift = new TimeShift(timers, nowMs - NOW_MS);
  return {
    kind: "live",
    state: canonicalState(self, node.state, shift),
    shell: canonicalShell(node.shell, shift),
  };
}

export const canonicalDead = (node: DeadNode): DeadNode =>
  node.durable === null ? node : { ...node, durable: canonicalDurable(node.durable) };

/** Only `defaultprim="lastprim"` reads `previousPrimary`, and that setting is not explored. */
const canonicalDurable = (durable: DurableState): DurableState => ({
  ...durable,
  bootId: "os",
  previousPrimary: null,
});

function canonicalShell(shell: Shell, shift: TimeShift): Shell {
  const leases = Object.fromEntries(
    Object.entries(shell.leases).flatMap(([peer, lease]) => {
      const untilMs = shift.deadlineOrNull(lease.untilMs);
      return untilMs === null ? [] : [[peer, { ...lease, untilMs }]];
    }),
  );
  const durable = shell.durable === null ? null : canonicalDurable(shell.durable);
  return { ...shell, leases, durable, grantedUntilMs: shift.deadlineOrNull(shell.grantedUntilMs) };
}

function canonicalState(self: NodeId, s: ExploredState, shift: TimeShift): ExploredState {
  const { timers, failoverAfterMs } = shift;
  const peers = canonicalPeers(s, shift);
  const peerIds = Object.keys(s.outputs?.peerStates ?? {});
  const isAnyUnheard = peerIds.some((id) => (peers[id]?.lastHeardMs ?? null) === null);
  const mayAdopt = s.surviving !== null || (s.isServiceUp && s.outputs?.target === null);
  const sinceStartMs = Math.max(
    isAnyUnheard ? failoverAfterMs : 0,
    mayAdopt ? timers.giveUpAfterMs : 0,
  );
  return {
    ...s,
    incarnation: self,
    // Only a module's first start reads `dataFrom`.
    dataFrom: s.durable.epoch > 0 ? null : s.dataFrom,
    isSameBoot: s.isSameBoot || shift.deadline(s.bootWaitUntilMs) === NOW_MS,
    durable: canonicalDurable(s.durable),
    role: canonicalRole(self, s, shift),
    startedMs: shift.past(s.startedMs, sinceStartMs),
    bootWaitUntilMs: shift.deadline(s.bootWaitUntilMs),
    promotableAtMs: shift.deadline(s.promotableAtMs),
    ...(s.peerCommandDueMs === undefined
      ? {}
      : { peerCommandDueMs: shift.deadline(s.peerCommandDueMs) }),
    peers,
    grantedLeases: {
      ...s.grantedLeases,
      lastEndsMs: shift.deadlineOrNull(s.grantedLeases.lastEndsMs),
    },
    witness: canonicalWitness(self, s, shift),
    unconfirmedSinceMs: shift.pastOrNull(s.unconfirmedSinceMs, timers.witnessLeaseMs),
    timeoutsCountFromMs: isAnyUnheard
      ? shift.past(s.timeoutsCountFromMs, failoverAfterMs)
      : NOW_MS - failoverAfterMs,
    counter: COUNTER,
    reports: [],
    outputs: canonicalOutputs(s, shift),
  };
}

/** Sorted, so that equal states have equal JSON. */
const canonicalPeers = (s: ExploredState, shift: TimeShift): ExploredState["peers"] =>
  Object.fromEntries(
    Object.entries(s.peers)
      .sort(([x], [y]) => (x < y ? -1 : 1))
      .map(([id, view]) => [id, canonicalPeer(s, view, shift)]),
  );

function canonicalPeer(s: ExploredState, view: PeerView, shift: TimeShift): PeerView {
  const lastHeardMs = canonicalHeardMs(s, view, shift);
  const untilMs = shift.deadlineOrNull(view.leaseUntilMs);
  return untilMs === null
    ? { ...view, lastHeardMs, leaseUntilMs: null, leaseEpoch: null }
    : { ...view, lastHeardMs, leaseUntilMs: untilMs };
}

/** The timeout counts from the later of `lastHeardMs` and `timeoutsCountFromMs`. */
function canonicalHeardMs(
  s: ExploredState,
  { lastHeardMs }: PeerView,
  shift: TimeShift,
): BootMs | null {
  if (lastHeardMs === null) return null;
  const isPrimary = s.role.kind === "leading";
  const ageMaxMs = isPrimary ? shift.timers.detectAfterMs : shift.failoverAfterMs;
  return shift.past(Math.max(lastHeardMs, s.timeoutsCountFromMs), ageMaxMs);
}

function canonicalWitness(
  self: NodeId,
  s: ExploredState,
  shift: TimeShift,
): ExploredState["witness"] {
  const { witness } = s;
  const { timers } = shift;
  const { pending, record } = witness;
  const isReading = s.role.kind === "waiting" || s.role.kind === "candidate";
  return {
    record:
      record === null || record.known === null
        ? record
        : { ...record, known: canonicalView(record.known) },
    pending:
      pending === null
        ? null
        : {
            ...pending,
            request: { ...pending.request, id: pendingId(self) },
            firstSentMs: shift.past(pending.firstSentMs, timers.witnessLeaseMs),
            lastSentMs: shift.past(pending.lastSentMs, timers.voteTimeoutMs),
            attempts: 1,
          },
    // A waiting node polls the record. The explorer makes that poll always due.
    lastAnswerMs: witness.lastAnswerMs === null ? null : NOW_MS - (isReading ? READ_EVERY_MS : 0),
    unansweredSinceMs: shift.pastOrNull(witness.unansweredSinceMs, timers.witnessAwayAfterMs),
    notBeforeMs: shift.deadline(witness.notBeforeMs),
    leaseUntilMs: shift.deadlineOrNull(witness.leaseUntilMs),
    reported: witness.reported,
  };
}

/** How often a waiting node reads the record (model/quorum/node/witness-intent.ts). */
const READ_EVERY_MS = 2000;

/** A node's copy of the record, without the witness's own bookkeeping. */
const canonicalView = (known: WitnessRecord): WitnessRecord => ({
  ...known,
  requests: [],
  grant: null,
});

function canonicalRole(self: NodeId, s: ExploredState, shift: TimeShift): ExploredState["role"] {
  const { role } = s;
  const { timers } = shift;
  switch (role.kind) {
    case "waiting": {
      const resumeWaitMs = s.durable.primary === self ? 2 * timers.detectAfterMs : 0;
      const sinceMs = shift.past(role.sinceMs, Math.max(timers.bootWaitMs, resumeWaitMs));
      return { ...role, sinceMs, retryAtMs: shift.deadline(role.retryAtMs) };
    }
    case "candidate":
      return { ...role, sinceMs: shift.past(role.sinceMs, timers.bootWaitMs) };
    case "released":
      return {
        ...role,
        sinceMs: shift.past(role.sinceMs, timers.releaseWaitMs + timers.bootWaitMs),
      };
    case "stopping":
      return { ...role, sinceMs: shift.past(role.sinceMs, timers.stopWaitMs) };
    case "leading":
      return {
        ...role,
        fencedSinceMs: shift.pastOrNull(role.fencedSinceMs, timers.giveUpAfterMs),
        secondaries: Object.fromEntries(
          Object.entries(role.secondaries).map(([id, secondary]) => [
            id,
            canonicalSecondary(secondary, shift),
          ]),
        ),
        handover:
          role.handover === null
            ? null
            : { ...role.handover, sinceMs: shift.past(role.handover.sinceMs, timers.stopWaitMs) },
      };
    default:
      return role;
  }
}

function canonicalSecondary(secondary: Secondary, shift: TimeShift): Secondary {
  const { voteRequest, resync } = secondary;
  const { replTimeoutMs, voteRetryMs } = shift.timers;
  return {
    ...secondary,
    deniedSinceMs: shift.pastOrNull(secondary.deniedSinceMs, replTimeoutMs),
    voteRequest:
      voteRequest === null
        ? null
        : { ...voteRequest, sinceMs: shift.past(voteRequest.sinceMs, 2 * voteRetryMs) },
    resync: resync === null ? null : NO_RESYNC,
    // Only `defaultprim` reads it, and that setting is not explored.
    hasTriedReturn: false,
    resyncNotBeforeMs: shift.deadline(secondary.resyncNotBeforeMs),
  };
}

/** The attempt number and `setAside` matter only to the data plane. */
const NO_RESYNC = { attempt: 1, setAside: false } as const;

function canonicalOutputs(s: ExploredState, shift: TimeShift): ExploredState["outputs"] {
  const { outputs } = s;
  if (outputs === null) return null;
  const { witnessLeaseUntilMs, resyncs } = outputs;
  return {
    ...outputs,
    witnessLeaseUntilMs: shift.deadlineOrNull(witnessLeaseUntilMs),
    resyncs: Object.fromEntries(
      Object.entries(resyncs).map(([id, resync]) => [id, { ...resync, ...NO_RESYNC }]),
    ),
  };
}
