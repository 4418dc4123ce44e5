/** The files with which a machine mounts what the node did, with the same restrictions. */
import { existsSync, globSync, lstatSync, readFileSync } from "node:fs";
import * as z from "zod/mini";
import { isNodeDevice } from "#model/machine/adoption/divide-files.ts";
import { type LiveMount, Restrictions } from "#model/machine/adoption/restrictions.ts";
import { query } from "../../system/tools.ts";
import type { AdoptionRecord } from "./adoption.ts";
import { readDeclaredMounts } from "./running-system.ts";
import { leftOutOf, SOURCE_VIEW } from "./views.ts";

export const UNITS = "/etc/systemd/system";

const Table = z.object({
  filesystems: z.array(
    z.object({
      target: z.string(),
      fstype: z.string(),
      "vfs-options": z.string(),
      "fs-options": z.nullable(z.string()),
    }),
  ),
});

/** Those of systemd's namespace, because this process has mounts of its own. */
async function readLiveMounts(): Promise<LiveMount[]> {
  const columns = "--output=TARGET,FSTYPE,VFS-OPTIONS,FS-OPTIONS";
  const table = await query("findmnt", ["--task=1", "--list", "--json", columns]);
  return Table.parse(JSON.parse(table)).filesystems.map((one) => ({
    path: one.target,
    type: one.fstype,
    options: `${one["vfs-options"]},${one["fs-options"] ?? ""}`.split(","),
  }));
}

function optionsOf(unit: string, file: string): string {
  const files = [
    file,
    ...globSync("*.conf", { cwd: `${UNITS}/${unit}.d` })
      .sort()
      .map((name) => `${UNITS}/${unit}.d/${name}`),
  ];
  const text = files.map((path) => readFileSync(path, "utf8")).join("\n");
  return [...text.matchAll(/^\s*Options\s*=(.*)$/gmu)].at(-1)?.[1]?.trim() ?? "";
}

export async function adaptMounts(record: AdoptionRecord) {
  const { disks } = record;
  const leftOut = leftOutOf(record);
  const isCopied = ({ path }: LiveMount): boolean =>
    /^\/(?:dev\/shm|run)$/u.test(path) ||
    (!leftOut.has(path) && lstatSync(SOURCE_VIEW + path, { throwIfNoEntry: false }) !== undefined);
  const units = (await readDeclaredMounts())
    .filter(({ file, unit }) => !file.startsWith("/run/") && unit.endsWith(".mount"))
    .map((one) => ({ ...one, options: optionsOf(one.unit, one.file) }));
  const restrictions = new Restrictions(
    existsSync("/etc/fstab") ? readFileSync("/etc/fstab", "utf8") : "",
    (await readLiveMounts()).filter(isCopied),
    new Map(units.map(({ path, options }) => [path, options])),
  );
  const texts = new Map([["/etc/fstab", restrictions.adaptFstab(disks)]]);
  const links = new Map<string, string>();
  for (const { unit, path, source, type, file, options } of units) {
    const dropIn = `${UNITS}/${unit}.d/zz-machine.conf`;
    const completed = restrictions.completed(path, options);
    if (disks.includes(path)) {
      const what = path.replaceAll("%", "%%");
      texts.set(
        dropIn,
        `[Mount]\nWhat=${what}\nType=none\nOptions=${restrictions.bindOptions(path)}\n`,
      );
    } else if (!/(?:^|,)r?bind\b/u.test(options) && isNodeDevice(source, type)) {
      links.set(`${UNITS}/${unit}`, "/dev/null");
      continue;
    } else if (/^\/(?:dev|proc|run|sys)\//u.test(path)) continue;
    else if (completed !== (options || "defaults"))
      texts.set(dropIn, `[Mount]\nOptions=${completed}\n`);
    // The unit may have been started by hand. One for the network would delay the boot.
    const isLocal = disks.includes(path) || type === "tmpfs" || /\bbind\b/u.test(options);
    if (isLocal && path !== "/" && restrictions.needsMount(path))
      links.set(`${UNITS}/local-fs.target.wants/${unit}`, file);
  }
  return { texts, links };
}
