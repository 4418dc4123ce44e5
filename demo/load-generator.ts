/**
 * Clients that write to the demo application sequentially, through its virtual IP.
 * Acknowledged writes are recorded. A write without a response is unknown: neither a success nor a
 * failure. The client then waits for the service, so that an outage counts only once.
 */

/** An application that stores writes by id, such as the shop's orders. */
export type Application = {
  /** The display name for writes: "orders", "commits". */
  readonly noun: string;
  createClient(): LoadClient;
  /** Null if the application does not respond. */
  storedIds(): Promise<ReadonlySet<string> | null>;
};

export type LoadClient = {
  /** Whether the service responds. */
  isAvailable(): Promise<boolean>;
  write(id: string): Promise<"acknowledged" | "refused" | "unknown">;
  close(): void;
};

export type LoadCounts = {
  readonly acknowledged: number;
  readonly unknown: number;
  readonly refused: number;
  /** Acknowledgements in the last full second. */
  readonly perSecond: number;
  /** Time since the last acknowledgement. */
  readonly silentMs: number;
};

const ACKNOWLEDGED_MAX = 5_000_000;
const PAUSE_MS = 50;

const pause = () => new Promise((resolve) => setTimeout(resolve, PAUSE_MS));

export class LoadGenerator {
  readonly noun: string;
  readonly #acknowledged = new Set<string>();
  readonly #application: Application;
  readonly #runId = Math.random().toString(36).slice(2, 8);
  #unknown = 0;
  #refused = 0;
  #isStopped = false;
  #lastMs = performance.now();
  #rateWindow = { startedMs: performance.now(), count: 0, perSecond: 0 };
  readonly #clientLoops: readonly Promise<void>[];

  constructor(application: Application, clientCount: number) {
    this.noun = application.noun;
    this.#application = application;
    this.#clientLoops = Array.from({ length: clientCount }, (_, n) => this.#runClient(n));
  }

  counts(): LoadCounts {
    return {
      acknowledged: this.#acknowledged.size,
      unknown: this.#unknown,
      refused: this.#refused,
      perSecond: this.#rateWindow.perSecond,
      silentMs: performance.now() - this.#lastMs,
    };
  }

  /** The acknowledged writes that are not stored; null if the application does not respond. */
  async missingIds(): Promise<string[] | null> {
    const acknowledged = [...this.#acknowledged];
    const stored = await this.#application.storedIds();
    return stored && acknowledged.filter((id) => !stored.has(id));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#clientLoops);
  }

  async #runClient(clientIndex: number): Promise<void> {
    const client = this.#application.createClient();
    let isAvailable = false;
    for (let n = 1; !this.#isStopped && this.#acknowledged.size < ACKNOWLEDGED_MAX; n += 1) {
      isAvailable ||= await client.isAvailable();
      if (!isAvailable) {
        await pause();
        continue;
      }
      const id = `${this.#runId}-${clientIndex}-${n}`;
      const outcome = await client.write(id);
      if (outcome === "acknowledged") {
        this.#acknowledge(id);
        continue;
      }
      if (outcome === "unknown") this.#unknown += 1;
      else this.#refused += 1;
      isAvailable = false;
      await pause();
    }
    client.close();
  }

  #acknowledge(id: string): void {
    this.#acknowledged.add(id);
    const nowMs = performance.now();
    // Restart the window after an outage, so that the rate excludes downtime.
    if (nowMs - this.#lastMs > 1000)
      this.#rateWindow = { startedMs: nowMs, count: 0, perSecond: 0 };
    this.#lastMs = nowMs;
    this.#rateWindow.count += 1;
    const tookMs = nowMs - this.#rateWindow.startedMs;
    if (tookMs < 1000) return;
    const perSecond = Math.round((1000 * this.#rateWindow.count) / tookMs);
    this.#rateWindow = { startedMs: nowMs, count: 0, perSecond };
  }
}
