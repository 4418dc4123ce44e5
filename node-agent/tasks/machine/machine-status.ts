/** Adds the state inside a machine to its module's report. The agent never touches the machine's disk. */
import { existsSync, statSync } from "node:fs";
import {
  machineDirectory,
  machineProblems,
  parseMachineStatus,
} from "#model/machine/machine-status.ts";
import { settingOf } from "#model/module/variables.ts";
import { isServing } from "#model/states/lifecycle.ts";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import { reportedProblems } from "../../platform/reports/problem-list.ts";
import type { NodeTask } from "../node-task.ts";

/** The checker writes the file every 10 s. */
const AGE_MS_MAX = 60_000;

function recentStatus(moduleId: string): string {
  const path = `${machineDirectory(moduleId)}/status`;
  const writtenAtMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  return Math.abs(Date.now() - writtenAtMs) < AGE_MS_MAX ? readOrEmpty(path) : "";
}

export const machineStatusTask = (nodeId: string): NodeTask => ({
  moduleReport({ moduleId, state, problems = [] }, { installed }) {
    const image = settingOf(installed.config, "MACHINE_IMAGE");
    if (image === null) return {};
    const machine = { image, isRunning: existsSync(`${machineDirectory(moduleId)}/cgroup`) };
    const inside = isServing(state) ? parseMachineStatus(recentStatus(moduleId)) : null;
    if (inside === null) return { machine };
    const found = machineProblems(moduleId, nodeId, inside);
    return { machine: { ...machine, inside }, problems: reportedProblems([...problems, ...found]) };
  },
});
