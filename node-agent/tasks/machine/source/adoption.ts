/** The durable record of moving a system into a machine on this node. */
import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod/mini";
import { MachineSettings } from "#model/contract/protect/machine.ts";
import { Workload } from "#model/machine/adoption/compare-machine.ts";
import { IMAGE, PARTIAL_IMAGE } from "#model/machine/adoption/divide-files.ts";
import { isInside } from "#model/module/directory.ts";
import { readRecord, syncDirectory, writeRecord } from "../../../platform/atomic-file.ts";
import { readMounts } from "../../../platform/proc/mounts.ts";

/** A process of release 0.6.0 runs the script by this path, also after an upgrade. */
export const ADOPT = join(import.meta.dirname, "../../adoption/adopt.sh");
const RECORD = "adoption.json";
/** Holds space for the records and lists of a rollback. */
export const RESERVE = "reserve";
const Names = z.array(z.string());

const AdoptionRecord = z.extend(MachineSettings, {
  jobId: z.string(),
  moduleId: z.string(),
  /**
   * - `copying`, `copied`: the services run. From `copied`, the module's `prestart` continues.
   * - `stopping`: the services may be retired and stopped.
   * - `switched`: the image is complete, and may have newer data than the originals.
   * - `returning`: a rollback has begun or was refused, and the image is still current.
   * - `returned`: the originals are current again.
   * - `ended`: they run again, and `result` says so.
   */
  phase: z.enum(["copying", "copied", "stopping", "switched", "returning", "returned", "ended"]),
  /** When the phase began. For `switched` and later: when the services had stopped, by the source's clock. */
  atMs: z.number(),
  disks: Names,
  /** Present with `from`. */
  pairing: z.optional(z.object({ address: z.string(), token: z.string() })),
  /** A sentence about the last pass, from `switched` on. */
  lastPass: z.optional(z.string()),
  /** What ran before the cut-over. */
  before: z.optional(z.object({ running: Names, containers: Names, ports: z.array(z.number()) })),
  workload: z.optional(Workload),
  /** The paths in which the image differs on purpose. */
  adapted: Names,
  bootId: z.string(),
  /** Why the cut-over was given up. */
  error: z.optional(z.string()),
  /** The changes in the image have been copied back, and it has yet to be moved. False after that. */
  isCopiedBack: z.optional(z.boolean()),
  result: z.string(),
});
export type AdoptionRecord = z.infer<typeof AdoptionRecord>;

/** No module's name has a dot, so the module's own retirement is independent of this one. */
export const markerOf = (moduleId: string): string => `${moduleId}.machine`;

export const imageOf = ({ data }: MachineSettings): string => join(data, IMAGE);
export const partialOf = ({ data }: MachineSettings): string => join(data, PARTIAL_IMAGE);

/** Whether the image may have newer data than the originals. */
export const hasBooted = (record: AdoptionRecord): boolean =>
  record.phase === "returning" || (record.phase === "switched" && !existsSync(partialOf(record)));

/** Another server may then have given up its address, and starts nothing by itself. */
export const mayBeReleased = ({ lastPass }: AdoptionRecord): boolean => lastPass !== undefined;

/** The mount point of the file system that holds the image, beneath any replication. */
export const diskOfData = ({ data }: MachineSettings): string =>
  readMounts()
    .filter(({ path, type }) => isInside(data, path) && type !== "fuse.mirrorfarm")
    .reduce((top, { path }) => (path.length > top.length ? path : top), "/");

export class Adoption {
  readonly stateDirectory: string;
  readonly folder: string;

  constructor(stateDirectory: string) {
    this.stateDirectory = stateDirectory;
    this.folder = join(stateDirectory, "machine");
  }

  read(): AdoptionRecord | undefined {
    const record = readRecord(join(this.folder, RECORD));
    if (record.kind === "damaged")
      throw new Error(`the record of protect --machine is damaged: ${record.detail}`);
    return record.kind === "none" ? undefined : AdoptionRecord.parse(record.value);
  }

  save(record: AdoptionRecord): AdoptionRecord {
    if (mkdirSync(this.folder, { recursive: true, mode: 0o700 }))
      syncDirectory(this.stateDirectory);
    writeRecord(join(this.folder, RECORD), record);
    return record;
  }

  /** For a record without which the next step is still safe, so that a full disk cannot prevent it. */
  saveIfPossible(record: AdoptionRecord): AdoptionRecord {
    try {
      return this.save(record);
    } catch {
      return record;
    }
  }

  releaseReserve(): void {
    rmSync(join(this.folder, RESERVE), { force: true });
  }

  /** Deletes the lists of files, which are large. */
  removeLists(): void {
    for (const name of readdirSync(this.folder))
      if (name !== RECORD && name !== "lock") rmSync(join(this.folder, name), { force: true });
  }
}
