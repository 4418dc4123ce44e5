import { availableParallelism } from "node:os";
import { defaultExclude, defineConfig } from "vitest/config";
import { bound } from "#model/testing/length.ts";
import { StageReporter } from "./test/setup/stage-report.ts";

/** The system tests that `npm test` runs: the mount, and a real failover watched in the browser. */
const SMOKE = ["test/system/posix/serving.test.ts", "test/system/browser/playground.test.ts"];
/** Tests beside the source that need a process of their own: for real mounts, or to mock modules. */
const AGENT = [
  "node-agent/storage/{engine,process}/*.test.ts",
  "node-agent/storage/{offline-changes/repair,repair/repair,verify/comparison}.test.ts",
  "node-agent/tasks/backup/*.test.ts",
  "node-agent/modules/lifecycle/application-evidence.test.ts",
];
/** Their files share a worker's loaded modules, which saves over a second for each. */
const SHARING_MODULES = ["unit", "sim"];
const IS_SUITE = process.env["MIRRORFARM_SUITE"] === "1";

/** One project per stage (test/setup/stages.ts). */
const stage = (name: string, include: string[], testTimeout: number) => ({
  test: {
    name,
    include,
    exclude: [
      ...defaultExclude,
      ...(IS_SUITE && name !== "smoke" ? SMOKE : []),
      ...(name === "unit" ? AGENT : []),
    ],
    ...(SHARING_MODULES.includes(name)
      ? { isolate: false, setupFiles: ["test/setup/restore-globals.ts"] }
      : {}),
    // Vite's module runner turns every imported name into a getter, which slows simulations by a third.
    ...(name === "sim" ? { experimental: { viteModuleRunner: false } } : {}),
    tags: ["extra", "part"].map((tag) => ({ name: tag, timeout: bound(1_800_000) })),
    testTimeout: bound(testTimeout),
    hookTimeout: bound(testTimeout),
    fileParallelism: name in FILES_AT_ONCE,
    maxWorkers: FILES_AT_ONCE[name] ?? 1,
    // The contract tests mostly wait for emulated clouds.
    ...(name === "contract" ? { maxConcurrency: 8 } : {}),
    // Vitest requires separate groups for projects with different worker counts.
    sequence: { groupOrder: FILES_AT_ONCE[name] ?? 1 },
  },
});

/**
 * Test files that run in parallel, by stage; the default is one. Most system tests mainly wait, so
 * two at once take half the time. The simulation is CPU-bound, and gets one file per core.
 */
const FILES_AT_ONCE: Readonly<Record<string, number>> = {
  unit: Math.max(2, availableParallelism() - 1),
  contract: 2,
  sim: 2,
  faults: 2,
  drivers: 2,
  operations: 2,
  systemd: 2,
  agent: 2,
};

/** The file from which test/run.ts reads the test results. */
const reportPath = process.env["MIRRORFARM_STAGE_REPORT"];

if (!process.argv.some((arg) => /^(--tags|unit$)/.test(arg)))
  console.error(
    "Vitest runs whole matrices. For the core only, add --tags-filter '!extra && !part'; for one row, use -t.",
  );

export default defineConfig({
  test: {
    reporters: ["default", ...(reportPath === undefined ? [] : [new StageReporter(reportPath)])],
    projects: [
      stage(
        "unit",
        [
          "{model,functions,node-agent,console,infra,command,demo,packaging}/**/*.test.ts",
          "test/*.test.ts",
          "test/setup/*.test.ts",
          "test/bench/**/*.test.ts",
        ],
        60_000,
      ),
      stage("smoke", SMOKE, 120_000),
      stage("agent", AGENT, 60_000),
      stage("sim", ["test/simulation/**/*.test.ts"], 120_000),
      stage("posix", ["test/system/posix/**/*.test.ts"], 120_000),
      stage("contract", ["test/system/contract/**/*.test.ts"], 60_000),
      stage("lab", ["test/system/lab/**/*.test.ts"], 300_000),
      stage("faults", ["test/system/faults/**/*.test.ts"], 300_000),
      stage("operations", ["test/system/operations/**/*.test.ts"], 300_000),
      stage("drivers", ["test/system/drivers/*.test.ts"], 300_000),
      stage("outside", ["test/system/outside/**/*.test.ts"], 300_000),
      stage("install", ["test/system/install/**/*.test.ts"], 600_000),
      stage("systemd", ["test/system/systemd/**/*.test.ts"], 300_000),
      stage("platforms", ["test/system/platforms/**/*.test.ts"], 1_800_000),
      stage("clouds", ["test/system/clouds/*.test.ts"], 900_000),
      stage("windows", ["test/system/windows/**/*.test.ts"], 300_000),
      stage("soak", ["test/system/soak/**/*.test.ts"], 1_200_000),
      stage("browser", ["test/system/browser/**/*.test.ts"], 120_000),
    ],
  },
});
