/** Adds the state inside a machine to its module's report. A report never waits for the machine's disk. */

import { existsSync, statSync } from "node:fs";
import type { MachineFacts } from "#model/contract/status/machine.ts";
import {
  hasMachineRuntime,
  machineDirectory,
  machineProblems,
  parseMachineStatus,
} from "#model/machine/machine-status.ts";
import { settingOf } from "#model/module/variables.ts";
import { isServing } from "#model/states/lifecycle.ts";
import { readPlan } from "../../modules/machine/network/namespaces.ts";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import { reportedProblems } from "../../platform/reports/problem-list.ts";
import type { NodeTask } from "../node-task.ts";
import { PendingUpdates } from "../packages/pending-updates.ts";
import { packageStamp } from "../system/package-database.ts";
import { stampOfPaths } from "../system/stamps.ts";
import type { MachineDisks } from "./disk/machine-disks.ts";

/** The checker writes the file every 10 s. */
const AGE_MS_MAX = 60_000;
const UNIT_FOLDERS = ["/usr/local/lib/systemd/system", "/etc/systemd/system"];

function recentStatus(moduleId: string): string {
  const path = `${machineDirectory(moduleId)}/status`;
  const writtenAtMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  return Math.abs(Date.now() - writtenAtMs) < AGE_MS_MAX ? readOrEmpty(path) : "";
}

export function machineStatusTask(
  nodeId: string,
  disks: MachineDisks,
  onChanged: () => void,
): NodeTask {
  const updates = new Map<string, PendingUpdates>();
  return {
    /** A start needs the machine's unit and packages. */
    async inputStamp({ installed: { config } }) {
      if (!hasMachineRuntime(config)) return null;
      return `${stampOfPaths(UNIT_FOLDERS)} ${await packageStamp()}`;
    },
    moduleReport({ moduleId, state, problems = [] }, module) {
      const image = settingOf(module.installed.config, "MACHINE_IMAGE");
      if (image === null) return {};
      const plan = readPlan(moduleId);
      const { hasDisk, limit } = disks.factsOf(module);
      const machine: MachineFacts = {
        image,
        hasDisk,
        isRunning: existsSync(`${machineDirectory(moduleId)}/cgroup`),
        ...(plan !== null && { networkMode: plan.lan === null ? "routed" : "direct" }),
      };
      const status = isServing(state) ? parseMachineStatus(recentStatus(moduleId)) : null;
      if (status === null) return { machine };
      const securityUpdates = updates
        .getOrInsertComputed(moduleId, () => new PendingUpdates(moduleId, onChanged))
        .read();
      const inside = { ...status, securityUpdates };
      const found = machineProblems({ moduleId, nodeId }, inside, limit, Date.now());
      return {
        machine: { ...machine, inside },
        problems: reportedProblems([...problems, ...found]),
      };
    },
  };
}
