/**
 * Freezes systemd units through the cgroup file system. `systemctl freeze` is not used: it refuses a
 * unit that is starting, and systemd 257 can neither thaw nor start a unit that died while frozen.
 */
import { existsSync, readdirSync, realpathSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { describeError } from "#model/shared/describe-error.ts";
import { readMounts } from "../../platform/proc/mounts.ts";

/** In order of precedence (systemd.unit(5)). */
export const UNIT_DIRECTORIES = [
  "/etc/systemd/system",
  "/run/systemd/system",
  "/run/systemd/generator",
  "/usr/local/lib/systemd/system",
  "/lib/systemd/system",
  "/usr/lib/systemd/system",
  "/run/systemd/generator.late",
];

/** Returns the failures. A unit that is not running has no cgroup and needs nothing. */
export function setUnitsFrozen(units: readonly string[], isFrozen: boolean): string[] {
  return unitCgroups(units).flatMap((path) => {
    try {
      writeFileSync(join(path, "cgroup.freeze"), isFrozen ? "1" : "0");
      return [];
    } catch (cause) {
      const isGone = cause instanceof Error && "code" in cause && cause.code === "ENOENT";
      return isGone ? [] : [describeError(cause)];
    }
  });
}

/** The cgroup directories of those units that are running. */
export function unitCgroups(units: readonly string[]): string[] {
  if (units.length === 0) return [];
  const names = units.flatMap(namesOf);
  return findCgroups(
    (name) => names.includes(name) || names.includes(name.replace(/@.*\./, "@*.")),
  );
}

/** The cgroup directories of all containers and login sessions. */
export const scopeCgroups = (): string[] =>
  findCgroups((name) => name.endsWith(".scope") && name !== "init.scope");

let cgroupRoot: string | undefined;

function findCgroups(matches: (unit: string) => boolean): string[] {
  cgroupRoot ??= readMounts().findLast(({ type }) => type === "cgroup2")?.path;
  return cgroupRoot === undefined ? [] : cgroupsOf(matches, cgroupRoot);
}

/** An alias, such as mysql.service, is a symlink to the unit that the cgroup is named after. */
function namesOf(unit: string): string[] {
  const instance = /@.*\./.exec(unit)?.[0] ?? "@.";
  const file = [...new Set([unit, unit.replace(instance, "@.")])]
    .flatMap((name) => UNIT_DIRECTORIES.map((directory) => join(directory, name)))
    .find((path) => existsSync(path));
  if (file === undefined) return [unit];
  try {
    return [unit, basename(realpathSync.native(file)).replace("@.", instance)];
  } catch {
    // The file was removed meanwhile.
    return [unit];
  }
}

/** A unit's cgroup is named after it and has only slices above it (systemd.slice(5)). */
function cgroupsOf(matches: (unit: string) => boolean, slice: string): string[] {
  try {
    return readdirSync(slice).flatMap((name) => {
      // systemd prefixes "_" to a name that could clash with a kernel file, such as memory.service.
      if (matches(name.replace(/^_/, ""))) return [join(slice, name)];
      if (name.endsWith(".slice")) return cgroupsOf(matches, join(slice, name));
      // A user's service manager holds that user's rootless containers.
      const matchesScope = (unit: string): boolean => unit.endsWith(".scope") && matches(unit);
      return /^user@\d+\.service$/.test(name) ? cgroupsOf(matchesScope, join(slice, name)) : [];
    });
  } catch {
    // The slice was removed meanwhile.
    return [];
  }
}
