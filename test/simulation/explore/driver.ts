/** Applies an input to a node or the witness, and updates the rest of the world to match. */
import type { QuorumTimers } from "#model/quorum/timers.ts";
import type { NodeConfig } from "#model/quorum/types.ts";
import type { VoteAnswer, VoteRequest } from "#model/quorum/votes.ts";
import { canonicalDead } from "./canonical.ts";
import type { DeadNode, ExploredNode, NodeInput } from "./explored-node.ts";
import { exploredTimers } from "./explored-timers.ts";
import {
  type CachedStep,
  canonicalAnswer,
  canonicalStep,
  configOf,
  durableOf,
  freeRequestId,
  type Id,
  type World,
  withAnswer,
  withNewRecord,
  withNode,
} from "./explored-world.ts";
import { recordServed } from "./invariants.ts";
import { withFlush, withLossAccepted, withUnflushedLossAccepted } from "./ledger.ts";
import { vote } from "./witness-vote.ts";

export type MoveResult = {
  readonly world: World;
  /** The number of crash points that the move passed, each between two durable writes of a step. */
  readonly crashPoints: number;
  /** The nodes whose pending request ended during the move. */
  readonly closedRequests: readonly Id[];
};

type DriverOptions = {
  readonly hasSharedClock: boolean;
  /** The fault budget resets whenever the pair is in sync and idle, so epochs are unbounded. */
  readonly resetsWhenIdle: boolean;
  readonly hasTieBreaker?: boolean;
};

export class Driver {
  readonly timers: QuorumTimers;
  readonly #configs: Readonly<Record<Id, NodeConfig>>;
  /** Memoized steps, by node and input key. */
  readonly #cache = new WeakMap<ExploredNode, Map<unknown, CachedStep>>();
  readonly roleEvents = new Set<string>();
  /** The crash points passed so far in this move. */
  #crashPoints = 0;
  /** The agent dies at this crash point; null if it survives. */
  #crashAt: number | null = null;
  #closedRequests: Id[] = [];

  readonly hasSharedClock: boolean;
  readonly resetsWhenIdle: boolean;

  constructor({ hasSharedClock, resetsWhenIdle, hasTieBreaker }: DriverOptions) {
    this.hasSharedClock = hasSharedClock;
    this.resetsWhenIdle = resetsWhenIdle;
    const timers = exploredTimers(hasSharedClock);
    // The canonical state caps the age of an unanswered request at `witnessAwayAfter`.
    const tieBreakerAfterMs = timers.witnessAwayAfterMs;
    this.timers = hasTieBreaker ? { ...timers, tieBreakerAfterMs } : timers;
    const config = (id: Id) => configOf(id, this.timers);
    this.#configs = { a: config("a"), b: config("b") };
  }

  /** Runs a move to its end, or to crash point `crashAt`. */
  run(make: () => World, crashAt: number | null): MoveResult {
    this.#crashPoints = 0;
    this.#crashAt = crashAt;
    this.#closedRequests = [];
    try {
      return {
        world: make(),
        crashPoints: this.#crashPoints,
        closedRequests: this.#closedRequests,
      };
    } finally {
      this.#crashAt = null;
    }
  }

  /** `key` identifies the input for memoization: equal keys must mean equal inputs. */
  apply(w: World, id: Id, key: unknown, make: () => NodeInput): World {
    if (w.nodes[id].kind === "dead" && key !== "boot" && key !== "bootEmpty") return w;
    const result = this.#step(w.nodes[id], id, key, make);
    const before = this.#crashPoints;
    this.#crashPoints += Math.max(0, result.crashes.length - 1);
    const mayCrashHere = this.#crashAt !== null && this.#crashAt > before;
    if (mayCrashHere && this.#crashAt !== null && this.#crashAt <= this.#crashPoints) {
      const dead = result.crashes[this.#crashAt - before - 1];
      if (dead !== undefined) return this.crash(w, id, dead);
    }
    const previous = w.nodes[id];
    let next = withNode(w, id, result.node);
    if (result.isSynced) next = { ...next, ledger: withFlush(next.ledger, id) };
    if (result.pendingIdAfter !== result.pendingIdBefore)
      next = withAnswer(this.#freeRequestId(next, id), id, null);
    return recordServed(acceptPairLoss(next, id, previous), id, result.served);
  }

  /** Replaces a node by its crashed state, and drops its pending request. */
  crash(w: World, id: Id, node: DeadNode): World {
    const dead = withNode(w, id, canonicalDead(node));
    return withAnswer(this.#freeRequestId(dead, id), id, null);
  }

  #freeRequestId(w: World, id: Id): World {
    this.#closedRequests.push(id);
    return freeRequestId(w, id);
  }

  #step(node: ExploredNode, id: Id, key: unknown, make: () => NodeInput): CachedStep {
    const steps = this.#cache.get(node) ?? new Map<unknown, CachedStep>();
    this.#cache.set(node, steps);
    const cached = steps.get(key);
    if (cached !== undefined) return cached;
    const result = canonicalStep(this.#configs[id], node, make());
    for (const roleEvent of result.roleEvents) this.roleEvents.add(roleEvent);
    steps.set(key, result);
    return result;
  }

  /** Runs a request through the witness. */
  sendVote(w: World, request: VoteRequest): { readonly world: World; readonly answer: VoteAnswer } {
    const decided = vote(w, request, this.timers);
    const { record } = decided;
    const answer = canonicalAnswer(decided.answer, record?.version ?? 0);
    if (record === w.record) return { world: w, answer };
    const next = withNewRecord(w, record);
    const isLossAccepted =
      request.kind === "force" || (request.kind === "promote" && request.isLastResort);
    const isNewEpoch = record !== null && record.epoch > (w.record?.epoch ?? 0);
    if (!isNewEpoch || !isLossAccepted) return { world: next, answer };
    const ledger =
      request.kind === "force"
        ? withLossAccepted(next.ledger, request.nodeId, record.epoch)
        : withUnflushedLossAccepted(next.ledger, request.nodeId);
    return { world: { ...next, ledger }, answer };
  }
}

/** The pair elects an unclean node only if both crashed, which may lose unflushed writes. */
function acceptPairLoss(w: World, id: Id, previous: ExploredNode): World {
  const before = durableOf(previous);
  const durable = durableOf(w.nodes[id]);
  if (durable === null || durable.primary !== id || before?.isUnclean !== true) return w;
  const isElectedByPair = !durable.isUnclean && durable.pairDecision !== null;
  return isElectedByPair ? { ...w, ledger: withUnflushedLossAccepted(w.ledger, id) } : w;
}
