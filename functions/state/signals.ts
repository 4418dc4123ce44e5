/**
 * In-process change notifications that wake streams and long polls. A signal carries no data, and
 * waiters also recheck on timeout, so a lost signal only delays a response.
 */
import type { Timers } from "./ports.ts";

const LONG_POLLS_MAX = 10_000;

export class Signals {
  readonly #timers: Timers;
  readonly #generations = new Map<string, number>();
  readonly #waits = new Map<string, Set<() => void>>();
  readonly #longPollsMax: () => number;
  #waitsCount = 0;
  #isClosed = false;
  /** Receives every signal, to forward it beyond this process. */
  onNotify: (topic: string) => void = () => {};

  constructor(timers: Timers, longPollsMax: () => number = () => LONG_POLLS_MAX) {
    this.#longPollsMax = longPollsMax;
    this.#timers = timers;
  }

  /** Call before reading state and pass the result to {@link wait}, so that no signal is missed. */
  generation(topic: string): number {
    return this.#generations.get(topic) ?? 0;
  }

  notify(topic: string): void {
    this.onNotify(topic);
    this.#generations.set(topic, this.generation(topic) + 1);
    const waits = this.#waits.get(topic);
    this.#waits.delete(topic);
    for (const wake of waits ?? []) wake();
  }

  /** Resolves at the first signal after generation `sinceGeneration`, after `maxMs`, or on abort. */
  wait(topic: string, sinceGeneration: number, maxMs: number, signal: AbortSignal): Promise<void> {
    const hasChanged = this.generation(topic) !== sinceGeneration;
    if (hasChanged || signal.aborted || this.#isClosed) return Promise.resolve();
    return new Promise((resolve) => {
      const waits = this.#waits.get(topic) ?? new Set();
      this.#waits.set(topic, waits);
      this.#waitsCount += 1;
      const wake = () => {
        if (!isWaiting) return;
        isWaiting = false;
        this.#waitsCount -= 1;
        waits.delete(wake);
        timer.cancel();
        signal.removeEventListener("abort", wake);
        resolve();
      };
      let isWaiting = true;
      const timer = this.#timers.after(maxMs, wake);
      signal.addEventListener("abort", wake, { once: true });
      waits.add(wake);
    });
  }

  /** True during shutdown, and always on Lambda. Streams end instead of waiting. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** If false, a node's poll is answered at once, and the response to a report announces new work. */
  get canHoldPoll(): boolean {
    return !this.#isClosed && this.#waitsCount < this.#longPollsMax();
  }

  /** Ends all current and future waits. */
  close(): void {
    this.#isClosed = true;
    for (const topic of [...this.#waits.keys()]) this.notify(topic);
  }
}

/** Signalled when a cluster's status or events change. */
export const clusterTopic = (clusterId: string): string => `cluster/${clusterId}`;
/** Signalled when a node's commands or configuration change. */
export const nodeTopic = (clusterId: string, nodeId: string): string =>
  `node/${clusterId}/${nodeId}`;

/** The inverse of {@link nodeTopic}; null for other topics. */
export function nodeOfTopic(topic: string): { clusterId: string; nodeId: string } | null {
  const [kind, clusterId = "", nodeId = ""] = topic.split("/");
  return kind === "node" ? { clusterId, nodeId } : null;
}
