import { whyData } from "#model/contract/status/events.ts";
import { assertNever } from "#model/shared/assert.ts";
import { isServing, type ModuleState } from "#model/states/lifecycle.ts";
import type { Service } from "../../lifecycle/service.ts";
import {
  actionTaken,
  heldBack,
  type ServiceEvent,
  toModuleEvent,
} from "../../lifecycle/service-events.ts";
import type { MountGate } from "../data/mount-gate.ts";
import type { ModuleControl } from "./module-control.ts";
import type { MirrorModuleOptions } from "./module-options.ts";
import type { QuorumLoop } from "./quorum-loop.ts";

/** The state that the quorum protocol wants. A secondary is ready once it is in sync. */
export type TargetState = { readonly state: ModuleState; readonly isReady: boolean };

type ServiceDriverOptions = Pick<MirrorModuleOptions, "quorum" | "emit" | "onChanged"> & {
  readonly loop: QuorumLoop;
  readonly service: Service;
  readonly control: ModuleControl;
  readonly gate: MountGate;
  /** The fence is killing the application, and calls `onKilled` when it is done. */
  isKilling(): boolean;
};

/** SECOND does not count, because a secondary runs scripts and the processes that they start. */
const isDown = (state: ModuleState): boolean => state === "STOP" || state === "WAIT";

/** Drives the service to the protocol's target state, and reports its starts and stops back. */
export class ServiceDriver {
  readonly #options: ServiceDriverOptions;
  #target: TargetState = { state: "STOP", isReady: false };
  #reached: ModuleState = "STOP";
  /** The protocol knows that the application has started. */
  #hasServed = false;

  constructor(options: ServiceDriverOptions) {
    this.#options = options;
  }

  get target(): TargetState {
    return this.#target;
  }

  /** Takes over an application that the previous agent left running. */
  adopt(state: ModuleState): void {
    if (isServing(state)) this.#hasServed = true;
    this.#reached = state;
    this.#options.service.adopt(state);
  }

  setTarget(wanted: ModuleState, isReady: boolean, reason: string): void {
    const { service, control, gate } = this.#options;
    const state = control.sourceOnly.isActive ? "STOP" : wanted;
    const from = this.#target.state;
    this.#target = { state, isReady };
    if (from !== state) {
      this.#options.emit({
        kind: "stateChanged",
        severity: "S",
        text: `${from} to ${state}: ${reason}`,
        data: { from, to: state, ready: "Transient", ...whyData(reason) },
      });
    }
    service.setTarget(state, control.action);
    if (!isServing(state)) gate.cancelWaits();
    // The protocol waits for `serviceStopped` even if nothing had to be stopped.
    const { view } = service;
    if (isDown(state) && view.state === state && !view.runsScripts) this.#postStopped();
    this.#options.onChanged();
  }

  onKilled(): void {
    this.#hasServed = false;
    this.#postStopped();
  }

  onEvent(event: ServiceEvent): void {
    const { loop, quorum } = this.#options;
    switch (event.kind) {
      case "arrived":
        this.#onReached(event.state);
        return;
      case "script":
      case "addressHeld":
      case "addressReleased":
      case "problem":
      case "resource":
        this.#options.emit(
          toModuleEvent(event, { nodeId: quorum.self, epoch: loop.durable.epoch }),
        );
        return;
      case "acted":
      case "asked":
        this.#onRule(event);
        return;
      case "heldBack":
        this.#options.emit(heldBack(event.action, event.reason));
        return;
      case "blocked":
        this.#options.control.sourceOnly.onBlocked(event.blocker);
        return;
      case "changed":
        return;
      default:
        assertNever(event);
    }
  }

  #onRule(event: Extract<ServiceEvent, { kind: "acted" | "asked" }>): void {
    const { loop, control } = this.#options;
    const { action, reason } = event;
    // The service raised this request before maintenance began.
    if (event.kind === "asked" && loop.isInMaintenance) {
      this.#options.emit(heldBack(action, reason));
      return;
    }
    this.#options.emit(actionTaken(action, reason));
    if (event.kind === "acted") return;
    if (event.action === "stopstart") control.stopStart();
    else control.command({ kind: event.action === "stop" ? "stop" : "switchover" });
  }

  #onReached(state: ModuleState): void {
    const { loop, control } = this.#options;
    if (state !== this.#reached) {
      const data = { from: this.#reached, to: state, ready: "Ready", isProbed: true };
      this.#options.emit({ kind: "stateChanged", severity: "S", text: `${state} reached`, data });
      this.#reached = state;
    }
    if (isServing(state)) {
      if (!this.#hasServed) loop.post({ kind: "serviceStarted" });
      this.#hasServed = true;
    } else {
      this.#hasServed = false;
      if (isDown(state)) this.#postStopped();
    }
    if (state === "STOP" && control.isRestartPending)
      control.command({ kind: "start", dataFrom: null });
  }

  #postStopped(): void {
    if (!this.#options.isKilling()) this.#options.loop.post({ kind: "serviceStopped" });
  }
}
