/** Runs jobs side by side, and records each result as it arrives. */
import { randomUUID } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { TIMER_MS_MAX } from "#model/testing/length.ts";
import type { History } from "./history.ts";
import { hasPassed, isPart, type Job, type Result } from "./job.ts";
import type { Options } from "./options.ts";
import { type Batch, runBatch } from "./run-batch.ts";
import { isBackground, nextBatch } from "./schedule.ts";
import { timesOf } from "./summary.ts";

export type Run = { readonly options: Options; readonly history: History; readonly commit: string };

/** A batch counts as hung after this time. */
function limitMsOf({ selection }: Job, { long, rounds = 1 }: Options): number {
  const minutes = selection === "core" ? 40 : 120;
  return Math.min((long ? 600 * rounds : minutes) * 60_000, TIMER_MS_MAX);
}

/** A background stage shares one Vitest, and so do files that are loaded only to count their tests. */
function batchesOf(jobs: readonly Job[]): Batch[] {
  const groups = Map.groupBy(jobs, (job) => {
    const tag = /@module-tag (\w+)/.exec(readFileSync(job.file, "utf8"))?.[1];
    const isEmpty = job.selection === "core" ? tag !== undefined : tag === "part";
    return !isPart(job.selection) && (isBackground(job) || isEmpty)
      ? `${job.stage.name} ${job.selection}`
      : job;
  });
  return [...groups.values()].flatMap(([first, ...rest]): Batch[] =>
    first ? [[first, ...rest]] : [],
  );
}

/** Only a file's result names its parts, because the file must be loaded to find them. */
export const partsOf = (job: Job, result: Result | undefined): readonly Job[] =>
  job.selection === "main" ? (result?.parts ?? []).map((selection) => ({ ...job, selection })) : [];

export async function runJobs(
  jobs: readonly Job[],
  { options, history, commit }: Run,
): Promise<Map<Job, Result>> {
  const results = new Map<Job, Result>();
  const queue = new Set<Batch>();
  const running = new Map<Batch, Promise<void>>();

  function finish(job: Job, result: Result): void {
    const needsParts =
      !results.has(job) && (options.release || options.long || job.stage.suite === "release");
    results.set(job, result);
    if (needsParts) enqueue(partsOf(job, result));
  }

  function enqueue(added: readonly Job[]): void {
    for (const job of added) {
      const pass = options.release && history.passOf(job);
      if (pass) finish(job, { ...pass, stage: job.stage.name });
    }
    for (const batch of batchesOf(added.filter((job) => !results.has(job)))) queue.add(batch);
  }

  async function run(batch: Batch): Promise<void> {
    const [first] = batch;
    const name = [
      first.stage.name,
      ...(batch.length > 1 ? [] : [basename(first.file, ".test.ts")]),
      randomUUID().slice(0, 8),
    ].join("-");
    const log = options.release ? join(options.results, `${name}.log`) : null;
    let keepsLog = false;
    await runBatch(batch, {
      log,
      limitMs: limitMsOf(first, options),
      hasLowPriority: isBackground(first) && !jobs.every(isBackground),
      isLong: options.long === true,
      onResult(job, result) {
        history.add({ ...result, commit, log });
        keepsLog ||= !hasPassed(result);
        if (options.release) console.log(`${timesOf([result])}  ${history.lineOf(job)}`);
        finish(job, result);
      },
    });
    if (log !== null && !keepsLog) rmSync(log);
    running.delete(batch);
  }

  enqueue(jobs);
  while (queue.size + running.size > 0) {
    const next = nextBatch([...queue], [...running.keys()], options.jobs);
    if (next === undefined) await Promise.race(running.values());
    else {
      queue.delete(next);
      running.set(next, run(next));
    }
  }
  return results;
}
