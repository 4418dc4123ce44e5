/**
 * At shutdown systemd would stop application units before the modules' stop scripts run. Ordering
 * the agent after them would deadlock: a script's `systemctl stop` would wait for the agent. So each
 * unit has a hold (mirrorfarm-hold@.service), which the agent releases when a script stops the unit.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { commandLineOf, listProcesses } from "../../platform/proc/process-table.ts";
import { systemctl } from "../../platform/systemd/tools.ts";
import { unitName } from "./unit-facts.ts";

const POLL_MS = 200;
const STALLED_POLLS_MAX = 10;

const holdOf = (unit: string): string => `mirrorfarm-hold@${unit}.service`;

/** Errors are ignored: only a packaged agent has the template, and holds expire by themselves. */
const run = async (...args: readonly string[]): Promise<string> =>
  (await systemctl.run(["--no-ask-password", ...args])).stdout;

export async function holdUnits(units: readonly string[]): Promise<void> {
  if (units.length > 0) await run("start", "--no-block", ...units.map(holdOf));
}

/** Has no effect outside a shutdown, when a hold has no process. */
export async function releaseUnits(units: readonly string[]): Promise<void> {
  if (units.length > 0) await run("kill", ...units.map(holdOf));
}

/** The units of each running `systemctl stop`, by process id. `service` runs one too. */
function stopCommands(): ReadonlyMap<number, readonly string[]> {
  const commands = new Map<number, readonly string[]>();
  for (const { processId, command } of listProcesses()) {
    if (command !== "systemctl") continue;
    const words = / (?:stop|disable|mask) (.+)/.exec(commandLineOf(processId))?.[1]?.split(" ");
    const units = words?.filter((word) => !word.startsWith("-")).map(unitName) ?? [];
    if (units.length > 0 && !units.includes("mirrorfarm.service")) commands.set(processId, units);
  }
  return commands;
}

/** Runs from the agent's SIGTERM until its exit. */
export async function releaseUnitsOnRequest(): Promise<never> {
  let stalledPolls = new Map<number, number>();
  for (;;) {
    const previous = stalledPolls;
    stalledPolls = new Map();
    for (const [processId, units] of stopCommands()) {
      await releaseUnits(units);
      if (/ running\s*$/m.test(await run("list-jobs", "--no-legend", ...units))) continue;
      const polls = (previous.get(processId) ?? 0) + 1;
      stalledPolls.set(processId, polls);
      // The command names an alias, or its unit is ordered behind another held unit.
      if (polls >= STALLED_POLLS_MAX) await releaseUnits(["*"]);
    }
    await sleep(POLL_MS, undefined, { ref: false });
  }
}
