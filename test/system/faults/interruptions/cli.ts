/** `npm run interruptions`: see "Interrupted resyncs" in test/README.md. */
import { Command, InvalidArgumentError, Option } from "commander";
import { describeError } from "#model/shared/describe-error.ts";
import { randomOf } from "../../../../node-agent/storage/resync/testing/random-writer.ts";
import { Enumeration } from "./enumerate.ts";
import { usePrivateMounts } from "./private-mounts.ts";
import { Rig } from "./rig.ts";
import { OPERATIONS, STARTS } from "./workload.ts";

type Options = {
  start?: string[];
  sequence?: string[];
  next?: string;
  short?: boolean;
  sample?: number;
  seed: number;
};

const NAMES = Object.keys(OPERATIONS);
const UP_TO_ONE = [[], ...NAMES.map((name) => [name])];
const UP_TO_TWO = [...UP_TO_ONE, ...NAMES.flatMap((first) => NAMES.map((next) => [first, next]))];

function positive(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError("Use a positive integer.");
  return Number(text);
}

const options = new Command("npm run interruptions --")
  .description("Interrupts resyncs after every message, and checks each retry and fallback.")
  .addOption(new Option("--start <names...>", "only these starts").choices(Object.keys(STARTS)))
  .addOption(new Option("--sequence <operations...>", "only this sequence").choices(NAMES))
  .addOption(
    new Option("--next <operation>", "only this operation before the retry").choices(NAMES),
  )
  .option(
    "--sample <count>",
    "this many random sequences for each start, each with two continuations",
    positive,
  )
  .option("--short", "only sequences of up to one operation")
  .option("--seed <number>", "selects the sample", positive, 1)
  .parse()
  .opts<Options>();

usePrivateMounts();
const random = randomOf(options.seed);

function shuffled(all: string[][]): string[][] {
  const ranked = all.map((sequence) => ({ sequence, rank: random() }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ sequence }) => sequence);
}

function sequences(): string[][] {
  if (options.sequence !== undefined) return [options.sequence];
  const all = options.short ? UP_TO_ONE : UP_TO_TWO;
  return options.sample === undefined ? all : shuffled(all);
}

function continuations(): string[][] {
  if (options.next !== undefined) return [[options.next]];
  return options.sample === undefined ? UP_TO_ONE : shuffled(UP_TO_ONE).slice(0, 2);
}

{
  using rig = new Rig();
  for (const [name, start] of Object.entries(STARTS)) {
    if (options.start?.includes(name) === false) continue;
    const enumeration = new Enumeration(rig, start);
    for (const sequence of sequences()) {
      if (enumeration.counts.sequences === options.sample) break;
      console.error(`${name}: ${sequence.join(", ") || "no operation"}`);
      try {
        enumeration.check(sequence, continuations());
      } catch (error) {
        console.log(
          `FAILED --start ${name} --sequence ${sequence.join(" ")}\n${describeError(error)}`,
        );
        process.exitCode = 1;
      }
    }
    const counts = Object.entries(enumeration.counts).map(([what, count]) => `${count} ${what}`);
    console.log(`${name}: ${counts.join(", ")}`);
  }
}
