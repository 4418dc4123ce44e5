/** The state inside a machine, from the file that its checker writes. */
import { type MachineFacts, UNITS_REPORTED_MAX } from "../contract/status/machine.ts";
import type { ModuleConfig } from "../module/config.ts";
import { settingOf } from "../module/variables.ts";
import { newProblem, type Problem } from "../problems/problem.ts";
import { bytesText } from "../shared/quantity-text.ts";

type Inside = NonNullable<MachineFacts["inside"]>;

const FREE_SHARE_MIN = 0.05;
const GIB = 2 ** 30;

export const isMachine = (config: Pick<ModuleConfig, "user">): boolean =>
  settingOf(config, "MACHINE_IMAGE") !== null;

/** False for the template of release 0.6.0, whose own scripts run its machine. */
export const hasMachineRuntime = (config: Pick<ModuleConfig, "user">): boolean =>
  isMachine(config) && settingOf(config, "MACHINE_LINK") !== null;

/** The `exec` of a machine's two checkers, which run in the agent. */
export const MACHINE_CHECKER = "built-in";

/** The failure of the checker `machine` after a `poweroff`. */
export const MACHINE_STOPPED = "the machine has stopped";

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
  const disk = /^disk (\d+) (\d+) (\d+)$/mu.exec(text);
  if (disk === null) return null;
  const [blockBytes = 0, blocks = 0, freeBlocks = 0] = disk.slice(1).map(Number);
  const failed = [...text.matchAll(/^failed ([!-~]{1,255})$/gmu)].map(([, unit = ""]) => unit);
  return {
    sizeBytes: blocks * blockBytes,
    freeBytes: freeBlocks * blockBytes,
    failedUnits: failed.slice(0, UNITS_REPORTED_MAX),
  };
}

const spaceText = ({ freeBytes, sizeBytes }: Inside): string =>
  `${bytesText(freeBytes)} of ${bytesText(sizeBytes)} free`;

export const insideText = (inside: Inside, networkMode: MachineFacts["networkMode"]): string =>
  `${spaceText(inside)}; failed units: ${inside.failedUnits.join(", ") || "none"}${networkMode ? `; ${networkMode} mode` : ""}`;

export function machineProblems(moduleId: string, nodeId: string, inside: Inside): Problem[] {
  const { failedUnits, freeBytes, sizeBytes } = inside;
  const size = `${Math.ceil((1.5 * sizeBytes) / GIB)}G`;
  const failed = `failed in the machine: ${failedUnits.join(", ")}`;
  const low = `the machine's disk has ${spaceText(inside)}`;
  return [
    ...(failedUnits.length > 0
      ? [newProblem("machineUnitFailed", failed, { moduleId, nodeId })]
      : []),
    ...(freeBytes < FREE_SHARE_MIN * sizeBytes
      ? [newProblem("machineDiskLow", low, { moduleId, nodeId, size })]
      : []),
  ];
}
