import { parseArgs } from "node:util";
import { err, ok, type Result } from "#model/shared/result.ts";
import { FAULT_NAMES, type Plan, SYNC_MODES } from "./swarm.ts";

export type SimOptions = {
  readonly first: number;
  readonly seeds: number;
  readonly hours: number;
  readonly traceFile: string | null;
  readonly onlyFaults: readonly number[] | null;
  readonly onlyKinds: readonly string[] | null;
  readonly sync: Plan["sync"] | null;
  /** Runs these mutants instead of a batch. An empty list selects all of them. */
  readonly mutants: readonly string[] | null;
  readonly hasTieBreaker: boolean;
  readonly isJson: boolean;
  readonly continuesAfterViolation: boolean;
  /** Skips idle time instead of simulating it. */
  readonly skipsIdleTime: boolean;
  readonly shrinks: boolean;
  readonly staleReads: boolean;
  readonly requiresCoverage: boolean;
};

export const USAGE = `usage: npm run sim -- [options]
  --seeds N          number of seeds to run (default: 100; with --seed: 1)
  --seed S           first seed (default: 1)
  --hours H          simulated time with faults, per seed (default: 300 s)
  --all              continue after a violation
  --trace FILE       write every event, one JSON object per line
  --json             print the result as one JSON object
  --kinds A,B        inject only these kinds of faults; cloud announcements (announcedEnd,
                     announcedPause), regionImpaired and machineReplaced occur only when named
  --sync MODE        ${SYNC_MODES.join(", ")} (default: chosen by the seed)
  --tie-breaker      turn the tie-breaker on, and begin each episode with an outage of the witness
  --faults 27,28     inject only these of the seed's faults, as listed after a violation
  --no-shrink        do not minimise the fault list of a violation
  --no-skip          simulate idle time, instead of skipping it in multiples of 40.2 s (the period
                     of the steady state)
  --coverage         fail if a case in test/simulation/sim/coverage.ts did not occur (always from 300 seeds
                     on; the rarest cases from 1,000)
  --eventual         control run with stale witness reads, which must fail
  --mutants [ID ...] plant one bug at a time; exploration or simulation must find each

exit codes: 0 no violation, 1 violation, 2 invalid arguments

kinds of faults: ${FAULT_NAMES.join(" ")}`;

const HOURS = 300 / 3600;
const SEEDS = 100;

/** Returns null for `--help`. An error is a one-line message. */
export function readOptions(args: readonly string[]): Result<SimOptions | null, string> {
  try {
    return validate(parse(args));
  } catch (thrown) {
    // Only the first sentence of Node's message applies to this command.
    return err(thrown instanceof Error ? thrown.message.replace(/\. .*/s, "") : String(thrown));
  }
}

const text = { type: "string" } as const;
const flag = { type: "boolean", default: false } as const;

const parse = (args: readonly string[]) =>
  parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      seeds: text,
      seed: text,
      hours: text,
      trace: text,
      faults: text,
      kinds: text,
      sync: text,
      help: flag,
      mutants: flag,
      json: flag,
      all: flag,
      coverage: flag,
      eventual: flag,
      "tie-breaker": flag,
      "no-skip": flag,
      "no-shrink": flag,
    },
  });

function validate({
  values,
  positionals,
}: ReturnType<typeof parse>): Result<SimOptions | null, string> {
  if (values.help) return ok(null);
  if (positionals.length > 0 && !values.mutants) {
    return err(`what is "${positionals.join(" ")}"? Only --mutants takes names`);
  }
  const onlyKinds = values.kinds?.split(",") ?? null;
  const unknown = onlyKinds?.find((name) => !FAULT_NAMES.includes(name));
  if (unknown !== undefined) return err(`--kinds: there is no kind of fault "${unknown}"`);
  const onlyFaults = values.faults?.split(",").map(Number) ?? null;
  if (onlyFaults?.some((id) => !isCount(id)) === true) {
    return err(`--faults takes numbers with commas between them, not ${values.faults}`);
  }
  const sync = SYNC_MODES.find((mode) => mode === values.sync) ?? null;
  if (values.sync !== undefined && sync === null) {
    return err(`--sync takes one of ${SYNC_MODES.join(", ")}, not ${values.sync}`);
  }
  const first = Number(values.seed ?? 1);
  if (!isCount(first)) return err(`--seed takes a whole number, not ${values.seed}`);
  const seeds = Number(values.seeds ?? (values.seed === undefined ? SEEDS : 1));
  if (!isCount(seeds) || seeds < 1) {
    return err(`--seeds takes a whole number from 1 on, not ${values.seeds}`);
  }
  const hours = Number(values.hours ?? HOURS);
  if (!(hours > 0 && Number.isFinite(hours))) {
    return err(`--hours takes a number above 0, not ${values.hours}`);
  }
  return ok({
    first,
    seeds,
    hours,
    onlyKinds,
    onlyFaults,
    traceFile: values.trace ?? null,
    mutants: values.mutants ? positionals : null,
    hasTieBreaker: values["tie-breaker"],
    isJson: values.json,
    continuesAfterViolation: values.all,
    skipsIdleTime: !values["no-skip"],
    staleReads: values.eventual,
    sync,
    shrinks: !values["no-shrink"] && !values.json,
    requiresCoverage: values.coverage,
  });
}

const isCount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;
