/** The steps of an adoption that run on its source. Their arguments and results can cross a network. */
import { accessSync, constants, statfsSync } from "node:fs";
import { hostname } from "node:os";
import { type Division, divideUnits } from "#model/machine/adoption/divide-units.ts";
import { type Change, heldBack } from "#model/machine/adoption/node-system.ts";
import { bytesText } from "#model/shared/quantity-text.ts";
import { retiredPath } from "#model/states/retirement.ts";
import { RetiredUnits } from "../../../modules/retirement/retired-units.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { INSTALLATION } from "../../../platform/installation.ts";
import { bootId } from "../../../platform/proc/host-state.ts";
import { readMounts } from "../../../platform/proc/mounts.ts";
import { systemctl } from "../../../platform/systemd/tools.ts";
import { OPEN_DIRECTORY } from "../../../storage/tree/tree.ts";
import { runningContainers } from "../../system/docker-engine.ts";
import { readPackagedPaths } from "../../system/package-index.ts";
import { systemdUnits } from "../../system/systemd-units.ts";
import { withTree } from "../copier/file-reader.ts";
import { closeUploads } from "../logins/ssh-gate.ts";
import { adaptMounts, UNITS } from "./adapt-mounts.ts";
import { type AdoptionRecord, imageOf, markerOf } from "./adoption.ts";
import { readRunningSystem } from "./running-system.ts";
import { startUnits, stopUnits } from "./source-units.ts";
import { adopt, flushView, SOURCE_VIEW } from "./views.ts";
import { recordWorkload } from "./workload.ts";

/** For the records, and for the services' start. */
const SPARE_BYTES = 8 * 2 ** 20;

/** What runs now, and how it is divided. `files` has the unit file of each unit. */
export type Inventory = Required<Pick<AdoptionRecord, "before">> &
  Pick<AdoptionRecord, "workload"> & {
    readonly division: Division;
    readonly files: ReadonlyMap<string, string>;
  };

/** The symlinks and the texts in which the image differs from its source, by path. */
export type Adaptations = Record<"links" | "texts", Map<string, string>>;

/** `freedBytes` will be freed on that disk first. */
export type Room = Record<"bytes" | "inodes" | "freedBytes", number> & { readonly disk: string };

const noticeOf = (record: AdoptionRecord): string =>
  `This node's services have moved into the machine ${record.moduleId}, whose disk is ${imageOf(record)} on its primary, which mirrorfarm status shows. After an uninstall, that node has the unit standalone-${record.moduleId}.
Their files on this node date from ${new Date().toISOString()}, and lack all later changes.
To start the services on those old files anyway, stop the machine and run: rm ${retiredPath(markerOf(record.moduleId))}`;

async function describe({ moving, listeners }: Division): Promise<Inventory["before"]> {
  const running = moving
    .filter(
      ({ unit, isRunning, start }) => isRunning && start !== "transient" && !/@\d+-/u.test(unit),
    )
    .map(({ unit }) => unit);
  const ports = listeners.filter(({ protocol }) => protocol === "tcp").map(({ port }) => port);
  const containers = running.includes("docker.service") ? await runningContainers() : [];
  return { running, containers, ports: [...new Set(ports)].sort((a, b) => a - b) };
}

function isReadOnly(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return false;
  } catch (error) {
    return error instanceof Error && "code" in error && error.code === "EROFS";
  }
}

export class SourceSystem {
  /** Shows the disks at SOURCE_VIEW. Returns the id of this boot. */
  async view(mode: "ro" | "rw", disks: readonly string[]): Promise<string> {
    const mounted = readMounts().map(({ path }) => path);
    // The files of a missing disk would be deleted, or land below its mount point.
    const missing = disks.find((disk) => !mounted.includes(disk));
    if (missing !== undefined) throw new Error(`${missing} is not mounted`);
    await adopt("view", mode, ...disks);
    return bootId();
  }

  async flush(disks: readonly string[]): Promise<void> {
    await flushView(SOURCE_VIEW, disks);
  }

  /** Rejects if an application would stay behind. */
  async inventory(record: AdoptionRecord): Promise<Inventory> {
    const { before, workload, kept, moduleId, from } = record;
    const system = await readRunningSystem(retiredPath(markerOf(moduleId)), before?.running);
    // After a crash, the units that ran before are stopped.
    const units = system.units.map((one) =>
      before?.running.includes(one.unit) ? { ...one, isRunning: true } : one,
    );
    const division = divideUnits({ ...system, units }, kept, from === undefined);
    return {
      division,
      files: system.files,
      before: before ?? (await describe(division)),
      workload: before ? workload : await recordWorkload(system, division, kept),
    };
  }

  /** Keeps the units from starting again, and ends the uploads that the last pass would miss. */
  protected async retire(record: AdoptionRecord, units: readonly string[]): Promise<void> {
    new RetiredUnits().retire(markerOf(record.moduleId), units, [], noticeOf(record));
    await systemctl.output(["daemon-reload"]);
    await closeUploads(record.moduleId);
  }

  protected async reinstate({ moduleId }: AdoptionRecord): Promise<void> {
    await systemdUnits.reinstate(markerOf(moduleId));
  }

  /** Returns the time by this system's clock, once nothing that moves runs. */
  async stop(record: AdoptionRecord, { moving }: Division): Promise<number> {
    const lasting = moving.filter(({ start }) => start !== "transient").map(({ unit }) => unit);
    await this.retire(record, lasting);
    await stopUnits(moving.map(({ unit }) => unit));
    return Date.now();
  }

  /** Starts what ran before the cut-over. */
  async resume(record: AdoptionRecord): Promise<void> {
    if (record.before === undefined) return;
    await this.reinstate(record);
    await startUnits(record.before);
  }

  async adaptations(record: AdoptionRecord, inventory: Inventory): Promise<Adaptations> {
    const { links, texts } = await adaptMounts(record);
    for (const { unit } of inventory.division.staying) links.set(`${UNITS}/${unit}`, "/dev/null");
    for (const { unit } of inventory.division.toEnable)
      links.set(`${UNITS}/multi-user.target.wants/${unit}`, inventory.files.get(unit) ?? "");
    // DHCP or a cloud agent may have set the name.
    if (readOrEmpty("/etc/hostname").trim() !== hostname())
      texts.set("/etc/hostname", `${hostname()}\n`);
    return { links, texts };
  }

  /** Those of a machine's changes that must not return. See `NodeFacts` for `appended`. */
  async heldBack(
    record: AdoptionRecord,
    changes: readonly (Change & { readonly key: string })[],
    appended: readonly string[],
  ): Promise<string[]> {
    const packaged = await readPackagedPaths();
    const program = [INSTALLATION.node, INSTALLATION.root];
    return heldBack(changes, {
      needed: record.from === undefined ? [...program, record.data] : [],
      movedUnits: record.before?.running ?? [],
      appended,
      isDirectory: (path) =>
        withTree(SOURCE_VIEW, (tree) =>
          tree.with(Buffer.from(path.slice(1)), OPEN_DIRECTORY, () => true),
        ) === true,
      isPackaged: (path) => packaged.has(path),
    }).map(({ key }) => key);
  }

  requireRoom({ disk, bytes, inodes, freedBytes }: Room): void {
    if (isReadOnly(SOURCE_VIEW + disk)) throw new Error(`${disk} is read-only`);
    const { bfree, bsize, files, ffree } = statfsSync(SOURCE_VIEW + disk);
    const [needed, free] = [bytes + SPARE_BYTES, bfree * bsize + freedBytes];
    if (needed > free)
      throw new Error(
        `the changes need ${bytesText(needed)} on ${disk}, which has ${bytesText(free)} free`,
      );
    // btrfs reports no inodes.
    if (files > 0 && inodes > ffree)
      throw new Error(`the changes need ${inodes} inodes on ${disk}, which has ${ffree} free`);
  }
}
