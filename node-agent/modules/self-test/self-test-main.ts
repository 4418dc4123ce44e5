/** Exercises the mechanisms that modules rely on, on scratch objects, and prints the results as JSON. */
import { writeSync } from "node:fs";
import { resolve } from "node:path";
import { host } from "../../platform/host.ts";
import { errnoName } from "../../platform/linux/errno.ts";
import { openSystemd } from "../../platform/systemd/unit-control.ts";
import { testMount } from "./mount-step.ts";
import { enterScratchNetwork, testAddress, testFarmRules, testPortRules } from "./network-steps.ts";
import { resultOfError, type SelfTestResult, type Step } from "./results.ts";
import { testUnit } from "./unit-step.ts";

const stateDirectory = resolve(process.argv[2] ?? host.stateDirectory);
host.makePrivateDirectory(stateDirectory);
// A working directory inside a replicated directory would hold up that module's start.
process.chdir("/");
// The steps are short and remove their scratch objects, so they run to their end.
for (const signal of ["SIGINT", "SIGHUP", "SIGTERM"]) process.on(signal, () => undefined);

const results: SelfTestResult[] = [];

async function run(step: Step, test: () => Promise<void>): Promise<void> {
  try {
    await test();
    results.push({ step, outcome: "passed" });
  } catch (cause) {
    results.push(resultOfError(step, cause));
  }
}

const systemd = openSystemd();
if (systemd !== null) await run("Unit", () => testUnit(systemd));

const entered = enterScratchNetwork();
for (const [step, test] of [
  ["Address", testAddress],
  ["PortRules", testPortRules],
  ["FarmRules", testFarmRules],
] as const) {
  if (entered === 0) await run(step, test);
  else {
    const error = `cannot create a network namespace: ${errnoName(entered)}`;
    results.push({ step, outcome: "unknown", error });
  }
}

// Last, because the FUSE server changes this thread's umask and capabilities.
await run("Mount", () => testMount(stateDirectory));
writeSync(1, JSON.stringify(results));
process.exit(0);
