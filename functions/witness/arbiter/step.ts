/**
 * The witness. For each vote it reads the module's record, decides with the pure function from
 * model/quorum, writes conditionally, and only then runs the effects. A lease is returned only once
 * its record is durable.
 */

import type { WitnessRow } from "#model/contract/agent/votes.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { leaversAfter } from "#model/quorum/possible-loss.ts";
import type { WitnessRecord } from "#model/quorum/record.ts";
import type { QuorumTimers } from "#model/quorum/timers.ts";
import type { DecideVote, VoteAnswer, VoteDecision, VoteRequest } from "#model/quorum/votes.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { Collection } from "../../state/collection.ts";
import type { ClusterEvents } from "../../state/event-log.ts";
import type { Clock, Logger } from "../../state/ports.ts";
import { type EvidenceDeps, verifyEvidence } from "./evidence.ts";
import {
  flushOutboxes,
  logVoteEvents,
  OUTBOX_MAX,
  type StoredRow,
  type VoteEvent,
  witnessRows,
} from "./outbox.ts";
import { voteEvents } from "./vote-events.ts";

/** Write conflicts before a vote fails. Each conflict means that another vote made progress. */
const VOTE_ATTEMPTS_MAX = 50;

export interface Arbiter {
  /** A failure result means that nothing was granted. */
  vote(context: VoteContext, request: VoteRequest): Promise<Result<VoteAnswer, ApiFailure>>;
  record(clusterId: string, moduleId: string): Promise<WitnessRow | null>;
  /** Deletes a removed module's record, so that a new module of that name starts afresh. */
  remove(clusterId: string, moduleId: string): Promise<void>;
}

/** Derived from the configuration and the caller's identity, never from the request body. */
export interface VoteContext {
  readonly clusterId: string;
  readonly moduleId: string;
  /** The node that signed the HTTP request. */
  readonly nodeId: string;
  /** The module's data nodes, sorted. */
  readonly nodes: readonly string[];
  readonly timers: Pick<QuorumTimers, "witnessLeaseMs" | "witnessMarginMs">;
}

export interface ArbiterDeps extends EvidenceDeps {
  readonly clock: Clock;
  readonly events: ClusterEvents;
  readonly logger: Logger;
  readonly decide: DecideVote;
  /** Requests reconciliation of the module's address. Must not wait for the move. */
  readonly reconcile: (clusterId: string, moduleId: string) => void | Promise<void>;
  /**
   * If set, a vote's events go to the outbox, and this is called instead of `reconcile` while the
   * write is in flight. It asks another process to act on whatever is stored, and must not throw.
   */
  readonly announce?: (clusterId: string, commit: { moduleId: string; version: number }) => void;
}

/** The arbiter is stateless, so any number of instances may run concurrently. */
export function openArbiter(deps: ArbiterDeps): Arbiter {
  const witness = witnessRows(deps.records);
  return {
    async vote(context, request) {
      if (request.nodeId !== context.nodeId || request.moduleId !== context.moduleId) {
        return err(
          failure(
            "forbidden",
            "the vote does not match the calling node or the module in the path",
          ),
        );
      }
      const verified = await verifyEvidence(deps, context, request);
      if (!verified.ok) return err(failure("badSignature", verified.error));
      const decided = await step(deps, witness, context, verified.value);
      if (!decided.ok) return decided;
      const { decision, events, isDeferred } = decided.value;
      if (isDeferred) return ok(decision.answer);
      try {
        if (decision.effects.some(({ kind }) => kind === "reconcile")) {
          await deps.reconcile(context.clusterId, context.moduleId);
        }
        await logVoteEvents(deps.events, context.clusterId, events);
      } catch (thrown) {
        // The vote is committed, so a failed follow-up must not turn its response into an error.
        deps.logger.log("E", `after a vote of ${context.nodeId}: ${String(thrown)}`);
      }
      return ok(decision.answer);
    },
    async record(clusterId, moduleId) {
      const read = await witness.read(clusterId, moduleId);
      return read === null ? null : withoutOutbox(read.value);
    },
    async remove(clusterId, moduleId) {
      await flushOutboxes(deps, clusterId);
      const previous = await witness.read(clusterId, moduleId);
      if (previous !== null) await witness.remove(clusterId, moduleId, previous.version);
    },
  };
}

const withoutOutbox = ({ outbox, ...row }: StoredRow): WitnessRow => row;

interface StepOutcome {
  readonly events: readonly VoteEvent[];
  /** The events are in the outbox. */
  readonly isDeferred: boolean;
  readonly decision: VoteDecision;
}

async function step(
  deps: ArbiterDeps,
  witness: Collection<StoredRow>,
  context: VoteContext,
  request: VoteRequest,
): Promise<Result<StepOutcome, ApiFailure>> {
  const settings = { storeId: deps.records.storeId, nodes: context.nodes, timers: context.timers };
  for (let attempt = 1; attempt <= VOTE_ATTEMPTS_MAX; attempt += 1) {
    const read = await witness.read(context.clusterId, context.moduleId);
    const previous = read === null ? null : withoutOutbox(read.value);
    const nowMs = deps.clock.nowMs();
    const decision = deps.decide(previous, request, nowMs, settings);
    const events = voteEvents(previous, decision, request, nowMs);
    if (decision.record === previous || decision.record === null) {
      return ok({ decision, events, isDeferred: false });
    }
    const seenVersion = read?.version ?? 0;
    const row = withLeavers(previous, decision.record, request, nowMs);
    const pending = read?.value.outbox ?? [];
    const isDeferred =
      deps.announce !== undefined &&
      events.length > 0 &&
      pending.length + events.length <= OUTBOX_MAX;
    const outbox = isDeferred ? [...pending, ...events] : pending;
    const stored = outbox.length === 0 ? row : { ...row, outbox };
    const commit = witness.write(context.clusterId, context.moduleId, seenVersion, stored);
    if (isDeferred)
      deps.announce(context.clusterId, { moduleId: context.moduleId, version: row.version });
    if (await commit) return ok({ decision, events, isDeferred });
    // A concurrent write made this decision stale. Retry from a fresh read.
  }
  return err(failure("contended", "too many concurrent votes", "send the same request again"));
}

/** Records in `leavers` when nodes fell out of sync, to estimate a forced promotion's data loss. */
function withLeavers(
  previous: WitnessRow | null,
  next: WitnessRecord,
  request: VoteRequest,
  nowMs: number,
): WitnessRow {
  const decisionEpoch = request.pairDecision?.terms.epoch ?? 0;
  const isAdopted = decisionEpoch > (previous?.epoch ?? 0) && decisionEpoch <= next.epoch;
  const leavers = leaversAfter(previous?.leavers ?? [], previous, next, isAdopted, nowMs);
  return { ...next, leavers };
}
