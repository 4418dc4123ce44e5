import type { KernelLease } from "#model/machine/network/kernel-lease.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import {
  isServing,
  type ModuleState,
  rolesOf,
  type ScriptAction,
} from "#model/states/lifecycle.ts";
import { up } from "../checkers/checker.ts";
import type { FenceReport } from "../processes/fence.ts";
import type { ExitUnit } from "../runtime/runtime.ts";
import { ApplicationMonitor } from "./application-monitor.ts";
import type { ApplicationStore } from "./application-store.ts";
import { AutomaticActions } from "./automatic-actions.ts";
import type { Checks } from "./checks.ts";
import { ConnectionWait } from "./connection-wait.ts";
import { ensureStopped } from "./ensure-stopped.ts";
import { type LifeCycleView, ModuleLifeCycle, type StopAttempt } from "./life-cycle.ts";
import { ServiceAddresses } from "./service-addresses.ts";
import type { ServiceOptions, ServiceParts } from "./service-ports.ts";

/** A slower freeze is reported as incomplete. No file operation is answered in the meantime. */
const FREEZE_MS_MAX = 500;
const KILL_MS_MAX = 3_000;

/**
 * Starts, stops, freezes and kills a module's application on this node, and keeps its virtual IPs
 * and checkers in step. The mirror or farm that owns the service decides when.
 *
 * The virtual IPs are added before the first start script and removed after the last stop script,
 * so that clients are admitted as early as possible and cut off as late as possible.
 */
export class Service {
  readonly addresses: ServiceAddresses;
  readonly application: ApplicationMonitor;
  readonly checks: Checks;
  readonly actions: AutomaticActions;
  readonly connections: ConnectionWait | undefined;
  readonly #options: ServiceOptions;
  readonly #parts: ServiceParts;
  readonly #lifeCycle: ModuleLifeCycle;
  readonly #identity: ReturnType<NonNullable<ServiceParts["newUnitIdentity"]>> | undefined;
  #isClosed = false;
  /** Until its first start a module leaves the application's units, ports and addresses alone. */
  #managesApplication: boolean;
  #isFrozen = false;
  /** From a freeze until the thaw has restored the addresses. */
  #areChecksPaused = false;
  #fenceQueue: Promise<void> = Promise.resolve();

  constructor(options: ServiceOptions) {
    const { parts, onEvent } = options;
    const { config, timers, store } = parts;
    const isInMaintenance = (): boolean => options.isInMaintenance();
    const hasSuccessor = (): boolean => options.hasSuccessor?.() ?? true;
    this.#options = options;
    this.#parts = parts;
    this.#managesApplication = parts.recordFirstStart === undefined;
    this.addresses = new ServiceAddresses(parts, onEvent);
    this.#identity = parts.newUnitIdentity?.((text) => onEvent({ kind: "problem", text }));
    this.application = new ApplicationMonitor({
      config,
      timers,
      store,
      view: () => this.view,
      evidence: (resource) => this.checks.evidence(resource),
      isOutagePlanned: (resource) => this.checks.plannedOutages?.covers(resource) ?? false,
      isInMaintenance,
      hasSuccessor,
      retries: () => this.checks,
      alarm: (text) => onEvent({ kind: "problem", text, isAlarm: true }),
      giveUp: (action, reason) => this.actions.giveUpStart(action, reason),
    });
    this.#lifeCycle = new ModuleLifeCycle({
      observer: this.application,
      scripts: parts.scripts,
      stopTimeoutMs: this.#stopTimeoutMs,
      initial: { state: "STOP", to: null },
      hooks: {
        before: (from, to, isPartial = false) => this.#beforeTransition(from, to, isPartial),
        stopped: (from, to, attempt) => this.#ensureStopped(from, to, attempt),
        after: (from, to) => this.#afterTransition(from, to),
      },
      save: (record) => options.save(record),
      onChange: (view) => this.#onChange(view),
      onScript: (event) => onEvent({ kind: "script", event }),
    });
    this.checks = parts.newChecks({
      store,
      isInMaintenance,
      isGivingUp: () => this.application.isGivingUp,
      isStarting: () => this.application.isStarting,
      isStopPending: () => this.actions.isStopPending,
      canSwap: hasSuccessor,
      onRepeatedFailure: (reason) => this.application.onRepeatedFailure(reason),
      onUnitCrashed: (unit) =>
        onEvent({
          kind: "acted",
          action: "restart",
          reason: `systemd restarts ${unit} after a crash`,
        }),
      onActionSkipped: (action, reason) => onEvent({ kind: "heldBack", action, reason }),
      onAction: (action, reason) => this.actions.run(action, reason),
      onBlocked: (blocker) => onEvent({ kind: "blocked", blocker }),
      onResource: (name, from, to, detail) => {
        this.application.onCheckerResult();
        onEvent({ kind: "resource", name, from, to, detail });
      },
      onUnplannedOutage: () => {
        this.application.onCheckerResult();
        onEvent({ kind: "changed", view: this.view });
      },
    });
    this.actions = new AutomaticActions(options, {
      lifeCycle: this.#lifeCycle,
      application: this.application,
      checks: this.checks,
      areChecksPaused: () => this.#areChecksPaused,
    });
    const waitParts = parts.newWaitParts?.((text) => onEvent({ kind: "problem", text }));
    this.connections =
      waitParts &&
      new ConnectionWait(waitParts, {
        timers,
        state: () => this.state,
        view: () => this.view,
        status: () => this.application.status.kind,
        isOutagePlanned: () => this.isOutagePlanned,
        outlook: () => options.outlook?.(),
        onPortsChanged: () => options.onPortsChanged?.(),
      });
  }

  get view(): LifeCycleView {
    return this.#lifeCycle.view;
  }

  /** The last state that was reached. */
  get state(): ModuleState {
    return this.#lifeCycle.state;
  }

  /** A checker is down because of a package upgrade or a deliberate restart. */
  get isOutagePlanned(): boolean {
    return this.checks.plannedOutages?.cause != null;
  }

  get config(): ModuleConfig {
    return this.#parts.config;
  }

  get store(): ApplicationStore {
    return this.#parts.store;
  }

  get units(): string[] {
    return this.#parts.units?.() ?? [];
  }

  get kernelLease(): KernelLease | undefined {
    return this.#parts.runtime?.kernelLease;
  }

  /** `<service boot>`, or the operator's setting if that is `ignore`. */
  get boot(): ModuleConfig["service"]["boot"] {
    const { boot } = this.config.service;
    return boot === "ignore" ? (this.store.record.boot ?? boot) : boot;
  }

  get #stopTimeoutMs(): number {
    return this.config.user?.niceStopTimeoutMs ?? 0;
  }

  warnings(): readonly string[] {
    return this.#parts.fence.warnings();
  }

  /** An operator's command cancels pending automatic actions and resets their count. */
  acceptCommand(): void {
    this.actions.cancelPendingStop();
    this.checks.resetLoop();
  }

  /**
   * Takes over the running application of an earlier agent. The caller then calls `freeze` or
   * `thaw`, because it is unknown whether the processes are frozen and the addresses assigned.
   * No checker acts before the thaw.
   */
  adopt(state: ModuleState): void {
    this.#beginManaging();
    this.#areChecksPaused = true;
    this.#parts.processes.adopt?.();
    void this.#identity?.enter(state);
    this.application.adopt();
    this.#lifeCycle.adopt(state);
  }

  /** Removes the processes and addresses that an earlier agent may have left. */
  async cleanUp(): Promise<void> {
    this.#options.save({ state: "STOP", to: null });
    this.application.reset();
    if (!this.#managesApplication) return;
    await this.addresses.release(true);
    const { isComplete } = await this.#parts.fence.kill(KILL_MS_MAX);
    await this.#parts.fence.thaw();
    void this.#identity?.enter("STOP");
    if (isComplete) this.store.update({ units: [] });
  }

  setTarget(target: ModuleState, action: ScriptAction): void {
    if (target !== "STOP" && this.#beginManaging()) void this.addresses.release(true);
    this.#lifeCycle.setTarget(target, action);
  }

  restart(services: string | null): void {
    this.application.reset();
    this.#lifeCycle.restart(services);
  }

  /** Removes the addresses at once, and then freezes the processes within a bounded time. */
  async freeze(): Promise<void> {
    if (!this.#managesApplication) return;
    this.checks.pause();
    this.#isFrozen = true;
    this.#areChecksPaused = true;
    await this.addresses.release(true);
    await this.#enqueue(async () => {
      if (this.#isFrozen) this.#reportProblems(await this.#parts.fence.freeze(FREEZE_MS_MAX));
    });
  }

  async thaw(): Promise<void> {
    this.#isFrozen = false;
    await this.#enqueue(async () => {
      await this.#parts.fence.thaw();
      await this.addresses.pendingReleases;
      if (this.#isFrozen) return;
      this.#areChecksPaused = false;
      const { state, runsScripts } = this.view;
      if (isServing(state)) this.addresses.hold();
      // A check during the fence found the address missing because the fence had removed it.
      for (const name of this.addresses.held.map(({ address }) => `ip.${address}`)) {
        if (this.checks.value(name) === "down") this.checks.set(name, up("present"));
      }
      if (!runsScripts) this.checks.settledIn(state);
    });
  }

  /** Kills all of the module's processes. The stop scripts then run, on the way to `target`. */
  async kill(target: "STOP" | "WAIT" | "SECOND"): Promise<void> {
    if (!this.#managesApplication) return;
    const { fence } = this.#parts;
    this.#isFrozen = false;
    this.#areChecksPaused = false;
    await this.addresses.release(true);
    await this.#enqueue(async () => {
      const report = await this.#lifeCycle.killedBy(target, () => fence.kill(KILL_MS_MAX));
      await fence.thaw();
      this.#reportProblems(report);
    });
  }

  /** Assigns and announces the addresses again, as when the control plane finds them missing. */
  async announce(): Promise<{ outcome: "done" | "refused"; text: string }> {
    if (!isServing(this.view.state))
      return { outcome: "refused", text: "this node is not serving" };
    // Without a lease, another node may be primary and hold the addresses.
    if (this.#isFrozen) return { outcome: "refused", text: "this node is fenced" };
    this.addresses.hold();
    return { outcome: "done", text: "virtual IP announced" };
  }

  /** Removes addresses that the control plane has found here although another node is primary. */
  async withdraw(): Promise<{ outcome: "done" | "refused"; text: string }> {
    if (isServing(this.view.state)) return { outcome: "refused", text: "this node is serving" };
    await this.addresses.release(true);
    return { outcome: "done", text: "virtual IP removed" };
  }

  close(): void {
    this.#isClosed = true;
    this.actions.cancelPendingStop();
    this.application.close();
    this.checks.close();
    this.addresses.close();
    this.connections?.close();
    this.#identity?.close();
    this.#parts.runtime?.close?.();
    this.#parts.scripts.close();
  }

  /** Removes the kernel state and the operator settings that a closed module keeps. */
  async uninstall(): Promise<void> {
    this.store.update({ suspensions: undefined, boot: undefined });
    await this.addresses.removePortRules();
    await this.connections?.remove();
    await this.#parts.runtime?.remove?.();
    await this.#identity?.enter("STOP");
  }

  get exitUnit(): ExitUnit | undefined {
    return this.#parts.runtime?.exit;
  }

  /** Serialises fence steps: a thaw that overtook a freeze would leave processes frozen forever. */
  #enqueue(step: () => Promise<void>): Promise<void> {
    this.#fenceQueue = this.#fenceQueue.then(step, step);
    return this.#fenceQueue;
  }

  /** Returns true on the first call. */
  #beginManaging(): boolean {
    if (this.#managesApplication) return false;
    this.#managesApplication = true;
    try {
      this.#parts.recordFirstStart?.();
    } catch (error) {
      this.#options.onEvent({ kind: "problem", text: `cannot record the first start: ${error}` });
    }
    return true;
  }

  async #beforeTransition(from: ModuleState, to: ModuleState, isPartial: boolean): Promise<void> {
    this.checks.moving(from, to);
    this.application.onTransition(from, to);
    const connectionsWait = this.connections?.beforeTransition(from, to, isPartial);
    await this.#parts.processes.prepare(from, to);
    const prepared = this.#parts.runtime?.prepare?.(from, to);
    if (prepared !== undefined) await prepared;
    if (connectionsWait !== undefined) await connectionsWait;
    // The stop scripts of a primary still need its identity.
    const identity = isServing(from) && !isServing(to) ? undefined : this.#identity?.enter(to);
    if (isServing(to) && !isServing(from)) await this.#beginServing();
    if (identity !== undefined && rolesOf(to).length > 0) await identity;
  }

  async #beginServing(): Promise<void> {
    // A wait is abandoned when the target changes, but the target may have changed back since.
    while (isServing(this.view.target)) {
      if (!(await this.#options.beforeServing())) continue;
      await this.addresses.pendingReleases;
      // A frozen service gets its addresses from the thaw.
      if (isServing(this.view.target) && !this.#isFrozen) this.addresses.hold();
      return this.addresses.sourceRulesLoaded;
    }
  }

  #ensureStopped(from: ModuleState, to: ModuleState, attempt: StopAttempt): Promise<void> {
    const { timers, processes } = this.#parts;
    return ensureStopped(attempt, {
      timers,
      stopTimeoutMs: this.#stopTimeoutMs,
      leftovers: () => processes.leftovers(from, to),
      isClosed: () => this.#isClosed,
      log: (text) => this.#options.onEvent({ kind: "problem", text }),
      onBlocked: (names) => this.application.onUnkillable(names),
    });
  }

  async #afterTransition(from: ModuleState, to: ModuleState): Promise<void> {
    if (!isServing(from) || isServing(to)) return;
    const { held } = this.addresses;
    await this.addresses.release(false);
    this.connections?.onReleased(held);
    await this.#options.afterServing?.();
    void this.#identity?.enter(to);
  }

  #onChange(view: LifeCycleView): void {
    void this.connections?.poll();
    void this.#parts.runtime?.follow?.(view.state, (text) =>
      this.#options.onEvent({ kind: "problem", text }),
    );
    this.#options.onEvent({ kind: "changed", view });
    if (!view.runsScripts && view.state === view.target) {
      this.checks.settledIn(view.state, this.#areChecksPaused && isServing(view.state));
      this.#options.onEvent({ kind: "arrived", state: view.state });
    }
  }

  #reportProblems({ problems }: FenceReport): void {
    for (const text of problems) this.#options.onEvent({ kind: "problem", text });
  }
}
