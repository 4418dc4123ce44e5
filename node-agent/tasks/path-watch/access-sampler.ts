/** Reads one kind of file event within a CPU budget. Under a flood of events, it takes samples. */

import { readMounts } from "../../platform/proc/mounts.ts";
import { type Drained, FileObserver, MASKS } from "../inspection/file-observer.ts";
import { CpuBudget, threadCpuMs } from "./cpu-budget.ts";
import { HandleObserver } from "./handle-observer.ts";

const CORE_SHARE = 0.002;
/** Enough for the start of an application. */
const BURST_MS = 150;
/** Observing resumes with this balance, which leaves a few polls after the cost of the marks. */
const RESUME_MS = 10;
/** A disk that was mounted later is observed after this time. */
const REOPEN_MS = 300_000;
const HANDLE_EVENTS_MAX = 8_192;
const DESCRIPTOR_EVENTS_MAX = 1_024;

type Observers = {
  readonly handles: HandleObserver;
  /** For the file systems without handles. */
  readonly descriptors: FileObserver | null;
  readonly openedAtMs: number;
};

export class AccessSampler {
  /** Why no file system is observed. An agent without privileges, as in a playground, expects none. */
  failure: string | null = null;
  readonly #events: "closed-writes" | "opens";
  readonly #budget = new CpuBudget(CORE_SHARE, BURST_MS);
  #observers: Observers | null = null;

  constructor(events: "closed-writes" | "opens") {
    this.#events = events;
  }

  /** `consume` is charged to the budget too. Returns false if events may have been missed. */
  poll<Owner>(
    nowMs: number,
    ownerOf: (processId: number) => Owner | null,
    consume: (accesses: Drained<Owner>["accesses"]) => void,
  ): boolean {
    if (this.#budget.balanceMs(nowMs) < RESUME_MS && this.#observers === null) return false;
    const beforeMs = threadCpuMs();
    this.#observers ??= this.#open(nowMs);
    const { handles, descriptors, openedAtMs } = this.#observers;
    const drained = [
      handles.drain(ownerOf, HANDLE_EVENTS_MAX),
      ...(descriptors === null ? [] : [descriptors.drain(ownerOf, DESCRIPTOR_EVENTS_MAX)]),
    ];
    for (const { accesses } of drained) consume(accesses);
    this.#budget.spend(threadCpuMs() - beforeMs);
    const isComplete = drained.every((result) => result.isComplete);
    // Without marks, the other processes do not pay for events that nobody reads.
    if (this.#budget.balanceMs(nowMs) < 0) this.close();
    else if (nowMs - openedAtMs > REOPEN_MS) {
      this.close();
      this.#observers = this.#open(nowMs);
    }
    return isComplete && (handles.devices.size > 0 || descriptors !== null);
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

  #open(nowMs: number): Observers {
    const events = this.#events;
    const handles = new HandleObserver(MASKS[events], events === "closed-writes", readMounts());
    const others = FileObserver.open(events, handles.devices);
    const hasFailed = !others.ok && handles.devices.size === 0 && !others.error.includes("EPERM");
    this.failure = hasFailed ? others.error : null;
    return { handles, descriptors: others.ok ? others.value : null, openedAtMs: nowMs };
  }

  close(): void {
    this.#observers?.handles.close();
    this.#observers?.descriptors?.close();
    this.#observers = null;
  }
}
