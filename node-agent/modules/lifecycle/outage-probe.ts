import { isDeliberateRestart, type UnitActivity } from "#model/checking/planned-outage.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { URGENT } from "../../platform/systemd/tools.ts";
import { showUnit } from "../../platform/systemd/unit-properties.ts";
import { activeMarkers } from "../processes/package-transactions.ts";
import type { OutageProbe } from "./planned-outages.ts";

const TIMES = ["StateChangeTimestampMonotonic", "ActiveEnterTimestampMonotonic"];

/** CLOCK_MONOTONIC, as in systemd's timestamps. */
const nowMs = (): number => Number(process.hrtime.bigint() / 1_000_000n);

/** Detects a package upgrade from its marker files, and a deliberate restart from systemd. */
export const systemOutageProbe = (
  config: ModuleConfig,
  units: () => readonly string[],
): OutageProbe => ({
  nowMs,
  async find(lastUpMs) {
    if (activeMarkers().length > 0) return "packages";
    if (lastUpMs === undefined) return null;
    const activities = await Promise.all(units().map(readActivity));
    const timeoutMs = config.user?.startTimeoutMs ?? 0;
    return isDeliberateRestart(activities, lastUpMs, timeoutMs, nowMs()) ? "restart" : null;
  },
});

/** A failed check waits for this. A unit that cannot be read in time does not excuse the failure. */
async function readActivity(unit: string): Promise<UnitActivity> {
  const value = await showUnit(
    unit,
    ["ActiveState", "SubState", "Job", "NRestarts", ...TIMES],
    URGENT,
  );
  const state = value("ActiveState");
  // NRestarts keeps the count of earlier crashes until the deliberate start has begun.
  const wasAutoRestarted = Number(value("NRestarts")) > 0 && state !== "deactivating";
  return {
    isActive: ["active", "reloading"].includes(state),
    hasJob: Number(value("Job")) > 0,
    hasCrashed: wasAutoRestarted || value("SubState").includes("auto-restart"),
    changedAtMs: Number(value("StateChangeTimestampMonotonic")) / 1_000,
    activeSinceMs: Number(value("ActiveEnterTimestampMonotonic")) / 1_000,
  };
}
