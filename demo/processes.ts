import { type ChildProcess, spawn } from "node:child_process";
import { openSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { PROGRAM_MS_MAX } from "#model/shared/time-limits.ts";
import { environmentOf, listProcesses, signal } from "../node-agent/platform/proc/process-table.ts";

/** A process that waits for a frozen FUSE mount survives SIGKILL until the mount's server exits. */
const KILL_MS_MAX = 5_000;

export type StartOptions = {
  readonly args: readonly string[];
  readonly logFile: string;
  readonly environment?: Readonly<Record<string, string>>;
  /** Collects standard output until its first full line. */
  readonly readsFirstLine?: boolean;
};

export class ManagedProcess {
  readonly #child: ChildProcess;
  /** Unix milliseconds. */
  readonly startedAtMs = Date.now();
  readonly firstLine: Promise<string>;
  readonly ended: Promise<void>;

  constructor(options: StartOptions) {
    const log = openSync(options.logFile, "a");
    const [command = "false", ...rest] = options.args;
    this.#child = spawn(command, rest, {
      stdio: ["ignore", options.readsFirstLine === true ? "pipe" : log, log],
      // A separate process group, so that Ctrl-C reaches only the supervisor, which stops the
      // children gracefully.
      detached: true,
      env: { ...process.env, ...options.environment },
    });
    const line = Promise.withResolvers<string>();
    const ended = Promise.withResolvers<void>();
    this.firstLine = line.promise;
    this.ended = ended.promise;
    // Not every caller awaits the first line.
    line.promise.catch(() => undefined);
    const timer = setTimeout(
      () =>
        line.reject(
          new Error(`timed out waiting for output from ${command}; see ${options.logFile}`),
        ),
      PROGRAM_MS_MAX,
    );
    let text = "";
    this.#child.stdout?.setEncoding("utf8").on("data", (part: string) => {
      text += part;
      const end = text.indexOf("\n");
      if (end >= 0) line.resolve(text.slice(0, end));
    });
    this.#child.on("exit", (code) => {
      clearTimeout(timer);
      line.reject(new Error(`${command} exited with status ${code}; see ${options.logFile}`));
      ended.resolve();
    });
    this.#child.on("error", (error) => {
      line.reject(error);
      ended.resolve();
    });
    void line.promise.then(() => clearTimeout(timer)).catch(() => undefined);
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** Returns the exit code. Kills the process if it runs longer than `limitMs`. */
  async result(limitMs: number): Promise<number | null> {
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), limitMs);
    await this.ended;
    clearTimeout(timer);
    return this.#child.exitCode;
  }

  async stop(limitMs: number): Promise<void> {
    if (!this.isRunning) return;
    this.#child.kill("SIGTERM");
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), limitMs);
    await Promise.race([this.ended, sleep(limitMs + KILL_MS_MAX, null, { ref: false })]);
    clearTimeout(timer);
  }
}

/**
 * The processes with this environment entry, and their descendants. Descendants are found by
 * parent, because PostgreSQL's children overwrite their environment with their title.
 */
function processesWith(environmentEntry: string): readonly number[] {
  const others = listProcesses().filter(({ processId }) => processId !== process.pid);
  const parents = new Map(others.map(({ processId, parentId }) => [processId, parentId]));
  const found = new Set(
    [...parents.keys()].filter((id) => environmentOf(id).includes(environmentEntry)),
  );
  for (let before = -1; before !== found.size;) {
    before = found.size;
    for (const [id, parent] of parents) if (found.has(parent)) found.add(id);
  }
  return [...found];
}

const KILL_ROUNDS_MAX = 20;

/**
 * Simulates a machine crash. All processes are stopped first, so that none reacts to another's
 * death.
 */
export async function killAll(environmentEntry: string): Promise<void> {
  for (let round = 0; round < KILL_ROUNDS_MAX; round += 1) {
    const ids = processesWith(environmentEntry);
    if (ids.length === 0) return;
    for (const id of ids) signal(id, "SIGSTOP");
    for (const id of ids) signal(id, "SIGKILL");
    await new Promise((resolve) => setTimeout(resolve, 25));
  }
}
