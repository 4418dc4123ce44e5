import type { Service } from "../../lifecycle/service.ts";
import type { QuorumLoop } from "./quorum-loop.ts";

const BLOCKER = "the application has failed on this node";

/**
 * Runs the protocol of a module that has stopped itself after a failure, for as long as its peer
 * needs a resync from it (model/quorum/node/resync-source.ts). No script runs meanwhile, and both
 * the service and the saved state remain stopped.
 */
export class SourceOnly {
  readonly #loop: QuorumLoop;
  readonly #service: Service;
  #phase: "off" | "running" | "ending" = "off";
  #isClosed = false;
  #checkersBlocker: string | null = null;

  constructor(loop: QuorumLoop, service: Service) {
    this.#loop = loop;
    this.#service = service;
  }

  get isActive(): boolean {
    return this.#phase !== "off";
  }

  get isRunning(): boolean {
    return this.#phase === "running";
  }

  /** Call it after each decision. */
  poll(): void {
    const loop = this.#loop;
    const mayRun = !this.#isClosed && this.#service.application.stopCause !== null;
    if (this.#phase === "off" && mayRun && loop.isStopped && loop.isNeededAsSource) {
      this.#phase = "running";
      this.#postBlocker();
      loop.post({ kind: "commanded", command: { kind: "start", dataFrom: null } });
    } else if (this.isRunning && !(mayRun && (loop.isNeededAsSource || loop.transition !== null))) {
      this.#phase = "ending";
      loop.post({ kind: "commanded", command: { kind: "stop" } });
    } else if (this.#phase === "ending" && loop.isStopped) this.release();
  }

  /** Lets the protocol drive the service again, as when an operator starts the module. */
  release(): void {
    if (!this.isActive) return;
    this.#phase = "off";
    this.#postBlocker();
  }

  onBlocked(blocker: string | null): void {
    this.#checkersBlocker = blocker;
    this.#postBlocker();
  }

  close(): void {
    this.#isClosed = true;
    this.poll();
  }

  #postBlocker(): void {
    const blocker = this.isActive ? BLOCKER : this.#checkersBlocker;
    this.#loop.post({ kind: "blockingChanged", blocker });
  }
}
