import { join } from "node:path";
import type { LocalMirror } from "#model/announcements/decide-announced.ts";
import type { NodeCommand } from "#model/contract/agent/commands.ts";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import { flowNetwork } from "#model/module/flow-network.ts";
import type { MachineNotice, PeerState } from "#model/quorum/peer-state.ts";
import type { TimerProfile } from "#model/quorum/timers.ts";
import type { UnixMs } from "#model/shared/ids.ts";
import { ok, type Result } from "#model/shared/result.ts";
import { DOUBT_TEXTS } from "#model/states/copy-doubt.ts";
import { isServing } from "#model/states/lifecycle.ts";
import { retiredCopyRefusal } from "#model/states/retirement.ts";
import type { CloudEventTarget } from "../../cluster/cloud-events/announcement-watch.ts";
import type { InstalledModule } from "../../cluster/configuration/module-store.ts";
import { VersionAgreement } from "../../cluster/configuration/version-agreement.ts";
import { ConditionWaiter } from "../../platform/condition-waiter.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import { type Outcome, refused } from "../../platform/reports/outcome.ts";
import type { AsideStore } from "../../storage/aside/aside-store.ts";
import { layoutHash } from "../../storage/directories/layout-of.ts";
import type { EngineEvent, ReplicatedTree } from "../../storage/engine-port.ts";
import { awaitGracefulStop } from "../lifecycle/await-graceful-stop.ts";
import type { HostedModule, ModuleNeeds, Observed } from "../lifecycle/hosted-module.ts";
import { directoriesOf } from "../lifecycle/module-ports.ts";
import { runVerb } from "../lifecycle/run-verb.ts";
import type { VerbRequest, VerbResult } from "../lifecycle/safekit-verbs.ts";
import type { HostParts } from "../lifecycle/service-parts.ts";
import type { SwitchableMirror } from "../lifecycle/switchable-mirror.ts";
import type { ExitUnit } from "../runtime/runtime.ts";
import { repairFiles } from "./commands/repair-command.ts";
import { hasCurrentCopy, runCommand } from "./commands/run-command.ts";
import { switchable } from "./commands/switchable-mirror.ts";
import { verbTarget } from "./commands/verb-target.ts";
import type { CopyComparisons } from "./data/copy-comparisons.ts";
import type { OwnerCheck } from "./data/owner-check.ts";
import { guardTargets } from "./guard-targets.ts";
import { MirrorReporter } from "./mirror-reporter.ts";
import { networkChecks } from "./network-checks.ts";
import { type HostedOptions, type OpenMirror, openComparisons, openMirror } from "./open-mirror.ts";
import type { MirrorModule } from "./quorum/mirror-module.ts";
import { beginShutdownMaintenance, isShutdownOver } from "./quorum/shutdown-maintenance.ts";
import { reportCopyNotices } from "./status/copy-notices.ts";
import { ReplicationStatus } from "./status/replication-status.ts";
import { TimerWatch } from "./status/timer-watch.ts";
import { watchOwners } from "./watch-owners.ts";

const BOOT = { on: "start", off: "stop", auto: "asBefore", ignore: "asBefore" } as const;

/** Connects a mirror module to the peer, the guard and the agent's requests. */
export class HostedMirror implements HostedModule, CloudEventTarget {
  readonly module: MirrorModule;
  readonly installed: InstalledModule;
  readonly weight = null;
  readonly aside: AsideStore | undefined;
  readonly agreement: VersionAgreement;
  readonly comparisons: CopyComparisons;
  /** A new object for each heartbeat that is received. */
  peerHeartbeat: { readonly state: PeerState } | null = null;
  /** Called at once after each decision, which may have changed the role. */
  onDecided = (): void => undefined;
  readonly #options: HostedOptions;
  readonly #mirror: OpenMirror;
  readonly #conditions: ConditionWaiter;
  readonly #started = Promise.withResolvers<boolean>();
  readonly #timerWatch: TimerWatch;
  readonly #replication: ReplicationStatus;
  readonly #reporter: MirrorReporter;
  #owners: OwnerCheck | null = null;
  #isAgentStopping = false;
  #isReloading = false;
  #isClosed = false;
  #heldUntilMs: UnixMs | null = null;

  private constructor(options: HostedOptions, mirror: OpenMirror) {
    const { ports, config, folder, installed } = options;
    const { module, peer } = mirror;
    this.#options = options;
    this.#mirror = mirror;
    this.module = module;
    this.installed = installed;
    this.aside = ports.machine.openAside?.(folder, options.onChanged);
    this.agreement = new VersionAgreement({
      installed,
      layout: layoutHash(config),
      replaces: options.replaces,
      peerId: peer,
      problems: module.problems,
      data: module.data,
      paths: mirror.paths,
      onMismatch: (text) => {
        options.emit({ kind: "configurationChanged", severity: "S", text });
        options.onVersionMismatch?.();
      },
    });
    this.#timerWatch = new TimerWatch(ports.cluster.timers, config.heart, ports.clock.bootMs());
    this.#conditions = new ConditionWaiter(ports.timers);
    this.comparisons = openComparisons(options, mirror);
    const parts = { ...options, ...mirror, clock: ports.clock, comparisons: this.comparisons };
    this.#replication = new ReplicationStatus({ ...parts, problems: module.replicationProblems });
    this.#reporter = new MirrorReporter({
      ...parts,
      aside: this.aside,
      replication: this.#replication,
      timerWatch: this.#timerWatch,
      heldUntilMs: () => this.heldUntilMs,
    });
  }

  static open(options: HostedOptions): Result<HostedMirror, string> {
    // The module needs these callbacks before its host can be constructed.
    let hosted: HostedMirror | null = null;
    const mirror = openMirror(options, {
      onChanged: () => hosted?.onChanged(),
      onFileFound: () => {
        if (hosted !== null) hosted.#announceVersion();
      },
      onEngineEvent: (event) => hosted?.onEngineEvent(event),
    });
    if (!mirror.ok) return mirror;
    hosted = new HostedMirror(options, mirror.value);
    return ok(hosted);
  }

  get trees(): readonly ReplicatedTree[] {
    return this.#mirror.paths.trees;
  }

  /** Makes these paths single files, if the module is stopped and has only empty directories there. */
  expectFiles(paths: readonly string[]): void {
    const indexes = paths.map((path) => this.#mirror.trees.indexOf(path)).filter((at) => at >= 0);
    if (indexes.length > 0) this.#mirror.files?.onPeerFiles(indexes);
  }

  /** Brings the replicated directories of a primary up to date with what the application wrote. */
  async writeBack(): Promise<void> {
    await this.#mirror.files?.flush();
    await this.module.data.writeBack();
  }

  get hasLease(): boolean {
    return (
      this.module.data.isServing && this.#mirror.cell.isLive(this.#options.ports.clock.bootMs())
    );
  }

  get observed(): Observed {
    const { service, isFenced, target, peerApplication, durable, hearsPeer } = this.module;
    return {
      service,
      isFenced,
      isHandingOver: this.module.transition === "handingOver",
      isResyncing: service.view.state === "SECOND" && !target.isReady,
      isPeerServing: hearsPeer && peerApplication.ofPrimary(durable.epoch)?.isUp === true,
    };
  }

  /** The parts that the path watch needs. */
  get watched(): Pick<HostedOptions, "folder" | "peering"> & Pick<OpenMirror, "containment"> {
    const { folder, peering } = this.#options;
    return { folder, peering, containment: this.#mirror.containment };
  }

  /** What a rehearsal needs to run the module's scripts and checkers. */
  get rehearsed(): Pick<HostParts, "moduleId" | "nodeId" | "directories"> &
    Pick<HostedOptions, "config"> & { readonly isAddressRouted: boolean } {
    const { ports, installed, config, folder } = this.#options;
    return {
      moduleId: installed.moduleId,
      nodeId: ports.nodeId,
      config,
      directories: directoriesOf(ports, installed.folder, join(folder, "log")),
      isAddressRouted: ports.isAddressRouted?.() === true,
    };
  }

  get switchable(): SwitchableMirror {
    return switchable(this.module, this.#options.peering);
  }

  async start(): Promise<void> {
    const { peering, installed } = this.#options;
    for (const text of [...installed.warnings, ...this.module.service.warnings()]) {
      this.#options.emit({ kind: "configurationChanged", severity: "E", text });
    }
    this.#announceVersion();
    try {
      const awaitsOperator = installed.isNew || this.exitUnit?.whyOnlySource() != null;
      const adopted = await this.module.start(
        awaitsOperator ? "asBefore" : BOOT[this.module.service.boot],
      );
      const isAttached =
        adopted?.role === "primary" ? adopted.attached.length > 0 : adopted?.isAttached === true;
      // Only the previous agent knew when the stream really began.
      if (isAttached) this.#replication.attachedSinceMs = this.#options.nowUnixMs();
    } catch (error) {
      this.#started.resolve(false);
      throw error;
    }
    this.#updateDoubt();
    this.#started.resolve(true);
    this.#owners = watchOwners(installed.moduleId, this.#mirror, peering, this.#options.ports);
    const checkNetworks = networkChecks(this.#options, this.module, () => this.#isClosed);
    peering.join(installed.moduleId, {
      flowNetwork: installed.config.mode === "mirror" ? flowNetwork(installed.config) : null,
      onView: (view) => {
        this.module.onView(view);
        this.#timerWatch.onView(view);
        checkNetworks(view);
      },
      onTimers: (profile) => this.#changeTimers(profile),
      onPeerState: ({ state }) => {
        this.peerHeartbeat = { state };
        this.module.onPeerState(state);
      },
      onSession: (keys) => this.agreement.onSession(keys),
      onPeerVersion: (version) => {
        const isSame = version !== "unknown" && this.agreement.accepts(version);
        this.#mirror.files?.onPeerFiles((isSame && version.files) || []);
        this.agreement.onPeerVersion(version);
      },
      onPeerListens: (addresses) => {
        this.module.data.setPeer(addresses);
        this.module.replicationProblems.setPeer(addresses);
      },
    });
  }

  #updateDoubt(): void {
    this.module.setPeerCopyInDoubt(this.comparisons.doubt !== null);
  }

  #announceVersion(): void {
    const { moduleId, version, sha256 } = this.installed;
    const files = this.#mirror.paths.fileIndexes;
    const { peering, config, replaces } = this.#options;
    peering.runs(moduleId, {
      version,
      sha256,
      layout: layoutHash(config),
      ...(files.length > 0 && { files }),
      ...(replaces !== undefined && { replaces }),
    });
    this.agreement.update();
  }

  #changeTimers(profile: TimerProfile): void {
    const timers = this.#timerWatch.change(profile);
    if (timers === null) return;
    this.module.setTimers(timers);
    const text = `using the timer profile ${profile}`;
    this.#options.emit({ kind: "configurationChanged", severity: "S", text });
  }

  /** Resolves with false if `start` has failed. Commands wait for it. */
  get started(): Promise<boolean> {
    return this.#started.promise;
  }

  get here(): LocalMirror {
    return { ...this.module.here, doubt: this.comparisons.doubt };
  }

  notice(notice: MachineNotice | null): void {
    if (!this.#isReloading) this.module.notice(notice);
  }

  /** Resolves once the peer has had time to relax its timers. */
  async announceReload(): Promise<void> {
    const { data, target } = this.module;
    if (!data.isServing && !(target.state === "SECOND" && target.isReady)) return;
    // A secondary must save its longer promise, and would fall out of sync if it could not.
    const isSaved = this.module.durable.longestPromiseMs >= this.module.timers.witnessLeaseMs;
    if (!data.isServing && !isSaved && this.#options.ports.machine.isOutOfDescriptors()) return;
    this.#isReloading = true;
    this.module.announceReload();
    // Three heartbeats carry the notice, as any one may be lost.
    const { heartbeatMs, witnessLeaseMs } = this.module.timers;
    await this.until(() => this.#isClosed, 3 * heartbeatMs);
    // The peer grants the longer lease only once it has saved that promise, which can be slow.
    const neededMs = witnessLeaseMs / 2;
    for (let waitedMs = 0; waitedMs < neededMs; waitedMs += heartbeatMs) {
      if (!this.hasLease || this.#mirror.cell.isLive(this.#options.ports.clock.bootMs() + neededMs))
        return;
      await this.until(() => this.#isClosed, heartbeatMs);
    }
  }

  /** Begins a switchover. Returns the refusal, or null. */
  beginSwitchover(): string | null {
    return this.module.control.command({ kind: "switchover" });
  }

  get needs(): ModuleNeeds {
    const { service } = this.module;
    return {
      isMirror: true,
      hasUnits: service.units.length > 0,
      hasPorts: this.installed.config.service.ports.length > 0,
      hasAddress: service.addresses.all.length > 0,
      sharesAddress: false,
    };
  }

  probe(): "ready" | "notReady" | "fenced" {
    const { state, runsScripts } = this.module.service.view;
    if (!isServing(state) || runsScripts) return "notReady";
    return this.#mirror.cell.isLive(this.#options.ports.clock.bootMs()) ? "ready" : "fenced";
  }

  /** The module is stopped and unmounted, and the protocol has sent its last state to the peer. */
  get isFullyStopped(): boolean {
    return this.module.service.state === "STOP" && this.module.data.isClosed;
  }

  get isEnding(): boolean {
    return this.#isAgentStopping;
  }

  /** Durably marks the next resync into this node's copy as a full one. */
  requireFullResync(): void {
    this.#options.ports.machine.requireFullResync(this.#options.folder);
  }

  /**
   * Freezes this node's copy for `forMs`: the node leaves the in-sync set gracefully, so that its
   * directories are plain files from one point in the stream, and rejoins afterwards. An agent
   * restart ends the hold at once.
   */
  hold(forMs: number): void {
    const untilMs = this.#options.nowUnixMs() + forMs;
    this.#heldUntilMs = untilMs;
    this.module.control.stopTemporarily();
    this.#options.ports.timers.after(forMs, () => {
      if (this.#isAgentStopping || this.#isClosed || this.heldUntilMs !== untilMs) return;
      this.module.control.command({ kind: "start", dataFrom: null });
    });
  }

  /** Null unless the copy is held. */
  get heldUntilMs(): UnixMs | null {
    return this.module.control.isTemporarilyStopped && !this.#isClosed ? this.#heldUntilMs : null;
  }

  repair(command: NodeCommand): Promise<Outcome> {
    const { nodes, folder, ports } = this.#options;
    return repairFiles(command, {
      mirror: this,
      nodes,
      stateDirectory: folder,
      directories: this.#mirror.trees,
      comparisons: this.comparisons,
      run: ports.machine.runRepair,
      isAttached: () =>
        this.#replication.attachedSinceMs !== null && this.module.target.state === "PRIM",
    });
  }

  onStopped(then: () => void): void {
    this.#conditions.once(() => this.isFullyStopped, then);
  }

  /** Checks `isTrue` at every change. Resolves with false if `limitMs` passes first. */
  until(isTrue: () => boolean, limitMs: number): Promise<boolean> {
    return this.#conditions.until(isTrue, limitMs);
  }

  scriptsEnded(limitMs: number): Promise<boolean> {
    return this.until(() => !this.module.service.view.runsScripts, limitMs);
  }

  command(command: NodeCommand): Promise<Outcome> {
    const { machine, nodeId } = this.#options.ports;
    const { moduleId } = this.installed;
    const marker = command.dataFrom === nodeId ? machine.readRetiredMarker?.(moduleId) : undefined;
    const refusal = retiredCopyRefusal(moduleId, marker ?? "");
    return refusal === null ? runCommand(command, this) : Promise.resolve(refused(refusal));
  }

  onChanged(): void {
    // A script may end after `close`, when the guard no longer knows the module.
    if (this.#isClosed) return;
    this.onDecided();
    this.#reporter.onChanged();
    const { peering, ports } = this.#options;
    peering.heartbeats.guard(this.installed.moduleId, guardTargets(this.#mirror, ports.machine));
    if (hasCurrentCopy(this.module)) this.aside?.stopDiscarding();
    // Deferred, because the protocol may be in the middle of a decision.
    if (isShutdownOver(this.module)) ports.timers.after(0, () => this.#endShutdownMaintenance());
    this.#conditions.check();
    this.#options.onChanged();
  }

  #endShutdownMaintenance(): void {
    if (this.#isAgentStopping || this.#isClosed || !isShutdownOver(this.module)) return;
    this.module.control.command({ kind: "maintenanceOff", by: this.#options.ports.nodeId });
  }

  onEngineEvent(event: EngineEvent): void {
    this.comparisons.onEngineEvent(event);
    if (event.kind === "comparisonEnded") this.#updateDoubt();
    if (event.kind === "gapNoticed") this.#timerWatch.onDiskPause(event.gapMs, event.endedAtBootMs);
    const names = { moduleId: this.installed.moduleId, nodeId: this.#options.ports.nodeId };
    reportCopyNotices(event, names, this.module.problems, this.#options.emit);
    // The guard has removed the mounts, because this agent was unresponsive. The processes that
    // used them are dead, and only a new agent starts from a clean state.
    if (event.kind === "localFault" && event.errno === ERRNO.ENODEV) {
      this.#options.ports.restartAgent(`${this.installed.moduleId}: ${event.detail}`);
    }
    this.#replication.onEngineEvent(event);
    this.#options.onChanged();
  }

  report(): Promise<ModuleReport> {
    void this.#owners?.poll(this.#options.ports.clock.bootMs());
    this.#updateDoubt();
    return this.#reporter.report();
  }

  verb(request: VerbRequest): VerbResult {
    return runVerb(verbTarget(this.module, this.#options.emit), request);
  }

  async leave(cause: "agentEnds" | "uninstalled"): Promise<void> {
    this.#isAgentStopping = cause === "agentEnds";
    this.module.control.sourceOnly.close();
    const doubt = this.#isAgentStopping ? this.comparisons.doubt : null;
    const keepsRole = doubt !== null && beginShutdownMaintenance(this.module, DOUBT_TEXTS[doubt]);
    if (cause === "uninstalled") this.module.control.command({ kind: "stop" });
    else if (this.module.control.isStartWanted) this.module.control.stopTemporarily();
    // The peer must learn of the maintenance, even if the stop is quick and a heartbeat is lost.
    if (keepsRole) await this.until(() => this.#isClosed, 3 * this.module.timers.heartbeatMs);
    await awaitGracefulStop(this, this.installed.config);
    await this.#mirror.files?.flush();
    await this.close();
    if (cause !== "uninstalled") return;
    await this.module.service.uninstall();
    this.#options.ports.machine.directories.forget(this.#options.folder);
    await this.#mirror.files?.uninstall();
  }

  get exitUnit(): ExitUnit | undefined {
    return this.module.service.exitUnit;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const filesClosed = this.#mirror.files?.close();
    this.#options.peering.heartbeats.guard(this.installed.moduleId, null);
    this.#options.peering.leave(this.installed.moduleId);
    await this.module.close();
    this.#conditions.check();
    await filesClosed;
  }
}
