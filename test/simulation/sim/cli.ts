/**
 * `npm run sim` runs a batch of seeds (see options.ts for the flags). It exits with 1 if a checker
 * reports a violation, or if the batch misses a required case of coverage.ts.
 */
import { closeSync, openSync, writeSync } from "node:fs";
import { reportMutants } from "../mutants/report-mutants.ts";
import { runBatch } from "./batch.ts";
import { readOptions, type SimOptions, USAGE } from "./options.ts";

/** Batches of this size must cover every required case. About 150 seeds usually do. */
const FULL_COVERAGE_SEEDS = 300;

function exitWithUsageError(text: string): never {
  console.error(`sim: ${text} (--help names all options)`);
  process.exit(2);
}

function openTrace(path: string): number {
  try {
    return openSync(path, "w");
  } catch (thrown) {
    return exitWithUsageError(
      `--trace: ${thrown instanceof Error ? thrown.message : String(thrown)}`,
    );
  }
}

async function simulate(options: SimOptions): Promise<number> {
  const trace = options.traceFile === null ? null : openTrace(options.traceFile);
  const result = await runBatch({
    first: options.first,
    seeds: options.seeds,
    hours: options.hours,
    stopsAtFirst: !options.continuesAfterViolation,
    skipsIdleTime: options.skipsIdleTime,
    shrinks: options.shrinks,
    staleReads: options.staleReads,
    onlyKinds: options.onlyKinds,
    onlyFaults: options.onlyFaults,
    sync: options.sync,
    hasTieBreaker: options.hasTieBreaker,
    ...(trace === null ? {} : { write: (line) => void writeSync(trace, `${line}\n`) }),
    log: (text) => {
      if (!options.isJson) console.log(text);
    },
    logProgress: (text) => console.error(text),
  });
  if (trace !== null) closeSync(trace);
  const requiresCoverage = options.requiresCoverage || result.seeds >= FULL_COVERAGE_SEEDS;
  if (options.isJson) console.log(JSON.stringify(result));
  return result.violations.length > 0 || (requiresCoverage && result.missing.length > 0) ? 1 : 0;
}

const read = readOptions(process.argv.slice(2));
if (!read.ok) exitWithUsageError(read.error);
if (read.value === null) {
  console.log(USAGE);
  process.exit(0);
}
if (read.value.mutants === null) process.exit(await simulate(read.value));
const missed = await reportMutants(read.value.mutants, read.value.isJson);
if (!missed.ok) exitWithUsageError(missed.error);
process.exit(Math.min(1, missed.value));
