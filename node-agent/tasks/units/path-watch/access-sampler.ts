/** Reads one kind of file event within a CPU budget. Under a flood of events, it takes samples. */

import { type Drained, FileObserver } from "../inspection/file-observer.ts";
import { CpuBudget, threadCpuMs } from "./cpu-budget.ts";

const CORE_SHARE = 0.002;
/** Enough for the start of an application. */
const BURST_MS = 150;
/** Observing resumes with this balance, which leaves a few polls after the cost of the marks. */
const RESUME_MS = 10;
/** A disk that was mounted later is observed after this time. */
const REOPEN_MS = 300_000;
const EVENTS_MAX = 1_024;

export class AccessSampler {
  /** Why no file system is observed. An agent without privileges, as in a playground, expects none. */
  failure: string | null = null;
  readonly #events: "closed-writes" | "opens";
  readonly #budget = new CpuBudget(CORE_SHARE, BURST_MS);
  #observer: FileObserver | null = null;
  #openedAtMs = 0;

  constructor(events: "closed-writes" | "opens") {
    this.#events = events;
  }

  /** `consume` is charged to the budget too. Returns false if events may have been missed. */
  poll<Owner>(
    nowMs: number,
    ownerOf: (processId: number) => Owner | null,
    consume: (accesses: Drained<Owner>["accesses"]) => void,
  ): boolean {
    if (this.#budget.balanceMs(nowMs) < RESUME_MS && this.#observer === null) return false;
    const beforeMs = threadCpuMs();
    this.#observer ??= this.#open(nowMs);
    const { accesses, isComplete } = this.#observer.drain(ownerOf, EVENTS_MAX);
    consume(accesses);
    this.#budget.spend(threadCpuMs() - beforeMs);
    // Without marks, the other processes do not pay for events that nobody reads.
    if (this.#budget.balanceMs(nowMs) < 0) this.close();
    else if (nowMs - this.#openedAtMs > REOPEN_MS) {
      this.close();
      this.#observer = this.#open(nowMs);
    }
    return isComplete;
  }

  /** Charges work that a poll has deferred. */
  charge(work: () => void): void {
    const beforeMs = threadCpuMs();
    work();
    this.#budget.spend(threadCpuMs() - beforeMs);
  }

  spend(cpuMs: number): void {
    this.#budget.spend(cpuMs);
  }

  /** A start is rare, and may be the only time that the application reads its configuration. */
  onStart(): void {
    this.#budget.refill();
  }

  #open(nowMs: number): FileObserver {
    const observer = new FileObserver(this.#events, "handles");
    this.failure = observer.failure?.includes("EPERM") ? null : observer.failure;
    this.#openedAtMs = nowMs;
    return observer;
  }

  close(): void {
    this.#observer?.close();
    this.#observer = null;
  }
}
