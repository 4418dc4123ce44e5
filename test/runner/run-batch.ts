/** Runs jobs of one stage and selection in one Vitest, which has its own process group. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { resolve } from "node:path";
import { withNiceness } from "../lab/priority.ts";
import { hasShellCheck } from "../setup/shellcheck.ts";
import { emptyResult, type Job, type Result, type Selection } from "./job.ts";
import type { Message } from "./reporter.ts";

export type Batch = readonly [Job, ...Job[]];
type BatchOptions = {
  readonly limitMs: number;
  readonly hasLowPriority: boolean;
  /** Includes the tests that are tagged `long`. */
  readonly isLong: boolean;
  /** The file for the output. Null: the runner's own output. */
  readonly log: string | null;
  /** Called at least once for each job. The last call counts. */
  onResult(job: Job, result: Result): void;
};

const LOW_PRIORITY = withNiceness(5);
const KILL_AFTER_MS = 20_000;
const running = new Set<ChildProcess>();

function signalGroup({ pid }: ChildProcess, signal: NodeJS.Signals): void {
  try {
    if (pid !== undefined) process.kill(-pid, signal);
  } catch {
    // The group has already exited.
  }
}

export function stopBatches(signal: NodeJS.Signals): void {
  for (const child of running) signalGroup(child, signal);
}

function filterOf(selection: Selection, isLong: boolean): readonly string[] {
  if (selection === "core") return ["--tags-filter=!extra && !part && !long"];
  const length = isLong ? "" : " && !long";
  if (selection === "main") return [`--tags-filter=!part${length}`];
  const title = `^${selection.replace(/[^\w ]/g, "\\$&")}( > |$)`;
  return [`--tags-filter=part${length}`, "-t", title];
}

function start(batch: Batch, { hasLowPriority, isLong, log }: BatchOptions): ChildProcess {
  const [{ stage, selection }] = batch;
  const files = batch.map(({ file }) => resolve(file));
  const command =
    stage.name === "check"
      ? ["npm", "run", "--silent", "check"]
      : ["vitest", "run", "--project", stage.name, ...filterOf(selection, isLong), ...files];
  const [program = "", ...args] = [...(hasLowPriority ? LOW_PRIORITY : []), ...command];
  // Never the terminal, which each Vitest would redraw.
  const output = log === null ? "pipe" : openSync(log, "a");
  const child = spawn(program, args, {
    stdio: ["ignore", output, output, "ipc"],
    env: { ...process.env, MIRRORFARM_SELECTION: selection },
    detached: true,
  });
  if (output !== "pipe") closeSync(output);
  for (const stream of [child.stdout, child.stderr])
    stream?.on("data", (text) => process.stdout.write(text));
  return child;
}

export async function runBatch(batch: Batch, options: BatchOptions): Promise<void> {
  const sinceMs = Date.now();
  const child = start(batch, options);
  const results = new Map<Job, Result>();
  const lastTests = new Map<Job, string>();
  child.on("message", (message: Message) => {
    const job = batch.find(({ file }) => file === message.file);
    if (job === undefined) return;
    if ("started" in message) return void lastTests.set(job, message.started);
    results.set(job, message);
    options.onResult(job, message);
  });
  let hang: string | null = null;
  const timer = setTimeout(() => {
    hang = `stopped after ${Math.round(options.limitMs / 60_000)} minutes`;
    signalGroup(child, "SIGTERM");
    setTimeout(() => signalGroup(child, "SIGKILL"), KILL_AFTER_MS).unref();
  }, options.limitMs);
  running.add(child);
  const [[code, signal]] = await Promise.all([once(child, "exit"), once(child, "disconnect")]);
  running.delete(child);
  clearTimeout(timer);

  const wallSeconds = Math.round((Date.now() - sinceMs) / 1000);
  const [first] = batch;
  if (first.stage.name === "check" && code === 0) {
    const skipped = hasShellCheck() ? [] : ["ShellCheck (needs shellcheck)"];
    return options.onResult(first, { ...emptyResult(first), wallSeconds, passed: 1, skipped });
  }
  const unfinished = batch.filter((job) => !results.has(job));
  const isExplained =
    code === 0 ||
    unfinished.length > 0 ||
    [...results.values()].some(({ failures }) => failures.length > 0);
  for (const job of isExplained ? unfinished : batch) {
    const errors = [hang ?? `the process ended with ${signal ?? code}`];
    const failures = [{ name: lastTests.get(job) ?? job.file, errors }];
    options.onResult(job, { ...emptyResult(job), wallSeconds, ...results.get(job), failures });
  }
}
