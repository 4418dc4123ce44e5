import { unblockSystemd } from "../modules/processes/unit-processes.ts";
import { parseGuardReport, STEADY_REPORT_MS } from "../platform/fence-order.ts";
import { bootMs } from "../platform/linux/clock.ts";
import { type RunningTimeout, runningTimeout } from "../platform/running-timeout.ts";
import { AgentProcess } from "./agent-process.ts";
import { type DueFence, FenceTracker, isPause } from "./fence-tracker.ts";
import { LOADED_LINE, PRELOAD_OPTION, START_BYTE } from "./preload.ts";
import { hold, suspendUnits, takeDown } from "./take-down.ts";

/** An agent that exits with this status is not restarted, because its command line is wrong. */
export const USAGE_STATUS = 2;

const TICK_MS = 50;
/** The wait for the agent's next report, if nothing can become due before then. */
const QUIET_MS = STEADY_REPORT_MS + TICK_MS;
/** The interval between attempts to fence a module. */
const REPEAT_MS = 500;
/** The first restart is immediate, because the modules' leases are running out. */
const RESTART_MS_FIRST = 0;
const RESTART_MS_NEXT = 200;
const RESTART_MS_MAX = 10_000;
/** An agent that ran for this long started successfully, so the restart backoff is reset. */
const HEALTHY_MS = 10_000;
/** An agent that was asked to exit is hung if it sends no keepalive for this long. */
const KEEPALIVE_MS_MAX = 120_000;
/** A reload does not wait longer for the next agent to load. */
const PRELOAD_MS_MAX = 30_000;

export type GuardOptions = {
  /** The agent's command. */
  readonly command: readonly [string, ...string[]];
  readonly log: (line: string) => void;
};

/** Supervises the agent, and fences its modules if it cannot. `run` resolves with the exit status. */
export class Guard {
  readonly #options: GuardOptions;
  readonly #tracker = new FenceTracker();
  readonly #ended = Promise.withResolvers<number>();
  /** The time of the last attempt to fence each module. */
  readonly #triedAtBootMs = new Map<string, number>();
  #agent: AgentProcess | null = null;
  /** The next agent, which loads its code and then waits for `#agent` to exit. */
  #next: AgentProcess | null = null;
  #isNextLoaded = false;
  #preloadTimeout: RunningTimeout | null = null;
  #startedAtBootMs = 0;
  #restartMs = RESTART_MS_FIRST;
  #tick: NodeJS.Timeout | null = null;
  #isQuiet = false;
  #checkedAtBootMs = bootMs();
  #exitTimeout: RunningTimeout | null = null;
  #isStopping = false;

  constructor(options: GuardOptions) {
    this.#options = options;
  }

  run(): Promise<number> {
    this.#start();
    this.#tick = setInterval(() => this.#check(), TICK_MS);
    return this.#ended.promise;
  }

  /** Each quiet report postpones the next check, so that a healthy agent's guard needs no tick. */
  #setQuiet(isQuiet: boolean): void {
    if (this.#tick === null) return;
    if (isQuiet !== this.#isQuiet) {
      clearInterval(this.#tick);
      this.#tick = setInterval(() => this.#check(), isQuiet ? QUIET_MS : TICK_MS);
    } else if (isQuiet) this.#tick.refresh();
    this.#isQuiet = isQuiet;
  }

  /**
   * Loads another agent from the installed files, as for an upgrade, and then makes this one exit.
   * Its modules keep running in between, for as long as their leases last.
   */
  replaceAgent(): void {
    if (this.#isStopping || this.#agent === null) return;
    this.#options.log("restarting the agent on request");
    // The files may have changed since an earlier request.
    this.#takeNext()?.kill("SIGKILL");
    this.#next = this.#spawn([`--${PRELOAD_OPTION}`]);
    this.#preloadTimeout = runningTimeout(() => this.#dismissAgent(), PRELOAD_MS_MAX);
  }

  #takeNext(): AgentProcess | null {
    const next = this.#next;
    this.#next = null;
    this.#isNextLoaded = false;
    this.#preloadTimeout?.cancel();
    return next;
  }

  #dismissAgent(): void {
    this.#preloadTimeout?.cancel();
    if (this.#agent === null) return;
    this.#restartMs = 0;
    this.#agent.kill("SIGHUP");
    this.#awaitExit(this.#agent);
  }

  onKeepalive(): void {
    this.#exitTimeout?.refresh();
  }

  #awaitExit(agent: AgentProcess): void {
    this.#exitTimeout?.cancel();
    this.#exitTimeout = runningTimeout(() => agent.kill("SIGKILL"), KEEPALIVE_MS_MAX);
  }

  /** Asks the agent to stop gracefully. A second call kills it, and so do missing keepalives. */
  stop(): void {
    const agent = this.#agent;
    const isFirst = !this.#isStopping;
    this.#isStopping = true;
    this.#takeNext()?.kill("SIGKILL");
    if (agent === null) {
      this.#finish(0);
      return;
    }
    agent.kill(isFirst ? "SIGTERM" : "SIGKILL");
    if (isFirst) this.#awaitExit(agent);
  }

  #start(): void {
    this.#startedAtBootMs = bootMs();
    // An agent that has not loaded yet may be hung, or end the guard with a usage error.
    if (!this.#isNextLoaded) this.#takeNext()?.kill("SIGKILL");
    const next = this.#takeNext();
    next?.write(START_BYTE);
    this.#agent = next ?? this.#spawn([]);
  }

  #spawn(options: readonly string[]): AgentProcess {
    return new AgentProcess([...this.#options.command, ...options], {
      log: this.#options.log,
      onLine: (agent, line) => this.#onLine(agent, line),
      onEnd: (agent, status, code) => {
        if (agent === this.#agent) this.#agentEnded(status, code);
        if (agent !== this.#next) return;
        this.#options.log(`cannot load the next agent in advance (${status})`);
        this.#takeNext();
        this.#dismissAgent();
      },
    });
  }

  #onLine(agent: AgentProcess, line: string): void {
    if (line === LOADED_LINE) {
      if (agent !== this.#next) return;
      this.#isNextLoaded = true;
      this.#dismissAgent();
      return;
    }
    const report = parseGuardReport(line);
    if (report === null) {
      this.#options.log("the agent sent a malformed report");
      return;
    }
    const nowBootMs = this.#readClock();
    for (const moduleId of this.#tracker.note(report, nowBootMs)) agent.write(`${moduleId}\n`);
    this.#setQuiet(agent === this.#agent && this.#tracker.isQuietUntil(nowBootMs + QUIET_MS));
  }

  #agentEnded(exitStatus: string, code: number | null): void {
    this.#agent = null;
    this.#exitTimeout?.cancel();
    this.#tracker.noteAgentDied();
    this.#setQuiet(false);
    if (this.#isStopping || code === USAGE_STATUS) {
      this.#finish(code ?? 1);
      return;
    }
    const livedMs = bootMs() - this.#startedAtBootMs;
    if (livedMs >= HEALTHY_MS) this.#restartMs = RESTART_MS_FIRST;
    this.#options.log(`the agent exited (${exitStatus}); restarting in ${this.#restartMs} ms`);
    setTimeout(() => {
      if (this.#isStopping) this.#finish(0);
      else this.#start();
    }, this.#restartMs);
    this.#restartMs = Math.min(RESTART_MS_MAX, Math.max(RESTART_MS_NEXT, this.#restartMs * 2));
  }

  /** Also detects a pause of the guard. */
  #readClock(): number {
    const nowBootMs = bootMs();
    const gap = { fromBootMs: this.#checkedAtBootMs, toBootMs: nowBootMs };
    if (isPause(gap, this.#isQuiet ? QUIET_MS : TICK_MS)) this.#tracker.notePause(gap);
    this.#checkedAtBootMs = nowBootMs;
    return nowBootMs;
  }

  #check(): void {
    const nowBootMs = this.#readClock();
    this.#setQuiet(false);
    for (const due of this.#tracker.due(this.#agent !== null, nowBootMs)) {
      if (nowBootMs - (this.#triedAtBootMs.get(due.moduleId) ?? 0) < REPEAT_MS) continue;
      this.#triedAtBootMs.set(due.moduleId, nowBootMs);
      if (due.step === "hold") this.#hold(due, nowBootMs);
      else this.#takeDown(due);
    }
    if (this.#agent !== null && this.#tracker.isAgentUnresponsive(nowBootMs)) {
      this.#options.log("killing the unresponsive agent");
      this.#agent.kill("SIGKILL");
    }
    unblockSystemd(this.#tracker.fencedUnits);
  }

  #hold(due: DueFence, nowBootMs: number): void {
    const { moduleId, targets, isOrphan } = due;
    const problems = hold(targets);
    const outcome = problems.length === 0 ? "held" : problems.join("; ");
    this.#options.log(
      `${moduleId}: the lease expired and the agent did not fence the module: ${outcome}`,
    );
    // A module that cannot be frozen is killed.
    if (problems.length > 0) this.#takeDown(due);
    else this.#tracker.noteHeld(moduleId, nowBootMs);
    // The next agent expects its modules to be held.
    if (isOrphan) return;
    if (problems.length > 0 || !this.#agent?.write(`${moduleId}\n`)) this.#agent?.kill("SIGKILL");
  }

  #takeDown({ moduleId, targets }: DueFence): void {
    const problems = takeDown(targets, moduleId);
    if (problems.length === 0) this.#tracker.noteFenced(moduleId);
    this.#options.log(`${moduleId}: taken down: ${problems.join("; ") || "done"}`);
  }

  /** Takes down every module that needs a lease, because nothing could fence it after this exit. */
  #finish(status: number): void {
    if (this.#tick !== null) clearInterval(this.#tick);
    this.#tick = null;
    this.#takeNext()?.kill("SIGKILL");
    for (const { moduleId, targets } of this.#tracker.due(false, Number.MAX_VALUE)) {
      const problems = takeDown(targets, moduleId);
      this.#options.log(`${moduleId}: taken down at shutdown: ${problems.join("; ") || "done"}`);
      this.#tracker.noteFenced(moduleId);
    }
    unblockSystemd(this.#tracker.fencedUnits);
    suspendUnits(this.#tracker.fencedUnits);
    this.#ended.resolve(status);
  }
}
