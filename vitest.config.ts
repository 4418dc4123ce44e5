import { defaultExclude, defineConfig, type TestProjectConfiguration } from "vitest/config";
import { bound } from "#model/testing/length.ts";
import { jobReporter } from "./test/runner/reporter.ts";
import { STAGES, type Stage } from "./test/runner/stages.ts";

/** Their files share a worker's loaded modules, which saves over a second for each. */
const SHARING_MODULES = ["unit", "integration", "sim"];
/** The time limit of a test outside the core, unless it sets its own. */
const TAGGED_MS_MAX = 900_000;
const POLL_MS_MAX = 30_000;
/** Set by test/run.ts. A Vitest that a test starts has no channel to the runner. */
const selection = process.send && process.env["MIRRORFARM_SELECTION"];

const project = ({
  name,
  include,
  exclude = [],
  testMsMax,
  backgroundWorkers = 2,
}: Stage): TestProjectConfiguration => ({
  test: {
    name,
    include: [...include],
    exclude: [...defaultExclude, ...exclude],
    tags: ["extra", "part", "long"].map((tag) => ({
      name: tag,
      timeout: bound(Math.max(TAGGED_MS_MAX, 3 * testMsMax)),
    })),
    isolate: !SHARING_MODULES.includes(name),
    setupFiles: [
      ...(selection ? ["test/runner/cpu-time.ts"] : []),
      ...(SHARING_MODULES.includes(name) ? ["test/setup/restore-globals.ts"] : []),
      ...(name === "agent" ? ["test/setup/bundled-threads.ts", "test/setup/leaked-files.ts"] : []),
    ],
    // Vite's module runner turns every imported name into a getter, which slows simulations by a third.
    ...(name === "sim" ? { experimental: { viteModuleRunner: false } } : {}),
    // The runner's summary has only a failure's message, in which Chai would write `[ Array(1) ]`.
    chaiConfig: { truncateThreshold: 1_000 },
    // The default of one second is too short for a busy machine.
    expect: { poll: { timeout: POLL_MS_MAX } },
    testTimeout: bound(testMsMax),
    hookTimeout: bound(testMsMax),
    maxWorkers: backgroundWorkers,
    // The contract tests mostly wait for emulated clouds.
    ...(name === "contract" ? { maxConcurrency: 8 } : {}),
    // Vitest requires separate groups for projects with different worker counts.
    sequence: { groupOrder: backgroundWorkers },
  },
});

export default defineConfig({
  test: {
    reporters: ["default", ...(selection ? [jobReporter(selection)] : [])],
    projects: STAGES.filter(({ name }) => name !== "check").map(project),
  },
});
