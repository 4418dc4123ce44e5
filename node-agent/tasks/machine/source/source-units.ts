/** Stops and starts the units that move into a machine. */
import { setTimeout as sleep } from "node:timers/promises";
import { isRunning, isTrigger, readUnits } from "../../../modules/processes/unit-facts.ts";
import { signal } from "../../../platform/proc/process-table.ts";
import { systemctl } from "../../../platform/systemd/tools.ts";
import { startContainers } from "../../system/docker-engine.ts";
import type { NodeProcess } from "../../system/process-list.ts";
import { systemdUnits } from "../../system/systemd-units.ts";
import { listProcesses } from "./running-system.ts";

const POLL_MS = 50;
const SIGNAL_MS_MAX = 30_000;

export async function endProcesses(isEnded: (one: NodeProcess) => boolean): Promise<void> {
  const leftovers = async (): Promise<NodeProcess[]> => (await listProcesses()).filter(isEnded);
  let left = await leftovers();
  for (const name of ["SIGTERM", "SIGKILL"] as const) {
    for (const { id } of left) signal(id, name);
    for (
      const endMs = Date.now() + SIGNAL_MS_MAX;
      left.length > 0 && Date.now() < endMs;
      left = await leftovers()
    )
      await sleep(POLL_MS);
  }
  if (left[0] !== undefined) throw new Error(`cannot stop ${left[0].name} of ${left[0].unit}`);
}

export async function stopUnits(units: readonly string[]): Promise<void> {
  const isScope = (unit: string): boolean => unit.endsWith(".scope");
  // An engine stops its own containers gracefully. What counts is the state afterwards.
  for (const some of [units.filter((unit) => !isScope(unit)), units.filter(isScope)])
    await systemdUnits.stop(some).catch(() => undefined);
  const active = (await readUnits(units)).filter(isRunning).map(({ Id }) => Id);
  if (active.length > 0) throw new Error(`cannot stop ${active.join(", ")}`);
  // With KillMode=process, cron's jobs and containerd's shims outlive their unit.
  await endProcesses(({ unit }) => units.includes(unit));
}

export async function startUnits(
  before: Record<"running" | "containers", readonly string[]>,
): Promise<void> {
  const { running, containers } = before;
  // A crash may have come between the removal of the conditions and this reload.
  await systemctl.run(["daemon-reload"]);
  // Its files may have been replaced.
  await systemctl.run(["kill", "--signal=HUP", "rsyslog.service"]);
  // As at a boot, one transaction orders the services. The second call names those that fail.
  for (const units of [running.filter(isTrigger), running])
    if (units.length > 0) await systemctl.run(["start", "--", ...units]);
  await systemdUnits.start(running);
  await startContainers(containers);
}
