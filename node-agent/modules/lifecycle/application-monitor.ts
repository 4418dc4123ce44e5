import {
  type ApplicationStatus,
  applicationEvidence,
  applicationStatus,
  type CheckerEvidence,
  hasUncheckedFailure,
} from "#model/checking/application-status.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { isMachine } from "#model/machine/machine-status.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { type ModuleAndNode, newProblem } from "#model/problems/problem.ts";
import { RETRY_DELAY_MS_MAX } from "#model/states/actions.ts";
import {
  isRunning,
  isServing,
  type ModuleState,
  rolesOf,
  type ScriptCall,
} from "#model/states/lifecycle.ts";
import type { StateStatus } from "#model/states/node-state.ts";
import type { NodeTimers, Timer } from "../../platform/clock.ts";
import type { RunningScript } from "../scripts/script-runner.ts";
import type { ApplicationStore } from "./application-store.ts";
import type { LifeCycleView } from "./life-cycle.ts";

const SLOW_START_SECONDS = 300;
/** After its boot, until a machine with a closed port counts as down instead of starting. */
const MACHINE_PORTS_SECONDS = 300;
/** After a switchover the old primary needs a moment to rejoin before it can take the role back. */
const REJOIN_SECONDS_MAX = 15;

type MonitorOptions = {
  readonly config: ModuleConfig;
  readonly timers: NodeTimers;
  readonly store: ApplicationStore;
  view(): LifeCycleView;
  evidence(resource: string): CheckerEvidence;
  /** The checker is down because of a package upgrade or a deliberate restart, or may be. */
  isOutagePlanned(resource: string): boolean;
  alarm(text: string): void;
  isInMaintenance(): boolean;
  /** A mirror's secondary could take over now. */
  hasSuccessor(): boolean;
  retries(): { readonly isBackingOff: boolean; readonly retryDelayMs: number };
  giveUp(action: "stop" | "stopstart", reason: string): void;
};

/** A start, from its first script until the application is up or its role ends. */
type Start = {
  timer: Timer;
  seconds: number;
  script: string;
  secondsAfterScripts?: number;
  /** The action for its failure has had to wait. */
  isActionDelayed?: boolean;
};

/** Follows each start of a module's application, and explains why the application is not up. */
export class ApplicationMonitor {
  readonly #options: MonitorOptions;
  #start: Start | null = null;
  #lastScript: RunningScript | null = null;
  #isStartTransition = false;
  /** The current transition leaves the application running, as from PRIM to ALONE. */
  #keepsRunning = false;
  #isClosed = false;
  #unkillable: string | null = null;

  constructor(options: MonitorOptions) {
    this.#options = options;
  }

  get status(): ApplicationStatus {
    const { state, runsScripts } = this.#options.view();
    const { startError } = this;
    const { config, store } = this.#options;
    const checkers = this.#checkers();
    const failedScripts = store.record.failure?.failedScripts ?? [];
    const isFailureUnchecked = hasUncheckedFailure(config, state, failedScripts, checkers);
    return applicationStatus({ state, runsScripts, startError, checkers, isFailureUnchecked });
  }

  /** The application has not been up since its start, and `starttimeout` allows it more time. */
  get isStarting(): boolean {
    const { config, view } = this.#options;
    if (this.#start === null || !isServing(view().state)) return false;
    const hasTime = this.#start.seconds * 1_000 < (config.user?.startTimeoutMs ?? 0);
    return hasTime && this.status.kind === "starting";
  }

  /** The application is up in a serving state, even if scripts run for a change of secondary. */
  get isServing(): boolean {
    const { kind } = this.status;
    if (!isServing(this.#options.view().state)) return false;
    if (kind !== "starting" || !this.#keepsRunning) return kind === "up";
    return this.#checkers().every(({ status }) => status === "up");
  }

  /** How long the application's checks had been failing at their last result. */
  get failingForMs(): number {
    return Math.max(0, ...this.#checkers().map(({ failingForMs = 0 }) => failingForMs));
  }

  /** The error of the current start, even if the checkers have since shown the application up. */
  get startError(): string | null {
    const { failure } = this.#options.store.record;
    return failure?.isCurrent === true ? failure.text : null;
  }

  /** The start has failed, and the action of `startfailure` is pending. */
  get isGivingUp(): boolean {
    const { startFailure = "noaction" } = this.#options.config.user ?? {};
    return this.#start !== null && startFailure !== "noaction" && this.startError !== null;
  }

  /** The reason for a start, restart or switchover to fail. */
  get error(): string | null {
    const { status } = this;
    return status.kind === "failed" ? status.problem.text : this.startError;
  }

  get stopCause(): string | null {
    const { stopCause, failure } = this.#options.store.record;
    if (stopCause === null || failure === null || stopCause.includes(failure.text))
      return stopCause;
    return `${stopCause}. Last error: ${failure.text}`;
  }

  /** Describes the script or the checkers that a start is waiting for. */
  get progress(): string {
    const { script } = this.#options.view();
    if (script !== null) return `${script} is still running`;
    const pending = this.#checkers().filter(({ status }) => status !== "up");
    if (pending.length === 0) return "the application is starting";
    const names = pending.map(({ name, detail }) => (detail === "" ? name : `${name} (${detail})`));
    return `waiting for checker ${names.join(", ")}`;
  }

  /** A primary is Ready only while its application is up. */
  readiness(scriptStatus: StateStatus): StateStatus {
    if (scriptStatus !== "Ready" || !isServing(this.#options.view().state)) return scriptStatus;
    const { kind } = this.status;
    if (kind === "failed") return "NotReady";
    return kind === "up" ? "Ready" : "Transient";
  }

  problems(names: ModuleAndNode): readonly NodeProblem[] {
    const { status, stopCause } = this;
    const { runsScripts, state } = this.#options.view();
    if (this.#unkillable !== null) {
      const text = `the role is not released: cannot kill ${this.#unkillable}`;
      return [newProblem("stopFailed", text)];
    }
    if (stopCause !== null) return [newProblem("stoppedByFailure", stopCause, names)];
    if (status.kind === "failed") {
      const { code, text } = status.problem;
      const retry = `; retrying within ${RETRY_DELAY_MS_MAX / 1_000} s`;
      return [newProblem(code, this.#options.retries().isBackingOff ? text + retry : text, names)];
    }
    if ((this.#start?.seconds ?? 0) >= SLOW_START_SECONDS) {
      return [newProblem("startSlow", this.#slowText(), names)];
    }
    if (status.kind === "starting" && !runsScripts) {
      return [newProblem("checkerPending", this.progress)];
    }
    const { failure } = this.#options.store.record;
    if (failure === null) return [];
    if (failure.isUnresolved === true && !failure.isCurrent && state === "SECOND") {
      const text = `the application did not start on ${names.nodeId}, so a failover may fail: ${failure.text}`;
      return [newProblem("standbyStartFailed", text, names)];
    }
    return [newProblem("lastStartFailed", `last start: ${failure.text}`)];
  }

  /** An operator's start or stop dismisses the errors of earlier starts. */
  acknowledge(): void {
    const { store } = this.#options;
    const isFailureObsolete = this.startError === null || this.status.kind === "up";
    store.update({ stopCause: null, failure: isFailureObsolete ? null : store.record.failure });
  }

  /** The application has been up on this node, as the primary or in a rehearsal. */
  onStartProved(): void {
    const { store } = this.#options;
    const { failure } = store.record;
    if (failure?.isUnresolved === true)
      store.update({ failure: failure.isCurrent ? { ...failure, isUnresolved: false } : null });
  }

  /** Continues a start that an earlier agent began. Its timeout begins again. */
  adopt(): void {
    if (this.#options.store.record.isStarting !== true) return;
    this.#start ??= { timer: this.#nextTick(), seconds: 0, script: "start_prim" };
  }

  /** A restart is requested, or the application of an earlier agent was not adopted. */
  reset(): void {
    this.#endStart();
    this.#markFailurePast();
  }

  /** A checker, a script or the restart limit stops the module. */
  onAutomaticStop(reason: string): void {
    this.#options.store.update({ stopCause: reason });
  }

  /** Keeps `defaultprim` from returning the role to this node at once. */
  onRepeatedFailure(text: string): void {
    if (this.startError !== null) return;
    this.#options.store.update({ failure: { script: "start_prim", text, isCurrent: false } });
  }

  onUnkillable(names: string | null): void {
    const isNew = names !== null && this.#unkillable === null;
    this.#unkillable = names;
    if (isNew) this.#options.alarm(`The role is not released: cannot kill ${names}`);
  }

  /** Called before the scripts of a transition; `from` equals `to` for a restart in place. */
  onTransition(from: ModuleState, to: ModuleState): void {
    const { store } = this.#options;
    const { script, failedScripts = [] } = store.record.failure ?? {};
    this.#isStartTransition = from === "STOP" || isRunning(to);
    this.#keepsRunning = from !== to && isServing(from) && isServing(to);
    if (from === "STOP") store.update({ stopCause: null });
    if (from === to || !this.#isStartTransition || (isServing(from) && !isServing(to)))
      this.reset();
    // A prestart failure stays current only on a primary, whose checkers can override it.
    const isFailureStillCurrent =
      script === "prestart"
        ? isServing(to)
        : rolesOf(to).some((role) => [script, ...failedScripts].includes(`start_${role}`));
    if (!isFailureStillCurrent) this.#markFailurePast();
  }

  onScriptStarted({ script, kind }: ScriptCall, running: RunningScript): void {
    if (!this.#isStartTransition || this.#isClosed || kind === "stop" || kind === "forceStop")
      return;
    // A script that does not exist must not be blamed for a later failure.
    const exists = running.output !== undefined;
    if (!exists && script !== "start_prim") return;
    this.#start ??= { timer: this.#nextTick(), seconds: 0, script };
    if (!exists || script === "transition") return;
    this.#start.script = script;
    this.#lastScript = running;
  }

  /** `error` is null if the script succeeded. */
  onScriptEnded({ script, kind }: ScriptCall, error: string | null): void {
    if (this.#isClosed || (kind !== "start" && script !== "prestart")) return;
    const { store } = this.#options;
    const { failure } = store.record;
    if (error === null) {
      if (failure?.script === script && !failure.isCurrent) store.update({ failure: null });
    } else if (failure?.isCurrent !== true || failure.script === "prestart") {
      this.#fail(script, error, [script]);
    } else if (!failure.failedScripts?.includes(script)) {
      const failedScripts = [...(failure.failedScripts ?? []), script];
      this.#fail(failure.script, `${failure.text}; ${error}`, failedScripts);
    }
    // Time spent waiting for a role or for the mount does not count towards the start timeout.
    if (script === "prestart" && error === null) this.#endStart();
  }

  /** Called when a checker's result changes, before any rule acts on it. */
  onCheckerResult(): void {
    const { status } = this;
    if (this.isServing) this.onStartProved();
    if (this.#start === null || this.startError !== null) return;
    if (status.kind === "up") this.#endStart();
    if (status.kind === "failed") {
      this.#fail(this.#start?.script ?? "", this.#withOutput(status.problem.text));
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#endStart();
  }

  /** Counts seconds instead of reading a clock, so that a paused VM does not time out. */
  #nextTick(): Timer {
    return this.#options.timers.after(1_000, () => {
      const start = this.#start;
      if (start === null) return;
      start.timer = this.#nextTick();
      start.seconds += 1;
      const { runsScripts } = this.#options.view();
      start.secondsAfterScripts = runsScripts ? 0 : (start.secondsAfterScripts ?? 0) + 1;
      this.#checkStart(start);
    });
  }

  #checkStart(start: Start): void {
    const { config, view, alarm, giveUp, isInMaintenance, hasSuccessor, retries } = this.#options;
    const { startFailure = "noaction", startTimeoutMs = 0 } = config.user ?? {};
    const { kind } = this.status;
    const hasFailed = this.isGivingUp;
    const isWaiting = view().state === "WAIT" && !view().runsScripts;
    const hasTimedOut = startTimeoutMs > 0 && start.seconds * 1_000 >= startTimeoutMs;
    const { secondsAfterScripts = 0 } = start;
    // A machine boots the same disk on either node, so a failover would only stop its other services.
    const isBooted =
      isMachine(config) && secondsAfterScripts >= (hasTimedOut ? 1 : MACHINE_PORTS_SECONDS);
    // A start that is already being stopped must not be restarted by `stopstart`.
    if (view().target === "STOP" || (!hasFailed && (kind === "up" || isWaiting || isBooted))) {
      this.#endStart();
      return;
    }
    if (this.isStarting) this.#options.store.update({ isStarting: true });
    if (start.seconds === SLOW_START_SECONDS && kind !== "failed") alarm(this.#slowText());
    if ((!hasFailed && !hasTimedOut) || isInMaintenance()) return;
    const awaitsPeer =
      isServing(view().target) && !hasSuccessor() && start.seconds < REJOIN_SECONDS_MAX;
    if (awaitsPeer || (startFailure !== "stop" && retries().retryDelayMs > 0)) {
      start.isActionDelayed = true;
      return;
    }
    if (start.isActionDelayed && kind === "up") {
      this.#endStart();
      return;
    }
    const timeout = `start timed out after ${startTimeoutMs / 1_000} s: ${this.progress}`;
    const reason = this.startError ?? this.#withOutput(timeout);
    if (this.startError === null) this.#fail(start.script, reason);
    this.#endStart();
    giveUp(startFailure === "stop" ? "stop" : "stopstart", reason);
  }

  #checkers(): readonly CheckerEvidence[] {
    const { config, view, evidence, isOutagePlanned } = this.#options;
    const checkers = applicationEvidence(config, view().state, evidence);
    if (this.#start === null) return checkers;
    // A planned outage prolongs a start instead of failing it.
    return checkers.map((one) => (isOutagePlanned(one.name) ? { ...one, status: "init" } : one));
  }

  #slowText(): string {
    return this.#withOutput(`start has taken over ${SLOW_START_SECONDS} s: ${this.progress}`);
  }

  #withOutput(text: string): string {
    const output = this.#lastScript?.output?.() ?? "";
    return output === "" ? text : `${text}; last output: ${output}`;
  }

  #fail(script: string, text: string, failedScripts: string[] = []): void {
    this.#options.store.update({
      failure: { script, text, isCurrent: true, failedScripts, isUnresolved: true },
    });
  }

  #markFailurePast(): void {
    const { store } = this.#options;
    const { failure } = store.record;
    if (failure !== null) store.update({ failure: { ...failure, isCurrent: false } });
  }

  #endStart(): void {
    this.#start?.timer.cancel();
    this.#start = null;
    const { store } = this.#options;
    if (store.record.isStarting === true && !this.#isClosed) store.update({ isStarting: false });
  }
}
