/** Decides which batch starts next, and which failed jobs are repeated. Pure. */
import { isPart, type Job, type Result, runsAlone } from "./job.ts";
import type { Batch } from "./run-batch.ts";
import { STAGES } from "./stages.ts";

export const isBackground = ({ stage }: Job): boolean => stage.backgroundWorkers !== undefined;

function mayStart(job: Job, running: readonly Job[], foregroundMax: number): boolean {
  if (running.length === 0) return true;
  const all = [job, ...running];
  if (all.some(runsAlone)) return false;
  // `npm pack` rebuilds the folder dist, from which the cloud tests run the CLI.
  if (["install", "clouds"].every((name) => all.some(({ stage }) => stage.name === name)))
    return false;
  const background = all.filter(isBackground).length;
  return background <= 1 && all.length - background <= foregroundMax;
}

export function nextBatch(
  queue: readonly Batch[],
  running: readonly Batch[],
  foregroundMax: number,
): Batch | undefined {
  // Parts come last, so that a run finds a broken main path early.
  const rank = ([job]: Batch): number =>
    (Number(isPart(job.selection)) + Number(runsAlone(job))) * STAGES.length +
    STAGES.indexOf(job.stage);
  // `check` mostly uses one core, so the next stage need not wait for it once no test with real leases remains.
  const isOnlyBackground = [...queue, ...running].every(([job]) => isBackground(job));
  const others = running
    .map(([job]) => job)
    .filter(({ stage }) => !(isOnlyBackground && stage.name === "check"));
  return queue
    .toSorted((a, b) => rank(a) - rank(b))
    .find(([job]) => mayStart(job, others, foregroundMax));
}

/** The messages of `waitFor`, Vitest and Playwright. */
const TIMEOUT =
  /^(Error: )?timed out after \d+ ms waiting|^(Test|Hook) timed out|Timeout \d+ms exceeded/;
/** These tests replicate no data and cast no votes. */
const WITHOUT_DATA =
  /^(console|infra|demo\/cloud-emulator)\/|^test\/system\/browser\/(?!playground)/;
/** These replicate no data either, but assert on stores and votes. Their emulators can start slowly. */
const WITH_EMULATORS = /^test\/system\/contract\//;
/** A repetition would hide a hang, a crash or an unhandled error. */
const OUTSIDE_TESTS = /^(stopped after|the process ended|unhandled:)/;
/** More failing files than this indicate a real defect. */
const REPEATED_MAX = 4;

/**
 * A test without replicated data may have failed because the machine was busy. Every other failure is
 * final, a timeout too: copies that never become equal and a node that is never fenced both fail as timeouts.
 */
export function mayRepeat(failed: readonly Result[]): boolean {
  return (
    failed.length <= REPEATED_MAX &&
    failed.every(({ file, failures }) => {
      const errors = failures.flatMap((failure) => failure.errors);
      if (errors.length === 0 || errors.some((text) => OUTSIDE_TESTS.test(text))) return false;
      return (
        WITHOUT_DATA.test(file) ||
        (WITH_EMULATORS.test(file) && errors.every((text) => TIMEOUT.test(text)))
      );
    })
  );
}
