/** Returns to the source's own services, with all that the application has written. Safe to repeat. */
import { existsSync, lstatSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { REPLACED_FOLDER } from "#model/machine/adoption/divide-files.ts";
import { listText } from "#model/protect/findings.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { removeStandalone } from "../../../modules/machine/standalone/remove-standalone.ts";
import { syncDirectory } from "../../../platform/atomic-file.ts";
import {
  type Adoption,
  type AdoptionRecord,
  diskOfData,
  hasBooted,
  imageOf,
  mayBeReleased,
  partialOf,
} from "../source/adoption.ts";
import { withSource } from "../source/source.ts";
import { SourceAbsent } from "../source/source-listener.ts";
import { copyBack } from "./copy-back.ts";

/** A job's step has room for 400 characters, and must also name the kept image. */
const FAILURE_CHARS_MAX = 120;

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
  const { disks, jobId, from } = record;
  const folders =
    from === undefined ? disks.map((disk) => join(disk, REPLACED_FOLDER + jobId)) : [];
  let image = imageOf(record);
  try {
    image = moveImage(record);
  } catch {
    // The services start anyway, and the plan of another job names the image.
  }
  const others = folders.filter((folder) => existsSync(folder) && folder !== dirname(image));
  const own = dirname(image) === record.data ? image : dirname(image);
  if (from !== undefined)
    return `The machine's disk is kept as ${image}, and the replaced files in ${REPLACED_FOLDER}* at the top of each disk of ${from}`;
  return `The machine's disk is kept as ${image}. To delete it and the replaced files: rm -r ${[own, ...others].join(" ")}`;
}

/** Returns the text of the result. */
async function startServices(record: AdoptionRecord, namesUnits: boolean): Promise<string> {
  if (record.before === undefined) return "The services were not stopped.";
  try {
    await withSource(record, async ({ system }) => system.resume(record));
  } catch (error) {
    if (!(error instanceof SourceAbsent) || mayBeReleased(record)) throw error;
    return "It does not answer, but has kept its address. It starts its services by itself.";
  }
  return `Running as before${namesUnits ? `: ${listText(record.before.running) || "no unit"}` : ""}.`;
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
    // An operator's uninstall precedes a rollback by hand.
    await removeStandalone({ moduleId: record.moduleId, image: imageOf(record) });
    report("Copying the machine's changes back.");
    const result = await withSource(record, (source) => copyBack(record, source)).catch(
      (cause: unknown) => {
        throw new Error(
          `Cannot copy the machine's changes back from ${imageOf(record)}: ${describeError(cause)}`,
        );
      },
    );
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
  const copied = record.isCopiedBack === undefined ? "" : ` ${record.result}`;
  // The list would leave no room for the kept image.
  const state = await startServices(record, copied === "").catch((cause: unknown) => {
    const reason = describeError(cause).slice(0, FAILURE_CHARS_MAX);
    const advice =
      cause instanceof SourceAbsent ? ". Boot it, and type start if it asks at its console." : "";
    throw new Error(
      `The files are current, but a service did not start: ${reason}${advice}${copied}`,
    );
  });
  const result = `${state}${copied}${record.error === undefined ? "" : ` Before that, ${record.error}`}`;
  adoption.saveIfPossible({ ...record, phase: "ended", result });
  return result;
}
