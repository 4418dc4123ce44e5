import type { MirrorConfig } from "#model/module/config.ts";
import type { DurableState } from "#model/quorum/durable-state.ts";
import type { WitnessRecord } from "#model/quorum/record.ts";
import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import type { Checker, CloudAddress, ModuleView, NodeView } from "./checkers/checker.ts";
import { FILES_MAX } from "./client.ts";
import type { Applied } from "./engine/sim-applier.ts";
import type { Call, Reply, SimServer } from "./engine/sim-server.ts";
import { LivenessTimers } from "./liveness-timers.ts";
import { Majority } from "./majority.ts";
import { type Op, Oracle } from "./oracle.ts";
import type { Prng } from "./prng.ts";
import { Restores } from "./restores.ts";
import { type SimReplica, viewOf } from "./sim-replica.ts";
import type { TraceEvent } from "./trace.ts";
import type { World } from "./world.ts";

/** Maximum delay in noticing a change that only time causes, such as an expired lease. */
const POLL_MS = 25;
/** Passes that a resync may need while its files are being written. */
const PASSES = 4;

/**
 * One mirror module across both nodes: its acknowledged writes, its majority decisions and its
 * checkers.
 */
export class SimModule implements ModuleView {
  readonly id: string;
  readonly world: World;
  readonly config: MirrorConfig;
  readonly startMs: number;
  readonly stopMs: number;
  readonly resyncFileMs: number;
  readonly oracle = new Oracle();
  readonly majority: Majority;
  readonly restores = new Restores(this);
  readonly #liveness: LivenessTimers;
  operations = 0;
  /** No fault and no write has occurred for a while. */
  isIdle = false;
  cloudAddress: string | null = null;
  readonly #checkers: readonly Checker[];
  #replicas: readonly SimReplica[] = [];
  nodes: readonly NodeView[] = [];
  /** The epoch in which each node accepted operations after the last step, or 0. */
  readonly #writable = new Map<string, number>();
  /** Per mount, the operations that have returned but are not yet guaranteed to be replicated. */
  readonly #unreplicated = new WeakMap<SimServer, Op[]>();
  readonly #renamesAndUnlinks = new Map<string, Op>();
  #polledMs = 0;
  #shownAddress: string | null = null;

  constructor(
    world: World,
    id: string,
    checkers: readonly Checker[],
    random: Prng,
    config: MirrorConfig,
  ) {
    this.world = world;
    this.id = id;
    this.#checkers = checkers;
    this.majority = new Majority(this);
    this.#liveness = new LivenessTimers(this);
    this.startMs = random.between(20, 800);
    this.stopMs = random.between(20, 800);
    this.resyncFileMs = random.pick([2, 20, 150]);
    this.config = config;
  }

  /** Called once the nodes exist. */
  setReplicas(replicas: readonly SimReplica[]): void {
    this.#replicas = replicas;
    this.nodes = replicas.map((replica) =>
      viewOf(replica, () => this.#writable.get(replica.id) ?? 0),
    );
  }

  get nowMs(): number {
    return this.world.clock.nowMs;
  }
  get committed() {
    return this.majority.last;
  }
  get record(): WitnessRecord | null {
    return this.world.controlPlane.recordOf(this.id);
  }

  /**
   * False while the witness rebuilds a lost record. It promotes no node until both have reported.
   */
  get isWitnessCurrent(): boolean {
    const { record } = this;
    const { storeId } = this.world.controlPlane.store;
    return record !== null && !record.isRecovering && record.storeId === storeId;
  }

  both(): readonly SimReplica[] {
    return this.#replicas;
  }

  replica(id: string): SimReplica {
    const found = this.#replicas.find((replica) => replica.id === id);
    if (found === undefined) throw new Error(`there is no node ${id}`);
    return found;
  }

  view(id: string): NodeView {
    const found = this.nodes.find((node) => node.id === id);
    if (found === undefined) throw new Error(`there is no node ${id}`);
    return found;
  }

  leader(): SimReplica | null {
    return this.#replicas.find((replica) => replica.acceptsCalls) ?? null;
  }

  get serviceDueSinceMs(): number | null {
    return this.#liveness.serviceSinceMs;
  }
  get syncDueSinceMs(): number | null {
    return this.#liveness.syncSinceMs;
  }
  get cloud(): CloudAddress | null {
    if (!this.world.isMovedByCloud) return null;
    const { record } = this;
    const status = this.world.controlPlane.addressStatus(this.id);
    const isShownConfirmed = status?.state === "confirmed" && status.epoch === record?.epoch;
    const primaryId = record?.primary ?? null;
    return {
      at: this.cloudAddress,
      primaryId,
      dueSinceMs: this.#liveness.addressSinceMs,
      isShownConfirmed,
    };
  }
  get moduleCount(): number {
    return this.world.modules.length;
  }
  get leaseMs(): number {
    return TIMER_PROFILES[this.world.profile].peerLeaseMs;
  }
  get transferMs(): number {
    return this.resyncFileMs * FILES_MAX * PASSES;
  }

  get isInSync(): boolean {
    const leader = this.leader();
    if (leader === null || leader.quorum?.inSync.length !== 2) return false;
    const other = leader.peer.hosted?.module;
    const isSecond = other?.service.state === "SECOND" && other.target.isReady;
    return isSecond === true && this.record?.inSync.length === 2;
  }

  emit(event: TraceEvent): void {
    this.world.trace.add(event, this.id);
    this.forEachChecker((checker) => checker.onEvent?.(event, this));
  }

  note(text: string): void {
    this.world.note(text, this.id);
  }

  /**
   * A violation ends the run through the clock. If it were thrown, the calling production code
   * could catch it as a failure of its own.
   */
  forEachChecker(check: (checker: Checker) => void): void {
    for (const checker of this.#checkers) {
      try {
        check(checker);
      } catch (error) {
        this.world.fail(error);
      }
    }
  }

  onPersist(replica: SimReplica, previous: DurableState | null, next: DurableState): void {
    const view = this.view(replica.id);
    this.forEachChecker((checker) => checker.onPersist?.(view, previous, next, this));
    this.majority.onPersist(replica.id, previous, next);
    const hasJoined =
      previous?.outdated === true && !next.outdated && next.epoch === previous.epoch;
    if (hasJoined) this.restores.onUpToDate(replica.id);
  }

  onRecord(previous: WitnessRecord | null, next: WitnessRecord): void {
    this.forEachChecker((checker) => checker.onRecord?.(previous, next, this));
    if (previous?.version !== next.version || previous.storeId !== next.storeId)
      this.majority.onRecord(previous, next);
  }

  onIssued(replica: SimReplica, op: Op): void {
    this.operations += 1;
    const [kind = ""] = op.description.split(" ");
    if (kind === "rename" || kind === "unlink")
      this.#renamesAndUnlinks.set(`${kind} ${op.stamp}`, op);
    this.note(`${replica.id} ${op.description} is operation ${op.id}`);
  }

  onReply(replica: SimReplica, call: Call, reply: Reply, wasExecuted: boolean): void {
    const { op, result } = reply;
    if (call.kind !== "read" && call.kind !== "fsync") {
      this.forEachChecker((checker) =>
        checker.onCallResult?.({ description: call.kind, result, wasExecuted }),
      );
    }
    if (op === null) {
      if (reply.result < 0) this.note(`${replica.id} ${call.kind} fails with ${-reply.result}`);
      return;
    }
    const sync = this.config.rfs?.sync;
    const isCached = sync === "disk" ? !op.isSync : sync === "fsync" && call.kind === "write";
    if (isCached) {
      if (replica.server !== null) this.#unreplicatedOn(replica.server).push(op);
      return;
    }
    if (op.epoch < this.committed.epoch) this.world.markCovered("late ack");
    this.#acknowledge(op);
    this.emit({ ev: "ack", node: replica.id, epoch: op.epoch, op: op.id });
  }

  /** A switchover must lose nothing, so its flush acknowledges every call that has returned. */
  onFlushed(server: SimServer): void {
    for (const op of this.#unreplicatedOn(server).splice(0)) {
      this.#acknowledge(op);
    }
  }

  #acknowledge(op: Op): void {
    if (op.epoch < this.majority.forcedEpoch || this.isExempt(op.node, op.epoch)) return;
    this.oracle.acknowledged(op);
  }

  isExempt(nodeId: string, epoch: number): boolean {
    return this.majority.isExempt(nodeId, epoch);
  }

  #unreplicatedOn(server: SimServer): Op[] {
    const unreplicated = this.#unreplicated.get(server) ?? [];
    this.#unreplicated.set(server, unreplicated);
    return unreplicated;
  }

  onApplied(replica: SimReplica, applied: Applied): void {
    const op =
      "id" in applied
        ? this.oracle.op(applied.id)
        : this.#renamesAndUnlinks.get(`${applied.kind} ${applied.stamp}`);
    if (op === undefined) return;
    this.emit({ ev: "apply", node: replica.id, epoch: op.epoch, op: op.id });
  }

  /** Called when a node adds or removes the virtual address. */
  onAddress(): void {
    if (this.world.isMovedByCloud) return;
    this.#showAddress(this.#replicas.find((replica) => replica.application.hasAddress)?.id ?? null);
  }

  moveCloudAddress(to: string | null): void {
    this.cloudAddress = to;
    this.#showAddress(to);
  }

  /** Called when a node has lost its unflushed writes or its whole copy. */
  onLoss(replica: SimReplica, lossScope: "cached" | "all"): void {
    this.emit({ ev: "lose", node: replica.id, ops: ["*"] });
    // A force makes this node its history's only member, even before a majority has committed that.
    const isForced = lossScope === "cached" && replica.quorum?.forced != null;
    const set = isForced ? [replica.id] : this.committed.inSync;
    const survivors = this.#replicas.filter(
      (other) => set.includes(other.id) && (other.quorum?.outdated === false || other === replica),
    );
    const count = this.oracle.waive(
      survivors.map((other) => other.disk.tree),
      lossScope,
    );
    if (count > 0) this.note(`${count} acknowledged writes were lost with their last copy`);
  }

  onDiskReplaced({ id }: SimReplica): void {
    this.forEachChecker((checker) => checker.onDiskReplaced?.(this.view(id)));
  }

  waiveMissingWrites(nodeId: string, lossScope: "cached" | "all", reason: string): void {
    const count = this.oracle.waive([this.replica(nodeId).disk.tree], lossScope);
    if (count > 0) this.note(`${nodeId} ${reason}: ${count} acknowledged writes are waived`);
  }

  onPublish(replica: SimReplica, state: Parameters<NonNullable<Checker["onPublish"]>>[1]): void {
    const view = this.view(replica.id);
    if (state.hearsPeer) this.restores.onHeard(replica.id, "peer");
    this.forEachChecker((checker) => checker.onPublish?.(view, state, this));
  }

  onVoteRequest(
    replica: SimReplica,
    request: Parameters<NonNullable<Checker["onVoteRequest"]>>[1],
  ): void {
    const view = this.view(replica.id);
    this.forEachChecker((checker) => checker.onVoteRequest?.(view, request, this));
  }

  onGrantLeases(replica: SimReplica, epoch: number | null): void {
    const view = this.view(replica.id);
    this.forEachChecker((checker) => checker.onGrantLeases?.(view, epoch, this));
  }

  /** Runs after each step of the world. */
  afterStep(isRoutine: boolean): void {
    // Routine steps need only occasional checks: a lease can expire in one, but no node becomes
    // writable.
    const { clock } = this.world;
    if (isRoutine && clock.nowMs - this.#polledMs < POLL_MS) return;
    this.#polledMs = clock.nowMs;
    for (const replica of this.#replicas) this.#updateWritable(replica);
    this.#liveness.poll();
    for (const checker of this.#checkers) checker.onStep?.(this);
  }

  #updateWritable(replica: SimReplica): void {
    const epoch = replica.acceptedEpoch;
    const previous = this.#writable.get(replica.id) ?? 0;
    if (epoch === previous) return;
    this.#writable.set(replica.id, epoch);
    if (previous !== 0) this.emit({ ev: "writable", node: replica.id, epoch: previous, on: false });
    if (epoch === 0) return;
    if (this.restores.has(replica.id)) this.majority.checkRestores(replica.id, epoch, false);
    this.restores.onUpToDate(replica.id);
    this.emit({ ev: "writable", node: replica.id, epoch, on: true });
  }

  #showAddress(at: string | null): void {
    if (at === this.#shownAddress) return;
    this.#shownAddress = at;
    this.emit({ ev: "vip", node: at });
  }
}
