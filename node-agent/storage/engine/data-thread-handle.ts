/**
 * The main thread's handle on a data thread. It starts the thread, sends it commands, starts resync
 * threads for it, and reports its exit. Every command has a timeout.
 */

import { MessageChannel, type MessagePort, Worker } from "node:worker_threads";
import { err } from "#model/shared/result.ts";
import { LeaseCell } from "../../platform/lease-cell.ts";
import { type RunningTimeout, runningTimeout } from "../../platform/running-timeout.ts";
import type { EngineEvent } from "../engine-port.ts";
import type {
  Command,
  CommandResult,
  DataThreadStart,
  FromDataThread,
  ToDataThread,
} from "./loop-messages.ts";
import { wake } from "./resync-link.ts";
import { ResyncThreads } from "./resync-threads.ts";

const CLOSE_MS_MAX = 5000;
/**
 * Far more than the thread's tables need. With a limit of 2 GiB or more, the default on large
 * machines, V8 lets garbage grow to three times the live heap. Below that, only to the same size.
 */
const HEAP_MB_MAX = 1536;

export type DataThreadOptions = {
  readonly start: Omit<DataThreadStart, "port">;
  readonly onEvent: (event: EngineEvent) => void;
  readonly onFailed: (detail: string) => void;
};

type PendingCommand = {
  readonly settle: (result: CommandResult) => void;
  readonly timer: RunningTimeout;
};

export class DataThread {
  readonly #options: DataThreadOptions;
  readonly #cell: LeaseCell;
  readonly #port: MessagePort;
  readonly #worker: Worker;
  readonly #pendingCommands = new Map<number, PendingCommand>();
  readonly #resyncs = new ResyncThreads((role, reason) => {
    this.post({ kind: "resyncDied", role, reason });
  });
  readonly #exited: Promise<void>;
  #onReady: (isReady: boolean) => void = () => {};
  #nextId = 1;
  #isClosing = false;

  constructor(options: DataThreadOptions) {
    this.#options = options;
    this.#cell = new LeaseCell(options.start.leaseCell);
    const { port1, port2 } = new MessageChannel();
    this.#port = port1;
    const workerData: DataThreadStart = { ...options.start, port: port2 };
    this.#worker = new Worker(new URL("./data-thread.ts", import.meta.url), {
      name: "data",
      workerData,
      transferList: [port2],
      resourceLimits: { maxOldGenerationSizeMb: HEAP_MB_MAX },
    });
    port1.on("message", (message: FromDataThread) => this.#handleMessage(message));
    this.#worker.on("error", (error: unknown) => {
      this.#fail(error instanceof Error ? (error.stack ?? error.message) : String(error));
    });
    this.#exited = new Promise((resolve) => {
      this.#worker.on("exit", () => {
        this.#fail("the data thread exited");
        resolve();
      });
    });
  }

  /** Resolves to true once the loop runs, or to false if it fails to start. */
  ready(): Promise<boolean> {
    return new Promise((resolve) => {
      const timer = runningTimeout(() => resolve(false), this.#cell.commandMs);
      this.#onReady = (isReady) => {
        timer.cancel();
        resolve(isReady);
      };
    });
  }

  expectResync(): void {
    this.#resyncs.expect();
  }

  post(message: ToDataThread, transferred: MessagePort[] = []): void {
    this.#port.postMessage(message, transferred);
    wake(this.#options.start.wakeFd);
  }

  request(command: Command): Promise<CommandResult> {
    const id = this.#nextId;
    this.#nextId += 1;
    return new Promise((settle) => {
      if (this.#isClosing && command.kind !== "close") {
        settle(err({ kind: "threadFailed", detail: "the data thread has exited" }));
        return;
      }
      // Load the resync thread while the nodes negotiate.
      if (command.kind === "startResync" || command.kind === "follow") this.#resyncs.expect();
      const detail = `${command.kind} timed out`;
      const timer = runningTimeout(
        () => this.#settle(id, err({ kind: "threadFailed", detail })),
        this.#cell.commandMs,
      );
      this.#pendingCommands.set(id, { settle, timer });
      this.post({ kind: "command", id, command });
    });
  }

  /** Sends the remaining operations before a graceful close. Times out even if the thread hangs. */
  async sendRest(): Promise<void> {
    await waitAtMost(CLOSE_MS_MAX, this.request({ kind: "sendRest" }));
  }

  /** Ends the loop, which aborts the mounts, and waits a limited time for the thread. */
  async close(): Promise<void> {
    this.#isClosing = true;
    const ended = Promise.all([this.request({ kind: "close" }), this.#exited]);
    // A thread that is blocked on a dead disk cannot be terminated.
    await waitAtMost(CLOSE_MS_MAX, ended);
    await waitAtMost(CLOSE_MS_MAX, this.#resyncs.end());
    for (const id of [...this.#pendingCommands.keys()]) {
      this.#settle(id, err({ kind: "threadFailed", detail: "closed" }));
    }
    this.#port.close();
  }

  #handleMessage(message: FromDataThread): void {
    switch (message.kind) {
      case "ready":
        this.#onReady(true);
        return;
      case "reply":
        this.#settle(message.id, message.result);
        return;
      case "event":
        this.#options.onEvent(message.event);
        return;
      case "startResync":
        this.#resyncs.start(message);
        return;
    }
  }

  #settle(id: number, result: CommandResult): void {
    const pending = this.#pendingCommands.get(id);
    if (pending === undefined) return;
    this.#pendingCommands.delete(id);
    pending.timer.cancel();
    pending.settle(result);
  }

  #fail(detail: string): void {
    this.#onReady(false);
    for (const id of [...this.#pendingCommands.keys()]) {
      this.#settle(id, err({ kind: "threadFailed", detail }));
    }
    if (this.#isClosing) return;
    this.#isClosing = true;
    this.#options.onFailed(detail);
  }
}

async function waitAtMost(timeoutMs: number, promise: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise((resolve) => {
    timer = setTimeout(resolve, timeoutMs);
  });
  await Promise.race([promise, timeout]);
  clearTimeout(timer);
}
