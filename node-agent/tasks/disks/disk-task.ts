/** The steps of a cluster update that concern the data disk. */
import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { DATA_DISK_PATH, type GrownDisk } from "#model/contract/jobs/updates.ts";
import type { ModuleId } from "#model/shared/ids.ts";
import type { ModuleStore } from "../../cluster/configuration/module-store.ts";
import type { HostedModule } from "../../modules/lifecycle/hosted-module.ts";
import { runProgram } from "../../platform/exec-file.ts";
import { readMounts } from "../../platform/proc/mounts.ts";
import { handoverFolder, removeHandover, saveHandover } from "../../storage/change-log/handover.ts";
import type { NodeTask } from "../node-task.ts";

const SECTOR_BYTES = 512;
const LIMITS = { timeout: 5 * 60_000 };

const dataDisk = () => readMounts().find(({ path }) => path === DATA_DISK_PATH);

async function growDataDisk(): Promise<GrownDisk> {
  const mount = dataDisk();
  if (mount === undefined) return { bytes: null };
  const device = `/sys/dev/block/${mount.device}`;
  // A SCSI disk shows its new size only after a rescan, and so does NVMe if the cloud sends no event.
  for (const file of ["rescan", "rescan_controller"].map((name) => `${device}/device/${name}`))
    if (existsSync(file)) await writeFile(file, "1");
  const bytes = Number(await readFile(`${device}/size`, "utf8")) * SECTOR_BYTES;
  const { error, stderr } = await (mount.type === "xfs"
    ? runProgram("xfs_growfs", [DATA_DISK_PATH], LIMITS)
    : runProgram("resize2fs", [mount.source], LIMITS));
  if (error !== null) throw new Error(stderr.trim().split("\n").at(-1) || error.message);
  return { bytes };
}

export const diskTask = (
  store: ModuleStore,
  host: () => { readonly modules: ReadonlyMap<ModuleId, HostedModule> },
): NodeTask => {
  /** The modules whose handover is known to be absent. */
  const cleared = new Set<string>();
  return {
    orders: {
      growDataDisk,
      saveHandover({ moduleId }) {
        if (dataDisk() === undefined) throw new Error(`no disk is mounted at ${DATA_DISK_PATH}`);
        if (!host().modules.get(moduleId)?.isFullyStopped)
          throw new Error(`${moduleId} is not stopped`);
        cleared.delete(moduleId);
        saveHandover(store.folder(moduleId), handoverFolder(moduleId));
        return true;
      },
    },
    // A handover is outdated once its module runs again, as after a failed update.
    moduleReport({ moduleId, state }) {
      if (state === "STOP" || cleared.has(moduleId)) return {};
      cleared.add(moduleId);
      try {
        removeHandover(handoverFolder(moduleId));
      } catch {
        // On a read-only disk, the sync point exposes an outdated handover.
      }
      return {};
    },
  };
};
