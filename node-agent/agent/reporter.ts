import type { NodeReport, NodeReportAnswer } from "#model/contract/agent/report.ts";
import { type ControlPlaneClient, describeFailure } from "../cluster/control-plane/client.ts";
import type { ReachabilityWatch } from "../cluster/control-plane/reachability-watch.ts";
import { controlPlaneBackoff } from "../platform/backoff.ts";
import type { EventOutbox } from "./event-outbox.ts";

export type ReporterOptions = {
  readonly client: Pick<ControlPlaneClient, "report">;
  readonly events: Pick<EventOutbox, "confirm" | "hasWaiting">;
  /** The node's current state, with the events that the control plane has not confirmed. */
  report(): Promise<NodeReport>;
  onResponse?(response: NodeReportAnswer): void;
  /** Randomises a delay, so that many nodes do not retry at the same moment. */
  jitter(durationMs: number): number;
  readonly reachability: Pick<ReachabilityWatch, "noteSuccess" | "noteFailure">;
  log(text: string): void;
};

const DEBOUNCE_MS = 40;
const FLUSH_MS_MAX = 3_000;

/**
 * Sends the node's state to the control plane: promptly after a change, and otherwise at the interval
 * that the control plane requests. Only one report is in flight, so that reports arrive in order.
 */
export class Reporter {
  readonly #options: ReporterOptions;
  readonly #backoff = controlPlaneBackoff();
  #timer: NodeJS.Timeout | null = null;
  #dueMs = Number.POSITIVE_INFINITY;
  /** The end of the backoff. Changes do not shorten it, to spare an overloaded control plane. */
  #notBeforeMs = 0;
  #isReporting = false;
  #scheduledReport: Promise<void> | null = null;
  #isStopped = false;
  readonly #flushes = new Set<() => void>();

  constructor(options: ReporterOptions) {
    this.#options = options;
  }

  /** Schedules a report after a change. Changes in quick succession share one report. */
  soon(): void {
    this.#schedule(DEBOUNCE_MS);
  }

  /** Resolves once a report begun after this call has been sent or has failed, or at a limit. */
  async flush(): Promise<void> {
    if (this.#isStopped) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const limit = setTimeout(resolve, FLUSH_MS_MAX);
    this.#flushes.add(resolve);
    this.#schedule(0);
    await promise;
    clearTimeout(limit);
    this.#flushes.delete(resolve);
  }

  /** Stops scheduled reports. `now` can still send a final one. */
  stop(): void {
    this.#isStopped = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
  }

  /** Sends a last report, after the one in flight. */
  async finish(): Promise<void> {
    this.stop();
    const { promise, resolve } = Promise.withResolvers<void>();
    const limit = setTimeout(resolve, FLUSH_MS_MAX);
    await Promise.race([this.#scheduledReport, promise]);
    clearTimeout(limit);
    await this.now();
  }

  async now(): Promise<void> {
    const { client, events, log, report, jitter, reachability } = this.#options;
    this.#isReporting = true;
    const flushes = [...this.#flushes];
    try {
      const sent = await report();
      const response = await client.report(sent);
      if (response.ok) {
        this.#options.onResponse?.(response.value);
        events.confirm(sent.events);
        reachability.noteSuccess();
        this.#backoff.reset();
        this.#schedule(events.hasWaiting ? DEBOUNCE_MS : response.value.nextReportMs);
      } else {
        const pauseMs = jitter(this.#backoff.next());
        if (this.#backoff.shouldLog) log(`D report: ${describeFailure(response.error)}`);
        this.#notBeforeMs = performance.now() + pauseMs;
        reachability.noteFailure(response.error);
        this.#schedule(pauseMs);
      }
    } finally {
      this.#isReporting = false;
      for (const resolve of flushes) resolve();
    }
  }

  #schedule(delayMs: number): void {
    if (this.#isStopped) return;
    const nowMs = performance.now();
    const dueMs = Math.max(nowMs + delayMs, this.#notBeforeMs);
    if (dueMs >= this.#dueMs) return;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#dueMs = dueMs;
    this.#timer = setTimeout(() => {
      this.#dueMs = Number.POSITIVE_INFINITY;
      if (this.#isReporting) this.#schedule(DEBOUNCE_MS);
      else this.#scheduledReport = this.now();
    }, dueMs - nowMs);
  }
}
