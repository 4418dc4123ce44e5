/** The markers that /usr/lib/mirrorfarm/package-hook writes before dpkg or dnf changes packages. */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { readProcess } from "../../platform/proc/process-table.ts";

export const MARKERS = "/run/mirrorfarm-packages";
/** A package manager that hangs, or waits at a prompt, must not suspend recovery forever. */
export const TRANSACTION_MS_MAX = 30 * 60_000;

/** The markers that have not expired and whose package manager is still running. */
export function activeMarkers(directory = MARKERS): readonly string[] {
  if (!existsSync(directory)) return [];
  return readdirSync(directory)
    .filter((name) => /^\d+$/.test(name) && (readProcess(Number(name))?.state ?? "Z") !== "Z")
    .map((name) => join(directory, name))
    .filter((path) => {
      const writtenAtMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
      return Math.abs(Date.now() - writtenAtMs) < TRANSACTION_MS_MAX;
    });
}

/** The paths that the packages being changed contain, or mention in their scripts. */
export const affectedPaths = (): readonly string[] =>
  activeMarkers().flatMap((marker) => readFileSync(marker, "utf8").split("\n"));

/** Whether packages with these paths may write to an application's directories. */
export function affectsApplication(
  paths: readonly string[],
  directories: readonly string[],
  units: readonly string[],
): boolean {
  const unitFiles = units.map((unit) => `/systemd/system/${unit.replace(/@.*\./, "@.")}`);
  return paths.some(
    (path) =>
      directories.some((directory) => `${path}/`.startsWith(`${directory}/`)) ||
      unitFiles.some((file) => path.endsWith(file)),
  );
}
