import type { ApplicationStatus } from "#model/checking/application-status.ts";
import {
  type Change,
  type LocalPhase,
  nextChange,
  type PeerPhase,
  type WaitFacts,
  waitMode,
} from "#model/checking/connection-wait.ts";
import {
  afterStart,
  NO_PORTS,
  withAssumedListeners,
  withListeners,
} from "#model/checking/expected-ports.ts";
import { areEqual } from "#model/shared/equal.ts";
import { isServing, type ModuleState } from "#model/states/lifecycle.ts";
import type { NodeTimers, Timer } from "../../platform/clock.ts";
import type { MachineListeners } from "../machine/machine-listeners.ts";
import type { HeldAddress } from "../vip/virtual-address.ts";
import type { WaitScope } from "../vip/wait-rules.ts";
import type { WaitTable } from "../vip/wait-table.ts";
import type { LifeCycleView } from "./life-cycle.ts";

const POLL_MS = 500;
/** For the rules to load. A hanging nft must delay a takeover less than a graceful stop. */
const STOP_DELAY_MS_MAX = 2_000;
const START_DELAY_MS_MAX = 300;
/** For the application to accept the last connections before its stop. */
const DRAIN_MS = 200;

/** What a mirror knows of the service's future. */
export type Outlook = {
  readonly isReturnExpected: boolean;
  /** The stop is a step of a job or of a version change, which reopens the module. */
  readonly isStoppedForChange: boolean;
  readonly peer: PeerPhase;
  /** The ports that the machine had when the peer last served it. */
  readonly peerPorts: readonly number[] | null;
};

export type WaitParts = {
  readonly table: Pick<WaitTable, keyof WaitTable>;
  readonly machine: Pick<MachineListeners, keyof MachineListeners> | null;
  /** Outlasts a version change: the machine's last ports, and the change that reopens the module. */
  readonly memory: { ports: readonly number[]; change?: Change | null };
  /** Null if the module has no clients that could wait. */
  scope(): WaitScope | null;
  /** Adds the ports of the node that lead to these ports of the machine. */
  withNodePorts(ports: readonly number[]): readonly number[];
  isAddressRouted(): boolean;
  announceGap(address: HeldAddress, isWanted: () => boolean): void;
  nowMs(): number;
};

export type WaitedService = {
  readonly timers: NodeTimers;
  /** The last state that was reached. */
  state(): ModuleState;
  view(): LifeCycleView;
  status(): ApplicationStatus["kind"];
  isOutagePlanned(): boolean;
  outlook(): Outlook | undefined;
  onPortsChanged(): void;
};

/** Makes a module's new connections wait while its application moves or restarts. */
export class ConnectionWait {
  readonly #parts: WaitParts;
  readonly #service: WaitedService;
  #timer: Timer | null = null;
  #isStopping = false;
  #isStarting = false;
  #phase: LocalPhase = "absent";
  #change: Change | null;
  /** The previous version was stopped for this one, which has not been started yet. */
  #isResumed: boolean;
  #expected = NO_PORTS;
  #isClosed = false;

  constructor(parts: WaitParts, service: WaitedService) {
    this.#parts = parts;
    this.#service = service;
    this.#change = parts.memory.change ?? null;
    this.#isResumed = this.#change !== null;
  }

  /** The machine's ports, for the node that serves it next. */
  get machinePorts(): readonly number[] {
    return this.#parts.memory.ports;
  }

  /**
   * Resolves when the scripts may run. `from` equals `to` for a restart in place, and a partial one
   * leaves some services running.
   */
  async beforeTransition(from: ModuleState, to: ModuleState, isPartial: boolean): Promise<void> {
    const isRestart = from === to && isServing(to);
    const stops = (isRestart && !isPartial) || (isServing(from) && !isServing(to));
    const starts = isRestart || (!isServing(from) && isServing(to));
    if (!stops && !starts) return;
    const hasClients = this.#phase === "up";
    this.#isStopping = stops;
    this.#isStarting = starts;
    const loaded = this.poll();
    if (this.#change === null) return;
    await this.#atMost(isServing(from) ? STOP_DELAY_MS_MAX : START_DELAY_MS_MAX, loaded);
    if (stops && hasClients) await this.#atMost(DRAIN_MS);
  }

  /** This node has removed the addresses after a graceful stop. */
  onReleased(addresses: readonly HeldAddress[]): void {
    if (this.#parts.isAddressRouted()) return;
    const isWanted = (): boolean => {
      const change = this.#isClosed ? this.#parts.memory.change : this.#change;
      return (
        !isServing(this.#service.view().target) &&
        change?.hasServed === true &&
        change.stage !== "peer up"
      );
    };
    for (const address of addresses) this.#parts.announceGap(address, isWanted);
  }

  /** Resolves when the rules are loaded. After the first call, it repeats by itself. */
  poll(): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    this.#timer ??= this.#service.timers.after(
      POLL_MS,
      () => {
        this.#timer = null;
        void this.poll();
      },
      "periodic",
    );
    const { table, machine, memory } = this.#parts;
    const scope = this.#parts.scope();
    if (scope === null) return Promise.resolve();
    const nowMs = this.#parts.nowMs();
    const outlook = this.#service.outlook();
    const phase = this.#currentPhase();
    this.#isResumed &&= phase === "absent" && this.#change !== null;
    const isWanted = outlook?.isReturnExpected ?? this.#service.view().target !== "STOP";
    const facts: WaitFacts = {
      phase,
      peer: outlook?.peer ?? "absent",
      isReturnExpected: isWanted || this.#isResumed,
      isAddressRouted: this.#parts.isAddressRouted(),
      isMachine: machine !== null,
    };
    if (facts.peer === "up") memory.ports = outlook?.peerPorts ?? memory.ports;
    this.#updateExpected(facts.phase, scope.ports, nowMs);
    this.#phase = facts.phase;
    this.#change = nextChange(this.#change, facts, nowMs);
    const mode = waitMode(this.#change, facts, nowMs);
    return table.set({ ...scope, mode, expected: this.#expected });
  }

  /** A wait continues if clients may still arrive here, until the kernel ends it. */
  close(): void {
    const { table, memory, isAddressRouted } = this.#parts;
    this.#isClosed = true;
    this.#timer?.cancel();
    memory.change = this.#service.outlook()?.isStoppedForChange ? this.#change : null;
    const continues = (isAddressRouted() ? this.#change : memory.change) !== null;
    if (table.exists && !continues) void table.remove();
    else table.end();
  }

  async remove(): Promise<void> {
    this.#change = null;
    this.#parts.memory.ports = [];
    this.#parts.memory.change = null;
    await this.#parts.table.remove();
  }

  #currentPhase(): LocalPhase {
    const { machine } = this.#parts;
    const { state, target, runsScripts, script } = this.#service.view();
    const hasRole = isServing(this.#service.state());
    const status = this.#service.status();
    const isStartingAgain = isServing(state) && script?.startsWith("start_") === true;
    if (!hasRole || !runsScripts || isStartingAgain) this.#isStopping = false;
    if (!runsScripts && status !== "starting") this.#isStarting = false;
    const isLaunching = isServing(target) && (!hasRole || (this.#isStarting && runsScripts));
    if (this.#isStopping || isLaunching || !hasRole) machine?.reset();
    if (this.#isStopping) return "stopping";
    if (isLaunching) return "launching";
    if (!hasRole) return "absent";
    void machine?.poll();
    if (this.#isStarting || machine?.isRebooting || this.#service.isOutagePlanned())
      return "starting";
    return status === "failed" ? "failed" : "up";
  }

  #updateExpected(phase: LocalPhase, declared: readonly number[], nowMs: number): void {
    const { machine, memory, withNodePorts } = this.#parts;
    const isSettled = (one: LocalPhase): boolean => one === "up" || one === "failed";
    if (!isSettled(phase)) {
      this.#expected = NO_PORTS;
      return;
    }
    const hasStarted = this.#phase === "launching" || this.#phase === "starting";
    if (hasStarted && phase === "up")
      this.#expected = afterStart([...declared, ...withNodePorts(memory.ports)], nowMs);
    if (machine === null) {
      this.#expected =
        phase === "up"
          ? withAssumedListeners(this.#expected, declared, nowMs)
          : withListeners(this.#expected, [], nowMs);
      return;
    }
    this.#expected = withListeners(this.#expected, withNodePorts(machine.ports), nowMs);
    // A port that has just closed may be the first sign of a reboot.
    const closed = this.#expected.closed.map(([port]) => port);
    const kept = memory.ports.filter((port) => closed.includes(port));
    const ports = [...machine.ports, ...kept].sort((a, b) => a - b);
    if (areEqual(ports, memory.ports)) return;
    memory.ports = ports;
    this.#service.onPortsChanged();
  }

  #atMost(limitMs: number, done?: Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#service.timers.after(limitMs, resolve);
      void done?.then(() => {
        timer.cancel();
        resolve();
      });
    });
  }
}
