/** Returns to the node's own services, with all that the application has written. Safe to repeat. */
import { existsSync, lstatSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { REPLACED_FOLDER } from "#model/machine/adoption/divide-files.ts";
import { listText } from "#model/protect/findings.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { isTrigger } from "../../../modules/processes/unit-facts.ts";
import { syncDirectory } from "../../../platform/atomic-file.ts";
import { systemctl } from "../../../platform/systemd/tools.ts";
import { startContainers } from "../../system/docker-engine.ts";
import { systemdUnits } from "../../system/systemd-units.ts";
import {
  type Adoption,
  type AdoptionRecord,
  diskOfData,
  hasBooted,
  imageOf,
  markerOf,
  partialOf,
} from "./adoption.ts";
import { copyBack } from "./copy-back.ts";

/** A job's step has room for 400 characters, and must also name the kept image. */
const FAILURE_CHARS_MAX = 120;

export async function startOriginals({ moduleId, before }: AdoptionRecord): Promise<void> {
  if (before === undefined) return;
  await systemdUnits.reinstate(markerOf(moduleId));
  // A crash may have come between the removal of the conditions and this reload.
  await systemctl.run(["daemon-reload"]);
  const { running, containers } = before;
  // Its files may have been replaced.
  await systemctl.run(["kill", "--signal=HUP", "rsyslog.service"]);
  // As at a boot, one transaction orders the services. The second call names those that fail.
  for (const units of [running.filter(isTrigger), running])
    if (units.length > 0) await systemctl.run(["start", "--", ...units]);
  await systemdUnits.start(running);
  await startContainers(containers);
}

/** Makes way for another job. Returns the image's new path. */
function moveImage(record: AdoptionRecord): string {
  const name = REPLACED_FOLDER + record.jobId;
  const top = diskOfData(record);
  const [beside, within] = [join(top, name, "root.img"), join(record.data, `.${name}.img`)];
  const moved = [beside, within].find((path) => existsSync(path));
  if (moved !== undefined && !existsSync(imageOf(record))) return moved;
  let path = top === record.data ? within : beside;
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    const status = lstatSync(dirname(path));
    if (!status.isDirectory() || status.uid !== 0) path = within;
    renameSync(imageOf(record), path);
  } catch {
    path = within;
    renameSync(imageOf(record), path);
  }
  for (const directory of [dirname(path), top, record.data]) syncDirectory(directory);
  return path;
}

/** The image has served clients, so only an operator deletes it. */
function keepImage(record: AdoptionRecord): string {
  const folders = record.disks.map((disk) => join(disk, REPLACED_FOLDER + record.jobId));
  let image = imageOf(record);
  try {
    image = moveImage(record);
  } catch {
    // The services start anyway, and the plan of another job names the image.
  }
  const others = folders.filter((folder) => existsSync(folder) && folder !== dirname(image));
  const own = dirname(image) === record.data ? image : dirname(image);
  return `The machine's disk is kept as ${image}. To delete it and the replaced files: rm -r ${[own, ...others].join(" ")}`;
}

export async function rollBack(
  adoption: Adoption,
  first: AdoptionRecord,
  report: (text: string) => void,
): Promise<string> {
  let record = first;
  if (record.phase === "ended") return record.result;
  adoption.releaseReserve();
  if (hasBooted(record)) {
    record = adoption.saveIfPossible({ ...record, phase: "returning" });
    report("Copying the machine's changes back.");
    const result = await copyBack(record).catch((cause: unknown) => {
      throw new Error(
        `Cannot copy the machine's changes back from ${imageOf(record)}: ${describeError(cause)}`,
      );
    });
    // Without this record, a repetition would overwrite what the services write from now on.
    record = adoption.save({ ...record, phase: "returned", result, isCopiedBack: true });
  } else if (record.phase !== "returned") {
    const save = record.phase === "switched" ? "save" : "saveIfPossible";
    record = adoption[save]({ ...record, phase: "returned", result: "" });
  }
  rmSync(partialOf(record), { force: true });
  adoption.removeLists();
  if (record.isCopiedBack) {
    // An image that a repetition finds belongs to a later module.
    const result = `${keepImage(record)}. ${record.result}`;
    record = adoption.saveIfPossible({ ...record, result, isCopiedBack: false });
  }
  report("Starting the services.");
  const failure = await startOriginals(record).then(() => null, describeError);
  const { before, error } = record;
  const copied = record.isCopiedBack === undefined ? "" : ` ${record.result}`;
  if (failure !== null)
    throw new Error(
      `The files are current, but a service did not start: ${failure.slice(0, FAILURE_CHARS_MAX)}${copied}`,
    );
  // The list would leave no room for the kept image.
  const units = copied === "" ? `: ${listText(before?.running ?? []) || "no unit"}` : "";
  const state =
    before === undefined ? "The services were not stopped." : `Running as before${units}.`;
  const result = `${state}${copied}${error === undefined ? "" : ` Before that, ${error}`}`;
  adoption.saveIfPossible({ ...record, phase: "ended", result });
  return result;
}
