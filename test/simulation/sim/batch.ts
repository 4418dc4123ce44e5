import { missingOf } from "./coverage.ts";
import { type Outcome, type RunOptions, runPlan } from "./run.ts";
import { shrink } from "./shrink.ts";
import { type Plan, planOf, withTieBreaker } from "./swarm.ts";

export type BatchOptions = {
  readonly first: number;
  readonly seeds: number;
  readonly hours: number;
  readonly stopsAtFirst: boolean;
  /** Skips idle time instead of simulating it. */
  readonly skipsIdleTime: boolean;
  readonly shrinks: boolean;
  readonly staleReads: boolean;
  /** Injects only the planned faults with these ids, to replay a minimised history. */
  readonly onlyFaults: readonly number[] | null;
  /** Plans only faults of these kinds. With null, each seed draws its own kinds. */
  readonly onlyKinds?: readonly string[] | null;
  /** Overrides the sync mode that the seed draws. */
  readonly sync?: Plan["sync"] | null;
  readonly hasTieBreaker?: boolean;
  readonly write?: (line: string) => void;
  readonly log: (text: string) => void;
  /** Called periodically during a long batch. */
  readonly logProgress?: (text: string) => void;
};

export type FoundViolation = {
  readonly invariant: string;
  readonly seed: number;
  readonly text: string;
  readonly replay: string;
};

export type BatchResult = {
  readonly seeds: number;
  readonly violations: readonly FoundViolation[];
  readonly covered: readonly string[];
  readonly missing: readonly string[];
  /** Counts only seeds with a fault and at least 60 operations per hour. */
  readonly clusterHours: number;
  /** Cluster-hours per CPU minute. */
  readonly hoursPerMinute: number;
  readonly eventsPerSecond: number;
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly operations: number;
  readonly faults: number;
};

const OPERATIONS_PER_HOUR_MIN = 60;
const LAST_LINES = 40;
const PROGRESS_MS = 10_000;

/** Runs the seeds in sequence and sums up their outcomes. */
export async function runBatch(options: BatchOptions): Promise<BatchResult> {
  const { first, seeds, hours, log } = options;
  const violations: FoundViolation[] = [];
  const covered = new Set<string>();
  let [simulatedMs, steps, operations, faults, seedsRun] = [0, 0, 0, 0, 0];
  const startedMs = performance.now();
  const startedCpu = process.cpuUsage();
  let progressMs = startedMs;
  for (let seed = first; seed < first + seeds; seed += 1) {
    const outcome = await runPlan(planFor(seed, options), runOptions(options));
    seedsRun += 1;
    for (const label of outcome.covered) covered.add(label);
    steps += outcome.steps;
    operations += outcome.operations;
    faults += outcome.faults;
    const isBusyEnough =
      outcome.operations >= (outcome.simulatedMs / 3_600_000) * OPERATIONS_PER_HOUR_MIN;
    if (isBusyEnough && outcome.faults > 0) simulatedMs += outcome.simulatedMs;
    if (performance.now() - progressMs > PROGRESS_MS) {
      progressMs = performance.now();
      options.logProgress?.(`${seedsRun} of ${seeds} seeds, ${violations.length} violations`);
    }
    if (outcome.violation === null) continue;
    const found = await reportViolation(outcome, options);
    violations.push(found);
    options.logProgress?.(`seed ${seed} breaks ${found.invariant}: ${found.text}`);
    if (options.stopsAtFirst) break;
  }
  const seconds = (performance.now() - startedMs) / 1000;
  const cpu = process.cpuUsage(startedCpu);
  // Rates use CPU time, because other processes may share the core.
  const cpuSeconds = (cpu.user + cpu.system) / 1e6;
  const clusterHours = simulatedMs / 3_600_000;
  const result: BatchResult = {
    seeds: seedsRun,
    violations,
    covered: [...covered].sort(),
    missing: missingOf(covered, seedsRun),
    clusterHours,
    hoursPerMinute: (clusterHours * 60) / cpuSeconds,
    operations,
    faults,
    seconds,
    cpuSeconds,
    eventsPerSecond: steps / cpuSeconds,
  };
  log(
    `${seedsRun} seeds, ${clusterHours.toFixed(1)} cluster-hours in ${seconds.toFixed(1)} s ` +
      `(${cpuSeconds.toFixed(1)} s of a core): ${result.hoursPerMinute.toFixed(0)} hours and ` +
      `${Math.round((result.eventsPerSecond * 60) / 1000)}k events a minute of a core; ` +
      `${operations} operations, ${faults} faults`,
  );
  if (result.missing.length > 0) log(`never seen: ${result.missing.join("; ")}`);
  log(violations.length === 0 ? "no violation" : `${violations.length} violations`);
  return result;

  async function reportViolation(outcome: Outcome, batch: BatchOptions): Promise<FoundViolation> {
    const { violation, seed } = outcome;
    const { invariant, text } = violation ?? { invariant: "BUG", text: "" };
    log(`\nseed ${seed} breaks ${invariant}: ${text}\n${outcome.summary}`);
    for (const line of outcome.last.slice(-LAST_LINES)) log(JSON.stringify(line));
    let only = batch.onlyFaults;
    if (batch.shrinks)
      only = await shrink(planFor(seed, batch), invariant, runOptions({ ...batch }), log);
    const faultsFlag = only === null ? "" : ` --faults ${only.join(",")}`;
    const eventual = batch.staleReads ? " --eventual" : "";
    const kinds = batch.onlyKinds ? ` --kinds ${batch.onlyKinds.join(",")}` : "";
    const sync = batch.sync ? ` --sync ${batch.sync}` : "";
    const tieBreaker = batch.hasTieBreaker ? " --tie-breaker" : "";
    const replay = `npm run sim -- --seed ${seed} --hours ${hours}${sync}${kinds}${tieBreaker}${faultsFlag}${eventual}`;
    log(`replay: ${replay} --trace /tmp/trace.jsonl`);
    return { invariant, seed, text, replay };
  }
}

function planFor(seed: number, options: BatchOptions): Plan {
  const { hours, onlyFaults, onlyKinds, sync, hasTieBreaker } = options;
  const drawn = planOf(seed, hours, onlyKinds ?? null);
  const plan = { ...(hasTieBreaker ? withTieBreaker(drawn) : drawn), sync: sync ?? drawn.sync };
  if (onlyFaults === null) return plan;
  return { ...plan, faults: plan.faults.filter(({ id }) => onlyFaults.includes(id)) };
}

const runOptions = ({ write, skipsIdleTime, staleReads }: BatchOptions): RunOptions => ({
  ...(write === undefined ? {} : { write }),
  skipsIdleTime,
  staleReads,
});
