import type { DurableState } from "#model/quorum/durable-state.ts";
import type { Command, Report } from "#model/quorum/types.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { ScriptAction } from "#model/states/lifecycle.ts";
import type { Service } from "../../lifecycle/service.ts";
import type { MirrorModuleOptions } from "./module-options.ts";
import type { QuorumLoop } from "./quorum-loop.ts";
import { SourceOnly } from "./source-only.ts";

/** The requested start or stop was not saved, so a restarted agent would miss it. */
export class DesiredStateNotSaved extends Error {}

type ModuleControlOptions = Pick<MirrorModuleOptions, "store" | "clock"> & {
  readonly loop: QuorumLoop;
  readonly service: Service;
};

type MaintenanceRequest = Omit<Extract<Command, { kind: "maintenanceOn" }>, "kind" | "nowUnixMs">;

const ACTION_OF: Readonly<Partial<Record<Command["kind"], ScriptAction>>> = {
  start: "start",
  stop: "stop",
  switchover: "swap",
  forcePrimary: "start",
};

/**
 * Passes commands to the quorum protocol and tracks the module's desired state. The protocol knows
 * only a permanent stop. This class adds two temporary ones, `stopStart` and `stopTemporarily`, during
 * which the saved state still says that the module should run.
 */
export class ModuleControl {
  readonly sourceOnly: SourceOnly;
  readonly #options: ModuleControlOptions;
  #action: ScriptAction = "start";
  #isRestartPending = false;
  #isStoppedForNow = false;
  #startCount = 0;
  #switchoverError: Report | null = null;
  /** Collects the protocol's messages while it decides a command. */
  #replies: Report[] | null = null;

  constructor(options: ModuleControlOptions) {
    this.#options = options;
    this.sourceOnly = new SourceOnly(options.loop, options.service);
  }

  /** The action that the module's scripts are run for. */
  get action(): ScriptAction {
    return this.#action;
  }

  /** Whether the module should run on this node; also true during the stop of a `stopStart`. */
  get isStartWanted(): boolean {
    if (this.sourceOnly.isActive) return false;
    return this.#options.loop.durable.isStartWanted || this.#isRestartPending;
  }

  /** The stop of a `stopStart` has not ended yet. */
  get isRestartPending(): boolean {
    return this.#isRestartPending;
  }

  /** No command has overridden the last `stopTemporarily`. */
  get isTemporarilyStopped(): boolean {
    return this.#isStoppedForNow;
  }

  /** Lets a failed command see that a start was requested meanwhile, which it must not undo. */
  get startCount(): number {
    return this.#startCount;
  }

  get unsaved(): QuorumLoop["unsaved"] {
    return this.#options.loop.unsaved;
  }

  /** Why the latest switchover was refused or aborted. */
  get switchoverError(): Report | null {
    return this.#switchoverError;
  }

  /** Returns the protocol's immediate refusal, if any. */
  command(command: Command): string | null {
    const { unsaved } = this;
    // The protocol would ignore it, and its caller would take the next epoch for its result.
    if (unsaved !== null && (command.kind === "switchover" || command.kind === "forcePrimary"))
      return `cannot save the quorum state: ${unsaved.cause}`;
    // The latest command wins: a stop must not end in a start that was requested earlier.
    if (command.kind === "start" || command.kind === "stop") {
      // The protocol has stopped already, so it would persist nothing.
      if (command.kind === "stop" && this.#isStopTemporary) this.#save(this.#options.loop.durable);
      this.#endTemporaryStop();
    }
    if (command.kind === "start") {
      this.#startCount += 1;
      this.#endSourceOnly();
    }
    const action = this.#action;
    const refusal = this.#post(command);
    if (refusal !== null) this.#action = action;
    else if (command.kind === "forcePrimary") {
      this.#endTemporaryStop();
      this.#endSourceOnly();
    }
    return refusal;
  }

  beginMaintenance(request: MaintenanceRequest): void {
    this.command({ kind: "maintenanceOn", ...request, nowUnixMs: this.#options.clock.unixMs() });
  }

  /** Stops the module completely and starts it again, as a checker's `stopstart` requests. */
  stopStart(): void {
    if (!this.isStartWanted) return;
    // The module is stopped already, and its start is pending.
    const { state, runsScripts } = this.#options.service.view;
    if (state === "STOP" && !runsScripts) return;
    this.#isRestartPending = true;
    this.#post({ kind: "stop" });
    this.#action = "stopstart";
  }

  /**
   * Stops the module for an agent shutdown or a hold. Every state saved during the stop says that
   * the module should run, because the machine may power off before the stop has ended.
   */
  stopTemporarily(): void {
    this.#save({ ...this.#options.loop.durable, isStartWanted: true });
    this.#isRestartPending = false;
    this.#isStoppedForNow = true;
    this.#post({ kind: "stop" });
  }

  /** The record to save in place of the protocol's `durable`. */
  withDesiredState(durable: DurableState): DurableState {
    if (this.sourceOnly.isActive && !this.#isStopTemporary)
      return { ...durable, isStartWanted: false };
    return this.#isStopTemporary ? { ...durable, isStartWanted: true } : durable;
  }

  onReport(report: Report): void {
    this.#replies?.push(report);
    if (report.failure?.command === "switchover") this.#switchoverError = report;
  }

  get #isStopTemporary(): boolean {
    return this.#isStoppedForNow || this.#isRestartPending;
  }

  #endSourceOnly(): void {
    if (!this.sourceOnly.isActive) return;
    // The protocol has started already, so it would persist nothing.
    this.#save(this.#options.loop.durable);
    this.sourceOnly.release();
  }

  #endTemporaryStop(): void {
    this.#isRestartPending = false;
    this.#isStoppedForNow = false;
  }

  #post(command: Command): string | null {
    this.#action = ACTION_OF[command.kind] ?? this.#action;
    if (command.kind === "switchover") this.#switchoverError = null;
    const replies: Report[] = [];
    this.#replies = replies;
    try {
      this.#options.loop.post({ kind: "commanded", command });
    } finally {
      this.#replies = null;
    }
    return replies.find(({ failure }) => failure?.outcome === "refused")?.text ?? null;
  }

  #save(durable: DurableState): void {
    const { loop, store } = this.#options;
    if (!loop.hasBegun)
      throw new DesiredStateNotSaved("the module is not initialized on this node");
    try {
      store.write(durable);
    } catch (error) {
      throw new DesiredStateNotSaved(`cannot save the module state: ${describeError(error)}`);
    }
  }
}
