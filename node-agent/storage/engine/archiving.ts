/** Turns a module's archive on and off, on the main thread, which owns the spool's thread. */
import { setTimeout as delay } from "node:timers/promises";
import { MessageChannel, Worker } from "node:worker_threads";
import { WORD } from "../archive/spool-messages.ts";
import type { SpoolStart } from "../archive/spool-thread.ts";
import type { ArchiveOptions, ArchiveState, ReplicatedTree } from "../engine-port.ts";
import type { DataThread } from "./data-thread-handle.ts";

/** A hung state disk must not hold up an unmount. */
const EXIT_MS_MAX = 3_000;

export class Archiving {
  readonly #thread: DataThread;
  readonly #trees: SpoolStart["trees"];
  #words: Int32Array | null = null;
  #exited: Promise<unknown> = Promise.resolve();
  #hasExited = true;

  constructor(thread: DataThread, trees: readonly ReplicatedTree[]) {
    this.#trees = { directories: trees.map(({ path }) => path) };
    this.#thread = thread;
  }

  async set(options: ArchiveOptions | null): Promise<ArchiveState | null> {
    if (this.#words !== null && (options === null || this.#hasExited)) {
      this.#words = null;
      this.#thread.post({ kind: "useSpool", spool: null });
    }
    // Two threads must not write to the spool at once.
    if (options !== null && this.#hasExited) this.#start(options);
    if (this.#words === null) return null;
    Atomics.store(this.#words, WORD.segmentMs, options?.segmentMs ?? 0);
    const result = await this.#thread.request({ kind: "archiveState" });
    const value = result.ok ? result.value : undefined;
    return typeof value === "object" && "log" in value ? value : null;
  }

  /** Call after the data thread has ended. Waits for the last segment. */
  async finish(): Promise<void> {
    await Promise.race([this.#exited, delay(EXIT_MS_MAX, undefined, { ref: false })]);
  }

  #start({ folder, bytesMax }: ArchiveOptions): void {
    const { port1, port2 } = new MessageChannel();
    const words = new Int32Array(new SharedArrayBuffer(8));
    const workerData: SpoolStart = {
      port: port2,
      words,
      folder,
      bytesMax,
      trees: this.#trees,
    };
    const worker = new Worker(new URL("../archive/spool-thread.ts", import.meta.url), {
      name: "spool",
      workerData,
      transferList: [port2],
      resourceLimits: { maxYoungGenerationSizeMb: 4 },
    });
    this.#words = words;
    this.#hasExited = false;
    // The next `set` replaces a failed thread, which ends the log.
    worker.on("error", () => undefined);
    this.#exited = new Promise((resolve) => worker.on("exit", resolve)).then(() => {
      this.#hasExited = true;
    });
    this.#thread.post({ kind: "useSpool", spool: { port: port1, words } }, [port1]);
  }
}
