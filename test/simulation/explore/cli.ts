/**
 * `npm run explore`: searches every state within the bounds, and prints the shortest counterexample
 * if an invariant is violated. `USAGE` lists the options and exit codes.
 */
import { parseArgs } from "node:util";
import { DEFAULT_BOUNDS } from "./bounds.ts";
import type { Budget } from "./budgets.ts";
import { counterexampleOf } from "./counterexample.ts";
import { explore } from "./explore.ts";
import { type Coverage, coverageOf, UNEXPLORED } from "./role-events.ts";
import type { SearchResult } from "./search.ts";

const USAGE = `usage: npm run explore -- [options]
  --clocks together|free   one shared clock, or independent ones without the S1 check (default: together)
  --epochs N --crashes N --strays N --lost-replies N --forces N --orders N
                           limits by kind (strays: lost, late or duplicated messages;
                           orders: stops and switchovers)
  --faults N               limit for all faults together (default: 2, or 1 with free clocks);
                           3 needs 12 GB
  --again                  reset the limits whenever the pair has recovered
  --tie-breaker            turn the tie-breaker on, and start in an outage of the witness
  --lost-host              start after the loss of a host with the primary and the witness
  --only                   disable the kinds of faults that are not named
  --depth N                stop at N moves
  --states N               stop after N states
  --cells                  list the pairs of role and event that were not reached
  --json                   print one JSON object

exit codes: 0 complete search, 1 violation, 2 invalid arguments, 3 cut short by --depth or --states`;

const { values } = readArguments();
if (values.help) {
  console.log(USAGE);
  process.exit(0);
}
const hasSharedClock = values.clocks !== "free";
const hasTieBreaker = values["tie-breaker"];
const bounds = DEFAULT_BOUNDS[hasSharedClock ? "together" : "free"];
const kinds = {
  crashes: faultLimit("crashes", bounds.budget.crashes),
  strays: faultLimit("strays", bounds.budget.strays),
  lostReplies: faultLimit("lost-replies", bounds.budget.lostReplies),
  forces: faultLimit("forces", bounds.budget.forces),
  orders: faultLimit("orders", bounds.budget.orders),
};
const sum = Object.values(kinds).reduce((total, count) => total + count, 0);
const budget: Budget = {
  ...kinds,
  faults: numberOption("faults", values.only ? sum : bounds.budget.faults),
};
const startedMs = performance.now();
const seconds = (): number => Math.round((performance.now() - startedMs) / 100) / 10;
const done = await explore({
  hasSharedClock,
  hasTieBreaker,
  isHostLost: values["lost-host"],
  resetsWhenIdle: values.again,
  budget,
  epochsMax: numberOption("epochs", bounds.epochsMax),
  depthMax: numberOption("depth", Number.POSITIVE_INFINITY),
  statesMax: numberOption("states", 60_000_000),
  onProgress: (states, expansions) => {
    const progress = `${expansions} of ${states} states expanded from the first start, ${seconds()} s`;
    if (!values.json && process.stderr.isTTY) process.stderr.write(`\r${progress}\x1b[K`);
  },
});
report(done);
process.exitCode = done.violation !== null ? 1 : done.isComplete ? 0 : 3;

function report(result: SearchResult): void {
  const clocks = hasSharedClock ? "together" : "free";
  const replayOptions = {
    hasSharedClock,
    hasTieBreaker,
    isHostLost: values["lost-host"],
    resetsWhenIdle: values.again,
    budget,
  } as const;
  const coverage = coverageOf(result.roleEvents);
  if (values.json) {
    const counterexample =
      result.violation === null ? null : counterexampleOf(result.violation, replayOptions);
    const statesPerSecond = Math.round(result.states / Math.max(0.1, seconds()));
    const times = { seconds: seconds(), statesPerSecond };
    console.log(
      JSON.stringify({ clocks, budget, ...result, roleEvents: coverage, ...times, counterexample }),
    );
    return;
  }
  const end = result.isComplete ? "search complete" : "search cut short";
  console.log(`clocks ${clocks}, ${JSON.stringify(budget)}`);
  console.log(
    `${result.states} states, ${result.moves} moves, at most ${result.depth} in a row, ` +
      `${seconds()} s: ${end}`,
  );
  const all = coverage.reached.length + coverage.unreached.length;
  console.log(`${coverage.reached.length} of ${all} pairs of role and event were reached`);
  if (result.violation === null) {
    console.log("no invariant was violated");
    if (values.cells) reportUnreached(coverage);
    return;
  }
  console.log(`\nBROKEN  ${result.violation.invariant}\n`);
  for (const line of counterexampleOf(result.violation, replayOptions)) console.log(line);
}

function reportUnreached({ unreached }: Coverage): void {
  console.log("\nnot reached within these bounds:");
  for (const roleEvent of unreached) console.log(`  ${roleEvent}`);
  console.log("\nleft out:");
  for (const line of UNEXPLORED) console.log(`  ${line}`);
}

function faultLimit(name: keyof typeof values, fallback: number): number {
  return numberOption(name, values.only ? 0 : fallback);
}

function numberOption(name: keyof typeof values, fallback: number): number {
  const text = values[name];
  if (typeof text !== "string") return fallback;
  const value = Number(text);
  if (!Number.isInteger(value) || value < 0) fail(`--${name} takes a whole number, not ${text}`);
  return value;
}

function fail(text: string): never {
  console.error(`${text}\n${USAGE}`);
  process.exit(2);
}

function readArguments() {
  const text = { type: "string" } as const;
  try {
    const read = parseArgs({
      options: {
        clocks: text,
        epochs: text,
        crashes: text,
        strays: text,
        "lost-replies": text,
        forces: text,
        orders: text,
        faults: text,
        depth: text,
        states: text,
        again: { type: "boolean", default: false },
        "tie-breaker": { type: "boolean", default: false },
        "lost-host": { type: "boolean", default: false },
        only: { type: "boolean", default: false },
        cells: { type: "boolean", default: false },
        json: { type: "boolean", default: false },
        help: { type: "boolean", default: false },
      },
    });
    const { clocks } = read.values;
    if (clocks !== undefined && clocks !== "free" && clocks !== "together") {
      fail(`--clocks is together or free, not ${clocks}`);
    }
    return read;
  } catch (thrown) {
    return fail(thrown instanceof Error ? thrown.message : String(thrown));
  }
}
