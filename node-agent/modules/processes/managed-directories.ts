/**
 * Creates the directories that systemd would create at a unit's first start. A standby has never
 * started the unit, and systemd cannot move a directory below `private` once it is a mount point.
 */
import { lstatSync, mkdirSync, renameSync, symlinkSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { inDirectory } from "../../platform/safe-path.ts";
import type { UnitFacts } from "./unit-facts.ts";

const BASES = [
  ["StateDirectory", "/var/lib"],
  ["CacheDirectory", "/var/cache"],
  ["LogsDirectory", "/var/log"],
] as const;

/** The unit's user owns the parent of a nested directory. */
const CREATING = { mkdir: 0o755 };

/** systemd sets the owner and mode at each start. */
export function createManagedDirectories(unit: UnitFacts): void {
  for (const [property, base] of BASES) {
    for (const name of unit[property].map((entry) => entry.replace(/:.*/, "")).sort()) {
      const path = join(base, name);
      if (unit.DynamicUser === "yes") createPrivate(path, join(base, "private"), name);
      else if (entryAt(path) === undefined) inDirectory(path, CREATING, () => undefined);
    }
  }
}

const entryAt = (path: string) => lstatSync(path, { throwIfNoEntry: false });

function createPrivate(link: string, privateBase: string, name: string): void {
  const path = join(privateBase, name);
  mkdirSync(privateBase, { recursive: true, mode: 0o700 });
  inDirectory(dirname(path), CREATING, (privateParent) =>
    inDirectory(dirname(link), CREATING, (parent) => {
      const [heldPath, heldLink] = [privateParent + basename(path), parent + basename(link)];
      if (entryAt(heldPath) === undefined) {
        if (entryAt(heldLink)?.isDirectory()) renameSync(heldLink, heldPath);
        else mkdirSync(heldPath, { mode: 0o755 });
      }
      if (entryAt(heldLink) === undefined) symlinkSync(relative(dirname(link), path), heldLink);
    }),
  );
}
