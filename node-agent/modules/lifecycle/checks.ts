import { applicationCheckers, type CheckerEvidence } from "#model/checking/application-status.ts";
import {
  type CheckingAction,
  type CheckingDecision,
  decideChecks,
  NEW_CHECKING_RECORD,
} from "#model/checking/decide-checks.ts";
import { evaluate, namesIn } from "#model/checking/evaluate.ts";
import { mayHandOverHelp } from "#model/checking/hand-over.ts";
import type { Resources } from "#model/checking/resources.ts";
import { type CheckRule, handleTimeMsOf, rulesOf } from "#model/checking/rules.ts";
import { isActive } from "#model/checking/watches.ts";
import type { ResourceFacts } from "#model/contract/agent/report.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import type { ResourceState } from "#model/module/failover/rule.ts";
import { newProblem } from "#model/problems/problem.ts";
import type { UnixMs } from "#model/shared/ids.ts";
import {
  type CountedAction,
  countAction,
  isBackingOff,
  type LoopLimits,
  retryDelayMs,
  uncountAction,
} from "#model/states/actions.ts";
import { isRunning, isServing, type ModuleState } from "#model/states/lifecycle.ts";
import type { NodeTimers, Timer } from "../../platform/clock.ts";
import type { CheckResult } from "../checkers/checker.ts";
import type { CheckerSet, CheckerSetOptions } from "../checkers/checker-set.ts";
import type { ApplicationStore } from "./application-store.ts";
import { CheckerSuspensions } from "./checker-suspensions.ts";
import { type OutageProbe, PlannedOutages } from "./planned-outages.ts";

export type ChecksOptions = {
  readonly config: ModuleConfig;
  readonly timers: NodeTimers;
  readonly store: ApplicationStore;
  /** Resources that cannot be checked on this machine. */
  readonly uncheckable?: readonly string[];
  /** Absent on a machine without systemd. */
  readonly outageProbe?: OutageProbe | undefined;
  newSet(onResult: CheckerSetOptions["onResult"]): Checkers;
  nowUnixMs(): UnixMs;
  /** A rule requests an action. */
  onAction(action: CheckingAction, reason: string): void;
  isInMaintenance(): boolean;
  /** `<user startfailure>` is about to act: a restart would delay it and use up `maxloop`. */
  isGivingUp(): boolean;
  /** See `ApplicationMonitor.isStarting`. */
  readonly isStarting?: () => boolean;
  /** A counted action is waiting for the secondary: the same failure must not count again. */
  isStopPending?(): boolean;
  canSwap?(): boolean;
  /** The node is about to give up its role, because its application keeps failing. */
  onRepeatedFailure?(reason: string): void;
  /** A rule requests an action in maintenance. It is reported once, and neither run nor counted. */
  onActionSkipped(action: string, reason: string): void;
  /** The reason that keeps the module in WAIT has changed; null if there is none. */
  onBlocked(blocker: string | null): void;
  onResource(name: string, from: string, to: string, detail: string): void;
  /** A checker that was already down has turned out to have no planned cause. */
  onUnplannedOutage?(): void;
};

/** The public interface of `CheckerSet`, which the simulator replaces. */
export type Checkers = Pick<CheckerSet, keyof CheckerSet>;

type LatestResult = { readonly result: CheckResult; readonly sinceMs: UnixMs };

/** The default of `<failover period>`. It is short, so that a checker's own interval dominates. */
const PERIOD_MS = 1_000;
/** Some custom checkers only ever set `down`: a start waits this long for their first result. */
const FIRST_RESULT_MS_MAX = 15_000;

/**
 * Runs the checkers of a module's current state, keeps their latest results, and evaluates the
 * failover rules (model/checking) on them. Actions are left to the caller.
 */
export class Checks {
  readonly suspensions: CheckerSuspensions;
  readonly plannedOutages: PlannedOutages | undefined;
  readonly #options: ChecksOptions;
  readonly #checkers: Checkers;
  readonly #rules: readonly CheckRule[];
  readonly #results = new Map<string, LatestResult>();
  /** By custom checker; null once the wait for its first result has ended. */
  readonly #firstResultTimers = new Map<string, Timer | null>();
  #timer: Timer | null = null;
  #record = NEW_CHECKING_RECORD;
  #state: ModuleState = "STOP";
  #isPaused = true;
  #blocker: string | null = null;
  #awaitsFirstResults = false;
  #lastSkippedReason: string | null = null;
  #isClosed = false;
  /** Polled checkers whose latest result dates from a suspension. */
  readonly #staleCheckers = new Set<string>();
  /** Checkers that have passed since the application was last started. */
  readonly #passedCheckers = new Set<string>();
  /** The latest failure of each checker that a start is waiting for. */
  readonly #pendingDetails = new Map<string, string>();
  #bootDelay: Timer | null = null;
  #delayedRequest: Timer | null = null;

  constructor(options: ChecksOptions) {
    this.#options = options;
    this.suspensions = new CheckerSuspensions(options.config, options.store, options.nowUnixMs);
    this.#rules = rulesOf(options.config);
    this.plannedOutages =
      options.outageProbe &&
      new PlannedOutages(options.config, options.outageProbe, () => {
        options.onUnplannedOutage?.();
        this.#evaluateRules();
      });
    this.#checkers = options.newSet((resource, result) => this.#onResult(resource, result));
    this.#scheduleEvaluation();
  }

  #scheduleEvaluation(): void {
    if (this.#isClosed) return;
    const periodMs = this.#options.config.failover?.periodMs ?? PERIOD_MS;
    this.#timer = this.#options.timers.after(
      periodMs,
      () => {
        this.plannedOutages?.poll();
        this.#evaluateRules();
        this.#scheduleEvaluation();
      },
      "periodic",
    );
  }

  /** A transition begins. The rules are paused until `settledIn`. */
  moving(from: ModuleState, to: ModuleState): void {
    this.#isPaused = true;
    this.#checkers.moving(from, to);
    if (from === to || !isServing(from) || !isServing(to)) this.#cancelDelayedRequest();
    for (const name of this.#passedCheckers)
      if (!this.#results.has(name)) this.#passedCheckers.delete(name);
    this.#pendingDetails.clear();
  }

  /** The application restarts in place. */
  restarting(): void {
    this.#isPaused = true;
    this.#checkers.restarting();
  }

  /** The module has reached `state`, and no script is running. */
  settledIn(state: ModuleState, isPaused = false): void {
    this.#state = state;
    this.#isPaused = isPaused;
    this.plannedOutages?.onSettled();
    this.#checkers.settledIn(state);
    for (const { kind, ident, when } of this.#options.config.checks) {
      if (kind === "custom" && when !== "pre" && isActive(when, state))
        this.#awaitFirstResult(`custom.${ident}`);
    }
    this.#evaluateRules();
  }

  #awaitFirstResult(name: string): void {
    if (this.#firstResultTimers.has(name)) return;
    const timer = this.#options.timers.after(FIRST_RESULT_MS_MAX, () => {
      this.#firstResultTimers.set(name, null);
      if (this.#isClosed || this.value(name) !== "init") return;
      const detail = `no result after ${FIRST_RESULT_MS_MAX / 1_000} s; continuing without it`;
      this.#options.onResource(name, "init", "init", detail);
    });
    this.#firstResultTimers.set(name, timer);
  }

  /** Resets the count of automatic actions that `maxloop` limits. */
  resetLoop(): void {
    this.#record = { ...this.#record, loop: null };
    this.#cancelDelayedRequest();
  }

  /** The application has failed repeatedly, so its restarts are spaced out. */
  get isBackingOff(): boolean {
    return isBackingOff(this.#record.loop, this.#options.nowUnixMs());
  }

  /** How long the next automatic restart or `stopstart` must still wait. */
  get retryDelayMs(): number {
    return retryDelayMs(this.#record.loop, this.#options.nowUnixMs());
  }

  /** A script may not repeat its request as a rule does, so the latest request is kept. */
  afterRetryDelay(request: () => void): void {
    this.#cancelDelayedRequest();
    if (this.retryDelayMs === 0) request();
    else this.#delayedRequest = this.#options.timers.after(this.retryDelayMs, request);
  }

  #cancelDelayedRequest(): void {
    this.#delayedRequest?.cancel();
    this.#delayedRequest = null;
  }

  /** Returns a test of whether the checker results that now call for an action have ended. */
  watchRecovery(): () => boolean {
    const failed = [...this.#results.keys()].filter((name) => this.value(name) === "down");
    const matches = ({ when, action }: CheckRule): boolean =>
      action.kind !== "noaction" && evaluate(when, { local: this.#resources(), remote: null });
    const matching = this.#rules.filter(matches);
    return () => !matching.some(matches) && failed.every((name) => this.value(name) !== "init");
  }

  /** Keeps the module in WAIT for `<service boot_delay>`. */
  beginBootDelay(): void {
    const { config, timers, onBlocked } = this.#options;
    if (config.service.bootDelayMs === 0) return;
    this.#bootDelay = timers.after(config.service.bootDelayMs, () => this.endBootDelay());
    this.#blocker = `boot_delay (${config.service.bootDelayMs / 1_000} s)`;
    onBlocked(this.#blocker);
  }

  endBootDelay(): void {
    if (this.#bootDelay === null) return;
    this.#bootDelay.cancel();
    this.#bootDelay = null;
    this.#evaluateRules();
  }

  get problems(): readonly NodeProblem[] {
    const warnings = [...this.#results.values()].flatMap(({ result }) => result.warnings ?? []);
    return [
      ...this.#suspensionProblems(),
      ...warnings.map((text) => newProblem("auxiliaryUnitDown", text)),
    ];
  }

  /** A suspended checker is a warning. While it is down, the module is not Protected. */
  #suspensionProblems(): readonly NodeProblem[] {
    const names = this.suspensions.resources.filter((name) => this.suspensions.of(name));
    if (names.length === 0) return this.plannedOutages?.problems ?? [];
    const isDown = (name: string): boolean => this.value(name) === "down";
    const list = names.map((name) => (isDown(name) ? `${name} (down)` : name)).join(", ");
    const key = names.some(isDown) ? "checkersSuspended: one is down" : "checkersSuspended";
    return [newProblem(key, `suspended checkers: ${list}`)];
  }

  #isSuspended(name: string): boolean {
    if (this.plannedOutages?.covers(name)) return true;
    return this.#staleCheckers.has(name) || this.suspensions.of(name) !== undefined;
  }

  value(name: string): ResourceState {
    return this.#results.get(name)?.result.status ?? "init";
  }

  evidence(name: string): CheckerEvidence {
    if (this.suspensions.of(name)) return { name, isOptional: true, status: "init", detail: "" };
    const { uncheckable = [] } = this.#options;
    const isOptional = this.#firstResultTimers.get(name) === null || uncheckable.includes(name);
    return {
      name,
      isOptional,
      status: this.value(name),
      detail: this.#results.get(name)?.result.detail ?? this.#pendingDetails.get(name) ?? "",
      failingForMs: this.#results.get(name)?.result.failingForMs,
    };
  }

  /** Records a result that did not come from a polled checker, as from `safekit set`. */
  set(name: string, result: CheckResult): void {
    this.#onResult(name, result);
  }

  setClass(name: string, isEnabled: boolean): void {
    this.#checkers.setClass(name, isEnabled);
  }

  /** Counts an automatic action that no rule requested, such as a script's. */
  count(action: "restart" | "stopstart" | "wait", cause: string): CountedAction {
    if (this.#options.isStopPending?.()) {
      return { counter: this.#record.loop, action, isLimitPassed: false, reason: cause };
    }
    const nowMs = this.#options.nowUnixMs();
    const counted = countAction(this.#record.loop, action, cause, this.#limits(), nowMs);
    this.#record = { ...this.#record, loop: counted.counter };
    if (counted.isLimitPassed && counted.action === "stopstart")
      this.#options.onRepeatedFailure?.(counted.reason);
    return counted;
  }

  /** Removes the last action from the `maxloop` count, because it was not carried out. */
  uncount(): void {
    this.#record = { ...this.#record, loop: uncountAction(this.#record.loop) };
  }

  /** Whether the next automatic action would exceed the restart limit. */
  get isLoopLimitReached(): boolean {
    const nowMs = this.#options.nowUnixMs();
    const { isLimitPassed } = countAction(this.#record.loop, "restart", "", this.#limits(), nowMs);
    return isLimitPassed;
  }

  /** A wait rule's resource has no result yet. */
  get awaitsFirstResults(): boolean {
    return this.#awaitsFirstResults;
  }

  /** Pauses the rules, because the application of a fenced node fails its checks. */
  pause(): void {
    this.#isPaused = true;
  }

  /** The last action has started no script: the rules apply again from their next period. */
  resume(): void {
    this.#isPaused = false;
  }

  facts(): readonly ResourceFacts[] {
    return [...this.#results].map(([name, { result, sinceMs }]) => ({
      name,
      value: result.status,
      sinceMs,
      text: result.detail,
    }));
  }

  close(): void {
    this.#bootDelay?.cancel();
    this.#cancelDelayedRequest();
    this.#timer?.cancel();
    this.#timer = null;
    this.#isClosed = true;
    this.#checkers.stop();
  }

  #limits(): LoopLimits {
    const { config, canSwap } = this.#options;
    const failures = [...this.#results.values()].flatMap(({ result }) =>
      result.status === "down" ? [result] : [],
    );
    const canHandOver = mayHandOverHelp(config, failures) && canSwap?.() === true;
    const { maxLoop, loopIntervalMs } = config.service;
    return { actionsMax: maxLoop, intervalMs: loopIntervalMs, canHandOver };
  }

  #resources(): Resources {
    return Object.fromEntries(
      [...this.#results]
        .filter(([name]) => !this.#isSuspended(name))
        .map(([name, { result }]) => [name, result.status] as const),
    );
  }

  #onResult(resource: string, result: CheckResult | null): void {
    const previous = this.#results.get(resource);
    this.plannedOutages?.onResult(resource, result, this.#isPaused);
    // The operator may repair the application and resume before the next poll.
    const isPolledDown = result?.status === "down" && !resource.startsWith("custom.");
    if (isPolledDown && this.suspensions.of(resource)) this.#staleCheckers.add(resource);
    else this.#staleCheckers.delete(resource);
    if (result === null) {
      this.#results.delete(resource);
      this.#firstResultTimers.get(resource)?.cancel();
      this.#firstResultTimers.delete(resource);
      // The checker withdrew its result, as when a process exits during its start. Report it now.
      if (previous !== undefined && !this.#isPaused && !this.#isClosed) {
        this.#options.onResource(
          resource,
          previous.result.status,
          "init",
          "waiting for the next check",
        );
      }
      return;
    }
    // A cancelled check has no result, so the previous result stays.
    if (result.status === "up") this.#passedCheckers.add(resource);
    else if (result.status === "unknown" || this.#isAwaited(resource)) {
      this.#pendingDetails.set(resource, result.detail);
      return;
    }
    const isSame = previous?.result.status === result.status;
    const sinceMs = isSame ? previous.sinceMs : this.#options.nowUnixMs();
    this.#results.set(resource, { result, sinceMs });
    if (isSame) return;
    const from = previous?.result.status ?? "init";
    this.#options.onResource(resource, from, result.status, result.detail);
    this.#evaluateRules();
  }

  /** A start waits for this checker to pass. It does not wait for a service that has stopped. */
  #isAwaited(name: string): boolean {
    const { config, isStarting } = this.#options;
    if (isStarting?.() !== true || this.#passedCheckers.has(name)) return false;
    if (config.errd?.procs.some((proc) => proc.isService && name === `proc.${proc.name}`))
      return false;
    return applicationCheckers(config, (watchClass) => watchClass !== "pre").includes(name);
  }

  /** A restart would only repeat the loading, so a busy application gets as long as a start. */
  #isBusy(name: string): boolean {
    const { config, nowUnixMs } = this.#options;
    const latest = this.#results.get(name);
    if (latest?.result.isBusy !== true) return false;
    return Math.abs(nowUnixMs() - latest.sinceMs) < (config.user?.startTimeoutMs ?? 0);
  }

  #evaluateRules(): void {
    if (this.#isPaused || this.#bootDelay !== null) return;
    const { config } = this.#options;
    const { loop } = this.#record;
    const isCounted = this.plannedOutages?.isLeftDownByPackage !== true;
    const decision = decideChecks(
      isCounted ? this.#record : { ...this.#record, loop: null },
      {
        rules: this.#rules.filter((rule) => this.#applies(rule)),
        handleTimeMs: handleTimeMsOf(config),
        limits: this.#limits(),
        state: this.#state,
        resources: { local: this.#resources(), remote: null },
      },
      this.#options.nowUnixMs(),
    );
    this.#reportBlocker(decision);
    const { action, reason } = decision;
    if (this.#isSkippedForMaintenance(action, reason)) return;
    this.#record = isCounted ? decision.record : { ...decision.record, loop };
    if (action === null || action.kind === "wakeup") return;
    // The action changes the module's state. No further action is requested until that has settled.
    this.#isPaused = true;
    if (decision.isLimitPassed && action.kind === "stopstart")
      this.#options.onRepeatedFailure?.(reason);
    this.#options.onAction(action, reason);
  }

  #applies({ when, action: { kind } }: CheckRule): boolean {
    if (namesIn(when).some((name) => this.#isSuspended(name))) return false;
    if (kind !== "wait" && namesIn(when).some((name) => this.#isBusy(name))) return false;
    const { isGivingUp, isStopPending, canSwap } = this.#options;
    if (isGivingUp() || isStopPending?.()) return kind === "stop" || kind === "wait";
    // A swap that would be refused must not hide a weaker rule.
    return kind !== "swap" || (canSwap?.() ?? true);
  }

  #isSkippedForMaintenance(action: CheckingAction | null, reason: string): boolean {
    const isSkipped =
      action !== null && action.kind !== "wakeup" && this.#options.isInMaintenance();
    const skippedReason = isSkipped ? reason : null;
    if (isSkipped && skippedReason !== this.#lastSkippedReason)
      this.#options.onActionSkipped(action.kind, reason);
    this.#lastSkippedReason = skippedReason;
    return isSkipped;
  }

  #reportBlocker(decision: CheckingDecision): void {
    this.#awaitsFirstResults = decision.awaitsFirstResults;
    // A running application is not stopped for missing results, which an agent restart causes.
    const blocksOnFirstResults = decision.awaitsFirstResults && !isRunning(this.#state);
    const isBlocked = decision.waitRules.length > 0 || blocksOnFirstResults;
    const blocker = isBlocked ? decision.reason : null;
    if (blocker === this.#blocker) return;
    this.#blocker = blocker;
    this.#options.onBlocked(blocker);
  }
}
