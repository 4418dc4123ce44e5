/**
 * The test runner; see test/README.md. The last line counts the tests that passed, failed
 * and were left out, or starts with NOT RUN and names what this machine could not run.
 */
import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { whyNoFuse } from "../demo/fuse-check.ts";
import { IS_PRIVILEGED, ROOT_LACKS } from "../node-agent/platform/testing/privileges.ts";
import { createOwnGroup, removeGroups } from "./lab/control-groups.ts";
import { removeAbandonedLabs } from "./lab/lab.ts";
import { currentCommit, History } from "./runner/history.ts";
import { hasPassed, type Job, keyOf, type Result } from "./runner/job.ts";
import { lackOf, type Machine, stagesNotRun } from "./runner/machine.ts";
import { jobsOf, readOptions } from "./runner/options.ts";
import { parseDurations, refreshDurations, slicesOf } from "./runner/rotation.ts";
import { stopBatches } from "./runner/run-batch.ts";
import { partsOf, runJobs } from "./runner/run-jobs.ts";
import { mayRepeat } from "./runner/schedule.ts";
import { filesOf, STAGES } from "./runner/stages.ts";
import { summaryOf } from "./runner/summary.ts";
import { buildProgramIn, sharingIn } from "./setup/shared-builds.ts";

const DURATIONS = join(import.meta.dirname, "runner/durations.tsv");
const durations = parseDurations(readFileSync(DURATIONS, "utf8"));
const options = readOptions();
const commit = currentCommit();
const mode = (["release", "long", "system"] as const).find((name) => options[name]) ?? "test";
const historyPath = join(options.results, `${mode}.jsonl`);
const history = new History(historyPath, commit, options.since);
const run = { options, history, commit };
const machine: Machine = {
  isLinux: process.platform === "linux",
  isPrivileged: IS_PRIVILEGED,
  rootLacks: ROOT_LACKS,
};

/** Puts a slice of the rotation before the core, which starts the longest jobs of a stage first. */
function withSlice(core: readonly Job[]): readonly Job[] {
  // By their names, the stages also have the files whose core runs in `smoke`.
  const names = STAGES.filter(({ suite }) => suite === "system").map(({ name }) => name);
  const candidates = options.names.length > 0 ? core : jobsOf({ ...options, names });
  const slices = slicesOf(candidates, durations);
  if (options.slice === 0 || slices.length === 0) return core;
  const at = (options.slice ? options.slice - 1 : Number.parseInt(commit, 16)) % slices.length;
  const slice = slices[at] ?? [];
  console.log([`--slice ${at + 1} of ${slices.length}:`, ...slice.map(keyOf)].join("\n  "));
  return [...slice, ...core.filter(({ file }) => !slice.some((job) => keyOf(job) === file))];
}

function installPackagesOf(jobs: readonly Job[]): void {
  const stages = jobs.flatMap(({ stage, selection }) => {
    if (stage.name !== "smoke") return stage.name;
    if (selection !== "core") return ["posix", "browser"];
    // Both files of `smoke` mount, so without FUSE nothing would use Chromium.
    return whyNoFuse() === null ? stage.name : [];
  });
  const setup = join(import.meta.dirname, "../packaging/setup.mjs");
  execFileSync(process.execPath, [setup, "--stages", ...new Set(stages)], { stdio: "inherit" });
}

async function prepare(jobs: readonly Job[]): Promise<void> {
  mkdirSync(options.results, { recursive: true });
  if (!options.release) rmSync(historyPath, { force: true });
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => {
      stopBatches(signal);
      console.log(`\ninterrupted${options.release ? "; the same command resumes the run" : ""}`);
      process.exit(1);
    });
  }
  const shared = mkdtempSync(join(tmpdir(), "mirrorfarm-builds-"));
  const group = createOwnGroup(basename(shared));
  process.on("exit", () => {
    rmSync(shared, { recursive: true, force: true, maxRetries: 3 });
    if (group !== null) removeGroups(group);
  });
  Object.assign(process.env, sharingIn(shared), {
    MIRRORFARM_TEST_CGROUP: group ?? "",
    MIRRORFARM_LONG: options.long ? "1" : "",
    MIRRORFARM_ROUNDS: String(options.rounds ?? ""),
  });
  // Module scripts in a lab may run the shared program as another user.
  chmodSync(shared, 0o755);
  if (!jobs.some(({ stage }) => stage.needsRoot)) return;
  await removeAbandonedLabs();
  await buildProgramIn(shared);
}

/** Replaces the results of the jobs that pass when they run alone, and returns their first results. */
async function repeatAlone(results: Map<Job, Result>): Promise<readonly Result[]> {
  const failed = new Map([...results].filter(([, { failures }]) => failures.length > 0));
  if (options.release || options.long || !mayRepeat([...failed.values()])) return [];
  const unsteady: Result[] = [];
  for (const [job, first] of failed) {
    console.log(`\n--- once more, alone: ${keyOf(job)} ---`);
    const second = (await runJobs([job], run)).get(job);
    if (second === undefined || !hasPassed(second)) continue;
    results.set(job, second);
    unsteady.push(first);
  }
  return unsteady;
}

async function runAll(chosen: readonly Job[]): Promise<boolean> {
  const jobs = chosen.filter((job) => lackOf(job, machine) === null);
  if (machine.isLinux) installPackagesOf(jobs);
  await prepare(jobs);
  const first = await runJobs(jobs, run);
  const unsteady = await repeatAlone(first);
  const results = [...first.values()];
  const repeated = jobs.filter(({ stage }) => !stage.scalesWithRounds);
  for (let round = 1; round < (options.rounds ?? 1); round += 1)
    results.push(...(await runJobs(repeated, run)).values());
  const isComplete = !options.release || reportRelease(chosen);
  console.log(
    `\n${(process.uptime() / 60).toFixed(1)} minutes; each file's times are in ${historyPath}`,
  );
  console.log(summaryOf(results, unsteady, stagesNotRun(chosen, machine), machine).join("\n"));
  return isComplete && results.every(({ failures }) => failures.length === 0);
}

const withKnownParts = (jobs: readonly Job[]): readonly Job[] =>
  jobs.flatMap((job) => [job, ...partsOf(job, history.of(job).at(-1))]);

/** Returns whether every job has passed. */
function reportRelease(chosen: readonly Job[]): boolean {
  const jobs = withKnownParts(chosen);
  const passed = jobs.filter((job) => history.passOf(job)).length;
  console.log(
    ["\nstate    last passed on    job", ...jobs.map((job) => history.lineOf(job))].join("\n"),
  );
  console.log(
    `${passed} of ${jobs.length} jobs have passed ${options.since ? `since ${options.since}` : `on ${commit}`}`,
  );
  return passed === jobs.length;
}

async function main(): Promise<boolean> {
  const rotates = options.system && (options.names.length === 0 || options.slice !== undefined);
  const jobs = rotates ? withSlice(jobsOf(options)) : jobsOf(options);
  if (options.saveDurations) {
    const passes = withKnownParts(jobs).flatMap((job) => history.of(job).findLast(hasPassed) ?? []);
    writeFileSync(DURATIONS, refreshDurations(durations, passes, STAGES.flatMap(filesOf)));
    return true;
  }
  if (!options.list) return await runAll(jobs);
  if (options.release) return reportRelease(jobs);
  for (const { stage, file, selection } of jobs)
    console.log(`${stage.name.padEnd(10)} ${file} (${selection})`);
  return true;
}

const code = (await main()) ? 0 : 1;
// A test's leftover process may hold a pipe open, so the runner exits once its own output is written.
process.stdout.write("", () => process.exit(code));
