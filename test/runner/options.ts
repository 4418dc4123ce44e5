/** The command line of the test scripts. */
import { Command, InvalidArgumentError, Option } from "commander";
import { git } from "./history.ts";
import type { Job } from "./job.ts";
import { filesOf, SMOKE, STAGES } from "./stages.ts";

export type Options = {
  readonly system?: true;
  readonly release?: true;
  readonly long?: true;
  readonly jobs: number;
  readonly results: string;
  readonly list?: true;
  readonly slice?: number;
  readonly rounds?: number;
  readonly since?: string;
  readonly saveDurations?: true;
  /** Stages, or substrings of paths. */
  readonly names: readonly string[];
};

const HELP = `npm test                check, unit and smoke, or the core of the named stages
npm run test:system     the core of the other stages, and one slice of the rest
npm run test:release    every job that has not yet passed on this commit, without the long tests
npm run test:long       every test, with full matrices, counts and durations`;

const integer =
  (min: number) =>
  (text: string): number => {
    if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= 10_000) return Number(text);
    throw new InvalidArgumentError(`Use a number from ${min} to 10000.`);
  };

const matches = (name: string, { stage, file }: Job): boolean =>
  /[/.]/.test(name) ? file.includes(name) : name === stage.name;

/** One job for each chosen file. */
export function jobsOf({ names, system, release, long }: Options): readonly Job[] {
  const jobs = STAGES.flatMap((stage) => {
    // A stage without a core runs in full when it is named.
    const isWhole = release || long || (stage.suite === "release" && names.length > 0);
    return filesOf(stage).map((file) => ({ stage, file, selection: isWhole ? "main" : "core" }));
  }).filter((job) => {
    if (names.length > 0) return names.some((name) => matches(name, job));
    if (release || long) return true;
    return system
      ? job.stage.suite !== "quick" && !SMOKE.includes(job.file)
      : job.stage.suite === "quick";
  });
  // The files of `smoke` also belong to another stage.
  return jobs.filter((job) => job === jobs.find(({ file }) => file === job.file));
}

export function readOptions(): Options {
  const command = new Command("npm test --")
    .addHelpText("before", `${HELP}\n`)
    .argument(
      "[names...]",
      `a part of a path with / or ., or a stage: ${STAGES.map(({ name }) => name).join(", ")}`,
    )
    .option("--list", "run nothing, and list the jobs; test:release adds where each last passed")
    .option("--jobs <N>", "jobs at once, beside one at a low priority", integer(1), 2)
    .option("--results <folder>", "the folder for results and logs", ".test-results")
    .option(
      "--slice <N>",
      "test:system: this slice instead of the commit's; 0 for none",
      integer(0),
    )
    .option("--since <commit>", "test:release: also accept passes on this commit or a later one")
    .option(
      "--save-durations",
      "test:release: run nothing, and refresh durations.tsv from the results",
    )
    .option("--rounds <N>", "test:long: multiply the counts, or repeat a stage", integer(1))
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2));
  for (const flag of ["--system", "--release", "--long"])
    command.addOption(new Option(flag).hideHelp());
  const options: Options = { ...command.parse().opts<Options>(), names: command.args };
  const { names, since } = options;
  if (options.rounds && !options.long) command.error("--rounds needs npm run test:long");
  if (options.slice !== undefined && !options.system)
    command.error("--slice needs npm run test:system");
  if ((since || options.saveDurations) && !options.release)
    command.error("--since and --save-durations need npm run test:release");
  if (since && git("cat-file", "-e", `${since}^{commit}`) === null)
    command.error(`there is no commit ${since}`);
  for (const name of names)
    if (jobsOf({ ...options, names: [name] }).length === 0)
      command.error(`there is no stage or test file ${name}`);
  return options;
}
