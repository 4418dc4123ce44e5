/** Starts and stops a machine's unit. */
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { isBooted } from "#model/machine/boot-plan.ts";
import type { MachineSpec } from "#model/machine/machine-spec.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { toolOutput } from "../../../platform/exec-file.ts";
import { journalctl, systemctl, systemStateIn } from "../../../platform/systemd/tools.ts";
import { readUnitStatus } from "../../../platform/systemd/unit-properties.ts";
import { DISK_WORK } from "../../../storage/image/image-file.ts";
import { permitPath } from "../../processes/unit-list.ts";
import { insideCommand } from "../enter-machine.ts";
import { requirePackages } from "../machine-packages.ts";
import { RUNTIME } from "../machine-paths.ts";
import { findRunningMachine } from "../running-machine.ts";
import { endBoot, thaw } from "./boot-machine.ts";
import { requireSafePath } from "./check-node.ts";

const POLL_MS = 500;

/** The module's time limits end each of these steps. */
export async function start(spec: MachineSpec): Promise<void> {
  const { moduleId, image, source, unit } = spec;
  requirePackages();
  await requireSafePath(image);
  if (!existsSync(image)) {
    if (source === "")
      throw new Error(`${image} not found: use --set source=PATH to build a new machine`);
    // A private namespace would miss another module's mount, and so block that module's start.
    await toolOutput(
      ["unshare", "--mount", "--propagation=slave", process.execPath, RUNTIME, "build"],
      DISK_WORK,
    );
  }
  writeFileSync(permitPath(moduleId), "");
  await systemctl.run(["reset-failed", unit]);
  if ((await systemctl.run(["start", unit], DISK_WORK)).error !== null)
    throw new Error(`${unit} did not start: ${await lastMessages(unit)}`);
  await awaitBoot(spec);
}

/** A program that crashes, or cannot be run, leaves only systemd's own messages. */
async function lastMessages(unit: string): Promise<string> {
  const read = async (match: string): Promise<string> =>
    (await journalctl.run(["--lines=3", "--output=cat", match])).stdout.trim();
  await journalctl.run(["--sync"]);
  return (await read(`_SYSTEMD_UNIT=${unit}`)) || (await read(`--unit=${unit}`));
}

/** Keeps the checkers from interrupting a long crash recovery. */
async function awaitBoot({ moduleId, unit }: MachineSpec): Promise<void> {
  for (const startedMs = performance.now(); ; await sleep(POLL_MS)) {
    const machine = findRunningMachine(moduleId);
    const state = machine === null ? "" : await systemStateIn(insideCommand(machine, []));
    if (isBooted(state, performance.now() - startedMs)) return;
    if (machine === null && ["inactive", "failed"].includes((await readUnitStatus(unit)).state))
      throw new Error(`${unit} has stopped: see journalctl -u ${unit}`);
  }
}

export async function stop(spec: MachineSpec, isForced: boolean): Promise<void> {
  const { moduleId, unit } = spec;
  rmSync(permitPath(moduleId), { force: true });
  await thaw(spec).catch((error: unknown) => console.error(describeError(error)));
  if (isForced) await systemctl.run(["kill", "--signal=KILL", unit]);
  try {
    await systemctl.output(["stop", unit], DISK_WORK);
  } finally {
    await endBoot(moduleId);
  }
}
