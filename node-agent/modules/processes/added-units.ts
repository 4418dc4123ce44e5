import type { ModuleConfig } from "#model/module/config.ts";
import { PROGRAM_MS_MAX } from "#model/shared/time-limits.ts";
import { systemctl } from "../../platform/systemd/tools.ts";
import { unitsOf } from "./fence.ts";

/**
 * Stops the units that a new version adds, which may be running as plain services. Opening the
 * version would kill them as leftovers, and does so if this stop fails.
 */
export async function stopAddedUnits(previous: ModuleConfig, next: ModuleConfig): Promise<void> {
  const added = unitsOf(next).filter((unit) => !unitsOf(previous).includes(unit));
  if (added.length === 0) return;
  const timeout = Math.max(PROGRAM_MS_MAX, next.user?.niceStopTimeoutMs ?? 0);
  await systemctl.run(["stop", "--", ...added], { timeout });
}
