/** Keeps the unit that an uninstall has left from booting a disk that Mirrorfarm uses again. */
import { existsSync, globSync, readdirSync, rmdirSync, rmSync } from "node:fs";
import { basename, dirname } from "node:path";
import type { MachineSpec } from "#model/machine/machine-spec.ts";
import { firewalldFiles } from "#model/machine/network/firewall-exceptions.ts";
import {
  conflictingModule,
  standaloneOf,
  UNIT_FOLDER,
} from "#model/machine/standalone/standalone-unit.ts";
import { syncDirectory } from "../../../platform/atomic-file.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { systemctl } from "../../../platform/systemd/tools.ts";
import { DISK_WORK } from "../../../storage/image/image-file.ts";
import { readUnits } from "../../processes/unit-facts.ts";
import { standaloneLinkOf } from "../network/names.ts";

type Machine = Pick<MachineSpec, "moduleId" | "image">;

const conflictingModules = (machine: Machine): string[] =>
  globSync(standaloneOf("*").unitPath).flatMap(
    (path) => conflictingModule(basename(path), () => readOrEmpty(path), machine) ?? [],
  );

/** Only an operator can decide to interrupt that server, whose disk may be newer than every other copy. */
export async function requireNoStandalone(machine: Machine): Promise<void> {
  for (const moduleId of conflictingModules(machine)) {
    const { unit } = standaloneOf(moduleId);
    const [facts] = await readUnits([unit]);
    const isStopped = ["inactive", "failed"].includes(facts?.ActiveState ?? "");
    if (!isStopped || facts?.UnitFileState === "enabled")
      throw new Error(
        `${unit} boots the machine on this node, which has its newest data: run systemctl disable --now ${unit} here, and use this node for --data-from`,
      );
  }
}

/** The unit that an earlier uninstall has left for this machine. */
export function existingStandalone(machine: Machine): string | null {
  const [moduleId] = conflictingModules(machine);
  return moduleId === undefined ? null : standaloneOf(moduleId).unit;
}

/** Why this node must be the source of the first start, even if its unit is disabled. */
export function newestDiskRefusal(machine: Machine): string | null {
  const unit = existingStandalone(machine);
  if (unit === null || !existsSync(machine.image)) return null;
  return `has the machine's newest data, because the uninstall left ${unit} there: name that node with --data-from. To give up that data, run there: rm ${UNIT_FOLDER}/${unit}`;
}

/** Also shuts its machine down. */
export async function removeStandalone(machine: Machine): Promise<void> {
  for (const moduleId of conflictingModules(machine)) {
    const { name, unit, unitPath, folder } = standaloneOf(moduleId);
    const link = standaloneLinkOf(moduleId);
    await systemctl.output(["disable", "--now", unit], DISK_WORK);
    for (const path of globSync(`${UNIT_FOLDER}/*.d/${name}{,.rules}.conf`)) {
      rmSync(path);
      if (readdirSync(dirname(path)).length === 0) rmdirSync(dirname(path));
    }
    for (const path of [...Object.keys(firewalldFiles(link, link)), folder, unitPath])
      rmSync(path, { recursive: true, force: true });
    syncDirectory(UNIT_FOLDER);
    await systemctl.output(["daemon-reload"]);
  }
}
