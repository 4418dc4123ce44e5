import { Worker } from "node:worker_threads";
import type { ResyncSpec } from "./resync-link.ts";
import type { ThreadStart } from "./thread-job.ts";

/** A preloaded thread that gets no job within this time is terminated. */
const IDLE_MS_MAX = 30_000;
/** The longest wait for a thread to load before it is terminated. */
const LOAD_MS_MAX = 3_000;

/** Starts resync and verification threads for a data thread, which has no event loop to do so. */
export class ResyncThreads {
  readonly #onDied: (role: ResyncSpec["role"], reason: string) => void;
  /** Null for a spare thread, which is waiting for a job. */
  readonly #roles = new Map<Worker, ResyncSpec["role"] | null>();
  readonly #loaded = new WeakMap<Worker, Promise<unknown>>();

  constructor(onDied: (role: ResyncSpec["role"], reason: string) => void) {
    this.#onDied = onDied;
  }

  /** Preloads a thread, because loading takes longer than many resyncs. */
  expect(): void {
    if (this.#idleThread() !== null) return;
    const worker = this.#load("resync");
    const end = (): void => {
      if (this.#roles.get(worker) !== null) return;
      this.#roles.delete(worker);
      void this.#terminate(worker);
    };
    setTimeout(end, IDLE_MS_MAX).unref();
  }

  start(start: ThreadStart<ResyncSpec>): void {
    const { role } = start.spec;
    const isResync = role === "source" || role === "target";
    const worker = isResync
      ? (this.#idleThread() ?? this.#load("resync"))
      : this.#load("comparison");
    this.#roles.set(worker, role);
    worker.postMessage(start, [start.port]);
  }

  async end(): Promise<void> {
    await Promise.all([...this.#roles.keys()].map((worker) => this.#terminate(worker)));
  }

  /** Ending a thread while it loads koffi aborts the whole process. */
  async #terminate(worker: Worker): Promise<void> {
    const timeout = new Promise((resolve) => setTimeout(resolve, LOAD_MS_MAX).unref());
    const hasTimedOut = (await Promise.race([this.#loaded.get(worker), timeout])) === undefined;
    // A spare has no job that must stop, so it is left to its timer.
    if (hasTimedOut && this.#roles.get(worker) === null) worker.unref();
    else await worker.terminate();
  }

  #idleThread(): Worker | null {
    for (const [worker, role] of this.#roles) if (role === null) return worker;
    return null;
  }

  #load(kind: "resync" | "comparison"): Worker {
    const worker = new Worker(new URL(`./${kind}-thread.ts`, import.meta.url));
    this.#roles.set(worker, null);
    const loaded = new Promise((resolve) => worker.once("message", resolve).once("exit", resolve));
    this.#loaded.set(worker, loaded);
    worker.on("error", (error: unknown) => {
      const role = this.#roles.get(worker) ?? null;
      this.#roles.delete(worker);
      if (role !== null) this.#onDied(role, error instanceof Error ? error.message : String(error));
    });
    worker.on("exit", () => this.#roles.delete(worker));
    return worker;
  }
}
