import type { Stranded } from "#model/contract/agent/report.ts";
import type { Divergence, LoneCopy } from "#model/quorum/divergence.ts";
import { type DurableState, freshDurableState } from "#model/quorum/durable-state.ts";
import type { Explanation } from "#model/quorum/explanation.ts";
import { awaitsCopyChoice } from "#model/quorum/node/copy.ts";
import { divergenceOf } from "#model/quorum/node/diverged-copy.ts";
import { adviceOf } from "#model/quorum/node/explain.ts";
import { livePeer } from "#model/quorum/node/facts.ts";
import { loneCopyOf } from "#model/quorum/node/lone-copy.ts";
import { type WaitCause, waitCause } from "#model/quorum/node/promotion-intent.ts";
import { isNeededAsSource } from "#model/quorum/node/resync-source.ts";
import {
  NO_ROLE,
  type RejoinStep,
  type RoleSummary,
  rejoinStepOf,
  roleSummaryOf,
} from "#model/quorum/node/role-summary.ts";
import { isTooEarlyToForce, strandedOf } from "#model/quorum/node/stranded.ts";
import { decideNode, type NodeState, type Unstarted } from "#model/quorum/node.ts";
import type { NodeConfig, NodeEffect, NodeEvent } from "#model/quorum/types.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { BootMs } from "#model/shared/ids.ts";

export type QuorumLoopOptions = {
  readonly config: NodeConfig;
  nowBootMs(): BootMs;
  /** Returns once the record is on stable storage; throws if the write fails. */
  persist(durable: DurableState): void;
  /** Starts an effect. Its result is posted as an event. */
  run(effect: Exclude<NodeEffect, { kind: "persist" }>): void;
  /** Checked before each decision, so that none rests on heartbeats from before a stall. */
  viewChange?(): NodeEvent | null;
  onDecided(reason: string): void;
  onPersistCauseChanged?(cause: string): void;
};

/** A longer queue means that events are causing each other endlessly. */
const EVENTS_WAITING_MAX = 10_000;
const PERSIST_RETRY_MS = 1_000;

/**
 * Runs the quorum protocol on a node: passes one event at a time to `decideNode`, keeps its state,
 * and runs its effects in order. A `persist` effect completes before any later effect of the same
 * decision starts. If it fails, the later effects are dropped.
 */
export class QuorumLoop {
  readonly #options: QuorumLoopOptions;
  #state: NodeState | Unstarted;
  readonly #waiting: NodeEvent[] = [];
  #isDeciding = false;
  #isClosed = false;
  #durable: DurableState;
  #unsaved: { readonly durable: DurableState; cause: string; retryAtMs: BootMs } | null = null;
  /** A decision or effect has thrown. Its remaining effects are lost, so the loop must stop. */
  #failure: { readonly error: unknown } | null = null;

  constructor(options: QuorumLoopOptions) {
    this.#options = options;
    this.#state = { config: options.config };
    const { moduleId, self } = options.config;
    this.#durable = freshDurableState(moduleId, self, "", false);
  }

  /** The saved state; before `started`, that of a new node. */
  get durable(): DurableState {
    return this.#durable;
  }

  /** The state whose write has failed. It is retried, and applies once it is saved. */
  get unsaved(): { readonly durable: DurableState; readonly cause: string } | null {
    return this.#unsaved;
  }

  /** `started` has been decided, so `durable` matches the file. */
  get hasBegun(): boolean {
    return "durable" in this.#state;
  }

  /** Automatic actions are suspended, because an operator is working on the machines. */
  get isInMaintenance(): boolean {
    return this.#durable.maintenance?.isOver === false;
  }

  /** A change of role in progress, for status. */
  get transition(): "checking" | "promoting" | "handingOver" | "stopping" | null {
    if (!("durable" in this.#state)) return null;
    const { role, copy } = this.#state;
    if (role.kind === "waiting" && copy?.kind === "checking") return "checking";
    if (role.kind === "candidate") return "promoting";
    if (role.kind === "released") return "handingOver";
    if (role.kind === "stopping") return "stopping";
    if (role.kind !== "leading") return null;
    if (role.handover !== null) return role.handover.to === null ? "stopping" : "handingOver";
    return role.hasServed ? null : "promoting";
  }

  /** A switchover or a stop of both nodes, neither of which depends on the peer's copy alone. */
  get mayRefuseFlush(): boolean {
    if (!("durable" in this.#state)) return false;
    const { role, fault } = this.#state;
    if (role.kind !== "leading" || fault !== null) return false;
    return role.handover?.goal === "follow" || role.handover?.withPeer === true;
  }

  /** In a stop of the whole module, what this node knows of its peer's part. */
  get peerStop(): "confirmed" | "running" | null {
    const state = this.#state;
    if (!("durable" in state)) return null;
    const peer = livePeer(state, state.config.peers[0], this.#options.nowBootMs());
    if (peer === null) return null;
    if (state.role.kind === "following") return peer.stopsWithPeer ? "confirmed" : null;
    return !peer.isStartWanted && peer.role !== "stopped" ? "running" : null;
  }

  get stranded(): Stranded | null {
    return "durable" in this.#state ? strandedOf(this.#state, this.#options.nowBootMs()) : null;
  }

  get divergence(): Divergence | null {
    return "durable" in this.#state ? divergenceOf(this.#state, this.#options.nowBootMs()) : null;
  }

  get loneCopy(): LoneCopy | null | undefined {
    // The directories must not follow a state that could not be saved.
    return "durable" in this.#state && this.#unsaved === null ? loneCopyOf(this.#state) : undefined;
  }

  get waitCause(): WaitCause | undefined {
    return "durable" in this.#state ? waitCause(this.#state, this.#options.nowBootMs()) : undefined;
  }

  get advice(): Explanation["advice"] {
    return "durable" in this.#state ? adviceOf(this.#state, this.#options.nowBootMs()) : undefined;
  }

  get awaitsCopyChoice(): boolean {
    return "durable" in this.#state && awaitsCopyChoice(this.#state);
  }

  get isTooEarlyToForce(): boolean {
    return "durable" in this.#state && isTooEarlyToForce(this.#state);
  }

  get isStopped(): boolean {
    return "durable" in this.#state && this.#state.role.kind === "stopped";
  }

  get isNeededAsSource(): boolean {
    return "durable" in this.#state && isNeededAsSource(this.#state, this.#options.nowBootMs());
  }

  get rejoinStep(): RejoinStep | null {
    return "durable" in this.#state ? rejoinStepOf(this.#state, this.#options.nowBootMs()) : null;
  }

  /** The peer is reachable, and runs the module or is about to. */
  get isPeerStarted(): boolean {
    const state = this.#state;
    const { config, nowBootMs } = this.#options;
    return (
      "durable" in state && livePeer(state, config.peers[0], nowBootMs())?.isStartWanted === true
    );
  }

  get roleSummary(): RoleSummary {
    const state = this.#state;
    return "durable" in state ? roleSummaryOf(state, this.#options.nowBootMs()) : NO_ROLE;
  }

  /**
   * Decides an event now, or queues it behind the current decision. Rethrows the error of an
   * earlier decision, so that a caller who caught that error cannot hide it.
   */
  post(event: NodeEvent): void {
    if (this.#failure !== null) throw this.#failure.error;
    const isBeforeStart = event.kind !== "started" && !("durable" in this.#state);
    if (this.#isClosed || isBeforeStart) return;
    this.#waiting.push(event);
    if (this.#waiting.length > EVENTS_WAITING_MAX) throw new Error("the event queue is full");
    if (this.#isDeciding) return;
    this.#isDeciding = true;
    try {
      for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
        // Nothing may overtake a failed write, and a newer view must not overtake an older one.
        const isUrgent = next.kind === "persistFailed" || next.kind === "heartbeatViewChanged";
        const change = isUrgent ? null : this.#options.viewChange?.();
        if (change) this.#waiting.unshift(next);
        this.#decide(change ?? next);
        if (this.#waiting.length === 0) this.#retryPersist();
      }
    } catch (error) {
      this.#failure = { error };
      throw error;
    } finally {
      this.#isDeciding = false;
    }
  }

  close(): void {
    this.#isClosed = true;
  }

  #retryPersist(): void {
    const { nowBootMs, persist } = this.#options;
    const unsaved = this.#unsaved;
    if (unsaved === null || nowBootMs() < unsaved.retryAtMs) return;
    try {
      persist(unsaved.durable);
    } catch (error) {
      const cause = describeError(error);
      if (cause !== unsaved.cause) this.#options.onPersistCauseChanged?.(cause);
      unsaved.cause = cause;
      unsaved.retryAtMs = nowBootMs() + PERSIST_RETRY_MS;
      return;
    }
    this.#unsaved = null;
    this.#durable = unsaved.durable;
    this.#decide({ kind: "persistRecovered", saved: unsaved.durable });
  }

  #decide(event: NodeEvent): void {
    const { nowBootMs, persist, run, onDecided } = this.#options;
    const decision = decideNode(this.#state, event, nowBootMs());
    this.#state = decision.state;
    if (event.kind === "started" && event.durable !== null) this.#durable = event.durable;
    for (const effect of decision.effects) {
      if (effect.kind !== "persist") {
        run(effect);
        continue;
      }
      try {
        persist(effect.durable);
        this.#durable = effect.durable;
      } catch (error) {
        const cause = describeError(error);
        this.#unsaved = {
          durable: effect.durable,
          cause,
          retryAtMs: nowBootMs() + PERSIST_RETRY_MS,
        };
        this.#waiting.unshift({ kind: "persistFailed", cause, lastSaved: this.#durable });
        break;
      }
    }
    onDecided(decision.reason);
  }
}
