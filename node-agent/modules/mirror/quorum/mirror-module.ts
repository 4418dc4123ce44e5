import type { LocalMirror } from "#model/announcements/decide-announced.ts";
import type { JobName } from "#model/contract/agent/commands.ts";
import { hasCode } from "#model/problems/problem.ts";
import type { DurableState } from "#model/quorum/durable-state.ts";
import type { Explanation } from "#model/quorum/explanation.ts";
import type { MachineNotice, PeerState } from "#model/quorum/peer-state.ts";
import type { SurvivingPlane } from "#model/quorum/surviving-plane.ts";
import type { QuorumTimers } from "#model/quorum/timers.ts";
import type { NodeConfig, NodeEffect, NodeEvent } from "#model/quorum/types.ts";
import { assertNever } from "#model/shared/assert.ts";
import { areEqual } from "#model/shared/equal.ts";
import { isServing } from "#model/states/lifecycle.ts";
import { areHeartbeatsBlocked, safeExplanation } from "#model/states/safe-advice.ts";
import type { HeartbeatView } from "../../../cluster/peer/heartbeats.ts";
import type { EmitEvent } from "../../../platform/reports/module-event.ts";
import { ProblemList } from "../../../platform/reports/problem-list.ts";
import type { Outlook } from "../../lifecycle/connection-wait.ts";
import type { Service } from "../../lifecycle/service.ts";
import { runDataEffect } from "../data/data-effects.ts";
import { protocolEventOf } from "../data/data-events.ts";
import type { DataPlane, DataPlaneEvent } from "../data/data-plane.ts";
import { MountGate } from "../data/mount-gate.ts";
import { ReplicationProblems } from "../data/replication-problems.ts";
import { CopyCheck } from "./copy-check.ts";
import { divergenceProblem } from "./divergence-problem.ts";
import { Fence } from "./fence.ts";
import { ModuleControl } from "./module-control.ts";
import type { MirrorModuleOptions } from "./module-options.ts";
import { PeerApplication } from "./peer-application.ts";
import { ProtocolTicker } from "./protocol-ticker.ts";
import { QuorumLoop } from "./quorum-loop.ts";
import { ReloadTimers } from "./reload-timers.ts";
import { ServiceDriver, type TargetState } from "./service-driver.ts";
import { type BootAction, startProtocol } from "./start-protocol.ts";
import { Votes } from "./votes.ts";
import { WatermarkKeeper } from "./watermark-keeper.ts";

const SEVERITY = { critical: "C", event: "S", info: "I" } as const;

/**
 * One mirror module on this node. The quorum protocol (model/quorum) makes every decision. This
 * class routes events to the protocol, and its effects to the parts that carry them out.
 */
export class MirrorModule {
  readonly data: DataPlane;
  readonly service: Service;
  readonly control: ModuleControl;
  readonly peerApplication: PeerApplication;
  readonly copy: CopyCheck;
  readonly problems = new ProblemList(() => this.#onStatusChanged());
  readonly replicationProblems: ReplicationProblems;
  readonly post = (event: NodeEvent): void => this.#loop.post(event);
  readonly #options: MirrorModuleOptions;
  /** Shared with the parts, which read its timers at each use. */
  readonly #quorum: Omit<NodeConfig, "timers"> & { timers: QuorumTimers };
  readonly #loop: QuorumLoop;
  readonly #driver: ServiceDriver;
  readonly #timers: ReloadTimers;
  readonly #votes: Votes;
  readonly #ticker: ProtocolTicker;
  readonly #watermarks: WatermarkKeeper;
  readonly #fence: Fence;
  readonly #gate = new MountGate();
  readonly #log: EmitEvent = (kind, severity, text) => this.#options.emit({ kind, severity, text });
  /** The job that sent the last stop, until the module is started again. */
  stoppingJob: JobName | null = null;
  /** The last stop is a step of a job or of a version change, so a start is expected. */
  isStoppedForChange = false;
  #isPeerCopyInDoubt = false;
  #hasDiverged = false;
  #explanation: Explanation = { reason: "begins" };
  #peerStop: QuorumLoop["peerStop"] = null;
  #isClosed = false;
  #notice: MachineNotice | null = null;

  constructor(options: MirrorModuleOptions) {
    this.#options = options;
    const loop = new QuorumLoop({
      config: options.quorum,
      nowBootMs: options.clock.bootMs,
      persist: (durable) => options.store.write(this.control.withDesiredState(durable)),
      onPersistCauseChanged: (cause) =>
        this.#log("decided", "C", `cannot save the quorum state: ${cause}`),
      run: (effect) => this.#run(effect),
      viewChange: () => (this.#loop.hasBegun ? this.#ticker.viewChange() : null),
      onDecided: (reason) => this.#onDecided(reason),
    });
    this.#loop = loop;
    this.#quorum = { ...options.quorum };
    this.#timers = new ReloadTimers(options.quorum.timers);
    const gate = this.#gate;
    const parts = { ...options, quorum: this.#quorum, loop, gate, post: this.post, log: this.#log };
    const { moduleId, self, peers } = options.quorum;
    const names = { moduleId, nodeId: self, peerId: peers[0] };
    this.replicationProblems = new ReplicationProblems(this.problems, names);
    this.#ticker = new ProtocolTicker(parts);
    this.#votes = new Votes({
      ...parts,
      hasStoppedHeartbeats: () => this.#ticker.hasStoppedHeartbeats && !this.#isOnlyCopy,
    });
    this.#watermarks = new WatermarkKeeper({
      ...parts,
      counters: () => (this.data.isServing ? this.data.engine?.metrics() : undefined),
    });
    this.data = options.newDataPlane((event) => this.#onData(event));
    this.service = options.newService({
      onEvent: (event) => {
        this.#onStatusChanged();
        this.#driver.onEvent(event);
      },
      beforeServing: () => gate.passed(),
      afterServing: () => this.data.writeBack().finally(() => void this.#watermarks.poll()),
      isInMaintenance: () => loop.isInMaintenance,
      hasSuccessor: () => loop.roleSummary.successor !== null && loop.transition === null,
      rejoinStep: () => loop.rejoinStep,
      outlook: () => this.#outlook,
      onPortsChanged: () => this.peerApplication.refresh(),
    });
    const { data, service, problems } = this;
    this.control = new ModuleControl({ ...parts, service });
    this.#driver = new ServiceDriver({
      ...parts,
      service,
      control: this.control,
      isKilling: () => this.#fence.isKilling,
    });
    this.peerApplication = new PeerApplication(service, problems, (state) =>
      options.heartbeats.publish(options.moduleId, state),
    );
    this.copy = new CopyCheck({
      ...parts,
      data,
      problems,
      lastPrimary: () => loop.durable.primary,
      isFirstStart: () => loop.durable.epoch === 0,
      isWaiting: () => {
        if (this.control.sourceOnly.isRunning) return !loop.isStopped;
        const { state, target, runsScripts } = service.view;
        return state === "WAIT" && target === "WAIT" && !runsScripts;
      },
    });
    this.#fence = new Fence({
      ...parts,
      data,
      service,
      isServing: () => isServing(this.target.state),
      onKilled: () => this.#driver.onKilled(),
    });
  }

  start(atBoot: BootAction): Promise<SurvivingPlane | null> {
    const { data, service, control, copy } = this;
    const parts = {
      ...this.#options,
      data,
      service,
      control,
      copy,
      loop: this.#loop,
      driver: this.#driver,
      fence: this.#fence,
      gate: this.#gate,
      reloadTimers: this.#timers,
      log: this.#log,
      onStarted: () => {
        this.#ticker.begin();
        this.#watermarks.begin();
      },
    };
    return startProtocol(parts, atBoot);
  }

  /** Kills the application and unmounts its directories. The saved state does not change. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#ticker.close();
    const saved = this.#watermarks.close();
    this.#loop.close();
    this.peerApplication.close();
    this.data.fence();
    this.#gate.shut();
    await Promise.all([this.data.end(), this.service.kill("STOP")]);
    this.#gate.shut();
    this.service.close();
    this.#options.heartbeats.removeModule(this.#options.moduleId);
    await saved;
  }

  get explanation(): Explanation {
    return safeExplanation(this.#explanation, () => this.#options.links?.() ?? []);
  }

  get why(): string {
    return this.explanation.reason;
  }

  get durable(): DurableState {
    return this.#loop.durable;
  }

  get transition(): QuorumLoop["transition"] {
    return this.#loop.transition;
  }

  get stranded(): QuorumLoop["stranded"] {
    return areHeartbeatsBlocked(this.#options.links?.() ?? []) ? null : this.#loop.stranded;
  }

  get divergence(): QuorumLoop["divergence"] {
    return this.#loop.divergence;
  }

  get waitCause(): QuorumLoop["waitCause"] {
    return this.#loop.waitCause;
  }

  get awaitsCopyChoice(): boolean {
    return this.#loop.awaitsCopyChoice;
  }

  get isTooEarlyToForce(): boolean {
    return this.#loop.isTooEarlyToForce;
  }

  get isInMaintenance(): boolean {
    return this.#loop.isInMaintenance;
  }

  get target(): TargetState {
    return this.#driver.target;
  }

  get isFenced(): boolean {
    return this.#fence.isFenced;
  }

  get isPeerStarted(): boolean {
    return this.#loop.isPeerStarted;
  }

  get peerStop(): QuorumLoop["peerStop"] {
    return this.#isClosed ? null : this.#peerStop;
  }

  get hearsPeer(): boolean {
    return this.#ticker.hearsPeer;
  }

  /** This node's role and state, for deciding how to react to announced cloud maintenance. */
  get here(): LocalMirror {
    const { isInMaintenance } = this;
    return {
      ...this.#loop.roleSummary,
      isInMaintenance,
      patienceMs: this.#notice?.patienceMs ?? 0,
    };
  }

  get timers(): QuorumTimers {
    return this.#timers.configured;
  }

  newId(): string {
    return this.#options.newId();
  }

  setTimers(timers: QuorumTimers): void {
    this.#timers.configured = timers;
    this.#applyTimers();
  }

  /** Asks the peer to wait for this node's next agent. */
  announceReload(): void {
    this.#timers.beginReload();
    this.#applyTimers();
    this.notice({ isGoing: false, patienceMs: this.timers.hangAfterMs });
  }

  /** Publishes an upcoming pause or shutdown of this machine to the peer; null withdraws it. */
  notice(notice: MachineNotice | null): void {
    if (areEqual(notice, this.#notice)) return;
    this.#notice = notice;
    this.post({ kind: "noticeChanged", notice });
  }

  setPeerCopyInDoubt(isInDoubt: boolean): void {
    if (isInDoubt === this.#isPeerCopyInDoubt || !this.#loop.hasBegun) return;
    this.#isPeerCopyInDoubt = isInDoubt;
    this.post({ kind: "doubtChanged", isInDoubt });
  }

  onView(view: HeartbeatView): void {
    this.#ticker.onView(view);
    this.#applyTimers();
  }

  onPeerState(state: PeerState): void {
    this.#ticker.onPeerState(state);
    this.#timers.onHeartbeat(state.notice, this.#options.clock.bootMs());
    this.#applyTimers();
    if (!this.peerApplication.receive(state)) return;
    void this.service.connections?.poll();
    this.#options.onChanged();
  }

  #applyTimers(): void {
    const current = this.#timers.current(this.data.isServing, this.#options.clock.bootMs());
    const tieBreakerAfterMs = this.#options.tieBreakerAfterMs?.();
    const timers = tieBreakerAfterMs === undefined ? current : { ...current, tieBreakerAfterMs };
    if (areEqual(timers, this.#quorum.timers)) return;
    // Post first: the loop must take its heartbeat view under the old timers.
    this.post({ kind: "timersChanged", timers });
    this.#quorum.timers = timers;
  }

  /** No other node could take over, so a primary waits for its hung disk as a single VM would. */
  get #isOnlyCopy(): boolean {
    const { inSync, joining } = this.durable;
    return this.data.isServing && joining === null && !inSync.includes(this.#quorum.peers[0]);
  }

  get #outlook(): Outlook {
    const { control, peerApplication, durable, isStoppedForChange } = this;
    const peer = this.hearsPeer ? peerApplication.phaseIn(durable.epoch) : "absent";
    const restartsHere =
      control.isStartWanted || control.isTemporarilyStopped || isStoppedForChange;
    return {
      isReturnExpected: restartsHere || this.transition === "handingOver" || peer !== "absent",
      isStoppedForChange,
      peer,
      peerPorts: peerApplication.ofPrimary(durable.epoch)?.ports ?? null,
    };
  }

  #onStatusChanged(): void {
    this.peerApplication.refresh();
    this.#options.onChanged();
  }

  #onDecided(reason: string): void {
    this.#fence.checkInheritedLease();
    this.#fence.releaseGuardHold(this.#options.clock.bootMs());
    this.data.setLoneCopy(this.#loop.loneCopy);
    this.#admitResync();
    if (this.stoppingJob !== null && this.durable.isStartWanted) this.stoppingJob = null;
    if (this.durable.isStartWanted) this.isStoppedForChange = false;
    this.#reportDivergence();
    const peerStop = this.durable.isStartWanted ? null : this.#loop.peerStop;
    if (reason !== this.#explanation.reason || peerStop !== this.#peerStop) {
      this.#setReason(reason);
      this.#peerStop = peerStop;
      this.#options.onChanged();
    }
    this.control.sourceOnly.poll();
    this.copy.poll();
  }

  #setReason(reason: string): void {
    this.#explanation = { reason, advice: this.#loop.advice };
  }

  #reportDivergence(): void {
    const { divergence, problems, service } = this;
    const isNew = !this.#hasDiverged;
    this.#hasDiverged = divergence !== null;
    if (divergence === null) {
      if (!isNew) problems.clear("diverged");
      return;
    }
    problems.set(divergenceProblem(this.#options.moduleId, divergence));
    // The peer may have answered for the address until it was deposed.
    if (isNew && isServing(this.target.state) && !service.view.runsScripts) void service.announce();
  }

  #run(effect: Exclude<NodeEffect, { kind: "persist" }>): void {
    this.#fence.checkInheritedLease();
    switch (effect.kind) {
      case "fence":
      case "thaw":
      case "killApplication":
        this.#fence.run(effect);
        return;
      case "saveWatermarks":
        this.#watermarks.save(effect.watermarks);
        return;
      case "publishPeerState":
        this.peerApplication.publish(effect.state);
        return;
      case "grantLeases":
      case "requestPeerLease":
      case "setWitnessLease":
      case "setStandingVote":
      case "sendVoteRequest":
      case "sign":
        this.#votes.run(effect, this.durable.epoch);
        return;
      case "resyncPeer":
        this.#log("resyncStarted", "S", "resyncing the secondary");
        // A peer of another history may have answered for the address until it was deposed.
        if (effect.setAside && !this.service.view.runsScripts) void this.service.announce();
        runDataEffect(effect, this.data, this.#gate);
        return;
      case "flushPeer": {
        const cause = this.#loop.mayRefuseFlush ? this.#unreplicatedWrites() : null;
        if (cause !== null) this.post({ kind: "flushFailed", peer: effect.peer, cause });
        else runDataEffect(effect, this.data, this.#gate);
        return;
      }
      case "serve":
      case "follow":
      case "refuseBelow":
      case "drainReceiver":
      case "closeData":
        runDataEffect(effect, this.data, this.#gate);
        return;
      case "setTarget":
        this.#setReason(effect.reason);
        this.#driver.setTarget(effect.state, effect.isReady, effect.reason);
        return;
      case "report":
        this.control.onReport(effect);
        this.#options.emit({
          kind: "decided",
          severity: SEVERITY[effect.severity],
          text: effect.text,
          ...(effect.topic && { data: { topic: effect.topic } }),
        });
        return;
      default:
        assertNever(effect);
    }
  }

  /** The writes that a flush would not bring to the peer, if any. */
  #unreplicatedWrites(): string | null {
    const [file] = this.#options.unreplicatedFiles?.() ?? [];
    if (file !== undefined) return `the last version of ${file} has not been replicated`;
    const bypass = this.problems.all.filter(hasCode("mountBypassed"));
    // An operator may switch over in spite of this problem.
    if (this.durable.isStartWanted) return null;
    return bypass.find(({ impact }) => impact !== "none")?.text ?? null;
  }

  /** A resync may overwrite this copy only after it is durably marked as outdated. */
  #admitResync(): void {
    const { outdated, copyHistoryId, historyId, diverged } = this.durable;
    if (diverged !== undefined) return;
    // The change logs stay valid across a forced promotion. Only setting the files of another
    // history aside needs a full resync, so a restore's secondary follows by a delta.
    const hasDiverged = copyHistoryId !== historyId && this.#options.isDiscarding?.() !== true;
    if (outdated) this.data.admitResync(hasDiverged || this.copy.isForeign);
  }

  #onData(event: DataPlaneEvent): void {
    this.copy.onData(event);
    this.replicationProblems.onEvent(event, this.data.isServing);
    if (event.kind === "serving") this.#gate.open();
    else if (event.kind === "resyncAsked") this.#admitResync();
    else if (event.kind === "paused") this.#ticker.logDataPause(event.lastedMs);
    else if (event.kind === "faulted") this.#log("decided", "C", event.cause);
    const translated = protocolEventOf(event, this.#quorum.peers[0], this.#options.clock.bootMs());
    if (translated !== null) this.post(translated);
    // These events change what the guard would have to fence.
    if (["serving", "servingEnded", "opened", "closed"].includes(event.kind)) {
      this.#options.onChanged();
    }
  }
}
