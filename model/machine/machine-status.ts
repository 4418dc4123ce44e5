/** The state inside a machine, from the file that its checker writes. */

import { UNITS_REPORTED_MAX } from "../contract/status/machine.ts";
import type { ModuleConfig } from "../module/config.ts";
import { settingOf } from "../module/variables.ts";
import { type ModuleAndNode, newProblem, type Problem } from "../problems/problem.ts";
import { type GrowthLimit, isDiskLow } from "./disk-growth.ts";
import { areListsOutdated, type Inside, securityUpdatesText, spaceText } from "./inside-text.ts";

export const isMachine = (config: Pick<ModuleConfig, "user">): boolean =>
  settingOf(config, "MACHINE_IMAGE") !== null;

/** False for the template of release 0.6.0, whose own scripts run its machine. */
export const hasMachineRuntime = (config: Pick<ModuleConfig, "user">): boolean =>
  isMachine(config) && settingOf(config, "MACHINE_LINK") !== null;

/** The `exec` of a machine's two checkers, which run in the agent. */
export const MACHINE_CHECKER = "built-in";

/** Holds the running machine's status and namespaces. */
export const machineDirectory = (moduleId: string): string => `/run/mirrorfarm-${moduleId}.machine`;

export const machineStatusText = (
  disk: readonly number[],
  failedUnits: readonly string[],
): string =>
  `disk ${disk.join(" ")}\n${failedUnits
    .slice(0, UNITS_REPORTED_MAX)
    .map((unit) => `failed ${unit}\n`)
    .join("")}`;

/** Null unless the text has the disk's figures. */
export function parseMachineStatus(text: string): Inside | null {
  const disk = /^disk (\d+(?: \d+){2,4})$/mu.exec(text);
  if (disk === null) return null;
  const [blockBytes = 0, blocks = 0, freeBlocks = 0, inodes, freeInodes] = (disk[1] ?? "")
    .split(" ")
    .map(Number);
  const failed = [...text.matchAll(/^failed ([!-~]{1,255})$/gmu)].map(([, unit = ""]) => unit);
  return {
    sizeBytes: blocks * blockBytes,
    freeBytes: freeBlocks * blockBytes,
    ...(inodes !== undefined && { inodes, freeInodes }),
    failedUnits: failed.slice(0, UNITS_REPORTED_MAX),
  };
}

export function machineProblems(
  names: ModuleAndNode,
  inside: Inside,
  limit: GrowthLimit | undefined,
  nowMs: number,
): Problem[] {
  const { failedUnits, securityUpdates: updates } = inside;
  const problems: Problem[] = [];
  if (failedUnits.length > 0) {
    const text = `failed in the machine: ${failedUnits.join(", ")}`;
    problems.push(newProblem("machineUnitFailed", text, names));
  }
  if (isDiskLow(inside, limit)) {
    const cause = limit === undefined ? "" : `, and cannot grow further: ${limit.cause}`;
    problems.push(
      newProblem("machineDiskLow", `the machine's disk has ${spaceText(inside)}${cause}`),
    );
  }
  if (updates !== undefined && (updates.count > 0 || areListsOutdated(updates, nowMs))) {
    const text = `pending security updates in the machine: ${securityUpdatesText(updates, nowMs)}`;
    problems.push(newProblem("machineUpdatesPending", text));
  }
  return problems;
}
