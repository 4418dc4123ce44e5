import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { ProgramTimeout } from "../../platform/exec-file.ts";
import { systemctl, systemdRun } from "../../platform/systemd/tools.ts";
import type { Systemd } from "../../platform/systemd/unit-control.ts";
import { readUnitStatus } from "../../platform/systemd/unit-properties.ts";
import { ModuleFence } from "../processes/fence.ts";
import { openMarkedProcesses } from "../processes/marked-processes.ts";

const WAIT_MS_MAX = 10_000;
const POLL_MS = 50;
const PROPERTIES = [
  "Description=Mirrorfarm self-test",
  "Type=exec",
  "DefaultDependencies=no",
  // Modules search system.slice for their applications' processes.
  "Slice=-.slice",
  // Ends a unit that an interrupted test left frozen.
  "RuntimeMaxSec=120",
];

export async function testUnit(systemd: Systemd): Promise<void> {
  const unit = `mirrorfarm-self-test-${randomUUID().slice(0, 8)}.service`;
  const fence = new ModuleFence({
    containment: openMarkedProcesses("self-test", unit, "it has only a unit"),
    units: [unit],
    systemd,
    mountPoints: () => [],
    sparedProcessIds: () => [],
    findMountUsers: async () => ({ users: [], isComplete: true }),
  });
  const properties = PROPERTIES.map((property) => `--property=${property}`);
  try {
    await systemdRun.output(["--quiet", `--unit=${unit}`, ...properties, "sleep", "100"]);
    const { problems } = await fence.freeze(WAIT_MS_MAX);
    if (problems.length > 0) throw new Error(problems.join("; "));
    await fence.kill(WAIT_MS_MAX);
    await fence.thaw();
    // A failed unit stays loaded, with whatever state the fence has left in systemd.
    await waitForState(unit, "failed");
    await systemctl.output(["start", unit]);
    await waitForState(unit, "active");
    // The fence does not report systemctl's error text.
    await systemctl.output(["kill", "--signal=SIGCONT", unit]);
    await systemctl.output(["stop", unit]);
  } catch (cause) {
    await fence.thaw();
    await systemctl.run(["stop", unit]);
    await systemctl.run(["reset-failed", unit]);
    throw cause;
  }
}

async function waitForState(unit: string, expected: string): Promise<void> {
  const deadlineMs = performance.now() + WAIT_MS_MAX;
  for (;;) {
    const { state } = await readUnitStatus(unit);
    if (state === expected) return;
    if (performance.now() > deadlineMs) {
      if (state === "") throw new ProgramTimeout("systemctl show");
      throw new Error(`${unit} is ${state}, not ${expected}`);
    }
    await sleep(POLL_MS);
  }
}
