/**
 * Lists unit files from their directories. `systemctl list-unit-files` makes systemd search all
 * links once for each unit, and systemd answers no other call meanwhile.
 */
import { readdir, readlink } from "node:fs/promises";
import { basename, join } from "node:path";
import { UNIT_DIRECTORIES } from "../../../modules/processes/unit-cgroups.ts";

const CONFIGURATION = "/etc/systemd/system";
const UNIT = /\.(?:service|socket|timer|path|target|mount|automount|swap|slice)$/u;
const DEPENDENCIES = /\.(?:wants|requires|upholds)$/u;

const namesIn = (directory: string): Promise<string[]> =>
  readdir(directory).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT" || error.code === "ENOTDIR") return [];
    throw error;
  });

export async function listUnitFiles(root = "/"): Promise<string[]> {
  const names = await Promise.all(UNIT_DIRECTORIES.map((path) => namesIn(join(root, path))));
  return [...new Set(names.flat())].filter((name) => UNIT.test(name)).sort();
}

/** The unit files that `systemctl enable` has linked, as a dependency or under an alias. */
export async function listEnabledUnits(root = "/"): Promise<string[]> {
  const [linked, masked] = [new Set<string>(), new Set<string>()];
  for (const name of await namesIn(join(root, CONFIGURATION))) {
    const path = join(root, CONFIGURATION, name);
    if (DEPENDENCIES.test(name)) for (const unit of await namesIn(path)) linked.add(unit);
    const target = await readlink(path).catch(() => name);
    if (target === "/dev/null") masked.add(name);
    else if (basename(target) !== name) linked.add(basename(target));
  }
  return (await listUnitFiles(root)).filter((unit) => linked.has(unit) && !masked.has(unit));
}
