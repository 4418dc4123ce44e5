/** Returns to the node's own services, with all that the machine has written. Safe to repeat. */
import { existsSync, fstatSync, readFileSync, readSync, rmSync } from "node:fs";
import { join } from "node:path";
import { isInside } from "#model/module/directory.ts";
import { listText } from "#model/protect/findings.ts";
import { REPLACED_FOLDER } from "#model/protect/machine/divide-files.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { isTrigger } from "../../modules/processes/unit-facts.ts";
import { syncDirectory } from "../../platform/atomic-file.ts";
import { bootId } from "../../platform/proc/machine.ts";
import { systemctl } from "../../platform/systemd/tools.ts";
import { parentOf } from "../../storage/tree/entries.ts";
import { removeEntry } from "../../storage/tree/remove.ts";
import { bytesOf, OPEN_ENTRY, OPEN_TO_READ, pathKey, type Tree } from "../../storage/tree/tree.ts";
import { childrenOf } from "../../storage/tree/visit.ts";
import { startContainers } from "../inspection/docker-engine.ts";
import { systemdUnits } from "../protect/systemd-units.ts";
import { type Adoption, type AdoptionRecord, imageOf, markerOf, partialOf } from "./adoption.ts";
import {
  adopt,
  commitList,
  flushView,
  IMAGE_VIEW,
  leftOutOf,
  NODE_VIEW,
  readStamps,
  type Stamp,
  withTree,
  writeList,
} from "./views.ts";

/** The stamps of the image's files at the cut-over. */
export const BASELINE = "baseline.stamps";
/** The files whose content alone has changed. Once their originals are replaced, nothing else shows that. */
const OVERWRITTEN = "overwritten.paths";
const PIECE_BYTES = 2 ** 20;
const [one, other] = [Buffer.alloc(PIECE_BYTES), Buffer.alloc(PIECE_BYTES)];

function isSameContent(a: number, b: number): boolean {
  for (;;) {
    const piece = one.subarray(0, readSync(a, one));
    if (!piece.equals(other.subarray(0, readSync(b, other)))) return false;
    if (piece.length === 0) return true;
  }
}

/** fdatasync does not flush the ctime, so after a crash a file can have new data and its old stamp. */
export function isOverwritten(node: Tree, image: Tree, path: string, copiedAtMs: number): boolean {
  // A file that the node has changed since says nothing about the machine.
  const isAsCopied = node.with(bytesOf(path), OPEN_ENTRY, (fd) => {
    const status = fstatSync(fd);
    return status.isFile() && status.ctimeMs <= copiedAtMs;
  });
  if (!isAsCopied) return false;
  const isSame = node.with(bytesOf(path), OPEN_TO_READ, (original) =>
    image.with(bytesOf(path), OPEN_TO_READ, (copy) => isSameContent(original, copy)),
  );
  return isSame === false;
}

/** Each attempt compares anew, in case the image was used since the last one. */
async function listChanges(record: AdoptionRecord, isClean: boolean): Promise<Stamp[]> {
  await adopt("scan", IMAGE_VIEW, "scanned", ...leftOutOf(record).globs);
  await adopt("compare", BASELINE, "scanned", "changed");
  const changes = Array.from(readStamps("changed"));
  if (isClean) return changes;
  const earlier = new Set(
    existsSync(OVERWRITTEN) ? readFileSync(OVERWRITTEN, "latin1").split("\0") : [],
  );
  const paths = withTree(NODE_VIEW, (node) =>
    withTree(IMAGE_VIEW, (image) =>
      Array.from(readStamps("scanned"))
        .filter(({ type }) => type === "f")
        .map(({ path }) => path)
        .filter((path) => earlier.has(path) || isOverwritten(node, image, path, record.atMs)),
    ),
  );
  writeList("found", paths);
  await commitList("found", OVERWRITTEN);
  return [...changes, ...paths.map((path) => ({ isNew: true, type: "f", path }))];
}

/** Links the originals into a folder on each disk, which takes no time. Returns the folders. */
async function keepOriginals(
  { disks, jobId }: AdoptionRecord,
  paths: readonly string[],
): Promise<string[]> {
  const files = withTree(NODE_VIEW, (node) =>
    paths.filter((path) =>
      node.with(bytesOf(path), OPEN_ENTRY, (fd) => !fstatSync(fd).isDirectory()),
    ),
  );
  const tops = new Map(disks.map((disk) => [disk, pathKey(Buffer.from(disk))]));
  const byDisk = Map.groupBy(
    files,
    (path) => disks.findLast((disk) => isInside(`/${path}`, tops.get(disk) ?? "")) ?? "/",
  );
  const name = REPLACED_FOLDER + jobId;
  for (const [disk, some] of byDisk) {
    writeList(
      "kept",
      some.map((path) => `/${path}`.slice(tops.get(disk)?.length).replace(/^\//u, "")),
    );
    await adopt("keep", disk, name);
  }
  return disks.map((disk) => join(disk, name)).filter((folder) => existsSync(folder));
}

/** A directory stays if the node has other files in it. */
function removeDeleted(paths: readonly string[]): void {
  withTree(NODE_VIEW, (node) => {
    for (const path of paths.toSorted().toReversed().map(bytesOf))
      if (childrenOf(node, path).length === 0) removeEntry(node, path);
  });
}

async function copyBack(record: AdoptionRecord): Promise<string> {
  const isClean =
    (await adopt("state", imageOf(record))).trim() === "clean" && record.bootId === bootId();
  await adopt("view", "rw", ...record.disks);
  await adopt("open", imageOf(record));
  const leftOut = leftOutOf(record);
  const stamps = (await listChanges(record, isClean)).filter(({ path }) => {
    const name = `/${bytesOf(path)}`;
    return !leftOut.has(name) && !record.adapted.includes(name);
  });
  const changed = new Map(
    stamps.filter(({ isNew }) => isNew).map(({ path, type }) => [path, type]),
  );
  const deleted = stamps.filter(({ path }) => !changed.has(path)).map(({ path }) => path);
  const folders = await keepOriginals(record, [...changed.keys(), ...deleted]);
  // Other deletions come last, because rsync itself may need a library that an upgrade has renamed.
  const isInTheWay = (path: string): boolean =>
    path !== "" && ((changed.get(path) ?? "d") !== "d" || isInTheWay(parentOf(path)));
  removeDeleted(deleted.filter(isInTheWay));
  writeList("returned", [...changed.keys()]);
  await adopt("copy-back");
  removeDeleted(deleted);
  await flushView(NODE_VIEW, record.disks);
  await adopt("close", imageOf(record));
  const count = [...changed.values()].filter((type) => type !== "d").length;
  const kept = folders.length > 0 ? ` The replaced files are in ${folders.join(", ")}.` : "";
  return `Copied back from the machine: ${count} changed, ${deleted.length} deleted.${kept} `;
}

export async function startOriginals({ moduleId, before }: AdoptionRecord): Promise<void> {
  if (before === undefined) return;
  await systemdUnits.reinstate(markerOf(moduleId));
  // A crash may have come between the removal of the conditions and this reload.
  await systemctl.output(["daemon-reload"]);
  const { running, containers } = before;
  // Its files may have been replaced.
  await systemctl.run(["kill", "--signal=HUP", "rsyslog.service"]);
  // As at a boot, one transaction orders the services. The second call names those that fail.
  for (const units of [running.filter(isTrigger), running])
    if (units.length > 0) await systemctl.run(["start", "--", ...units]);
  await systemdUnits.start(running);
  await startContainers(containers);
}

export async function rollBack(
  adoption: Adoption,
  first: AdoptionRecord,
  report: (text: string) => void,
): Promise<string> {
  let record = first;
  if (record.phase === "ended") return record.result;
  const hasRun =
    record.phase === "returning" || (record.phase === "switched" && !existsSync(partialOf(record)));
  if (hasRun) {
    record = adoption.save({ ...record, phase: "returning" });
    report("Copying the machine's changes back.");
    const result = await copyBack(record).catch((cause: unknown) => {
      const command = join(adoption.stateDirectory, "commands/mirrorfarm-machine");
      throw new Error(
        `The services stay stopped, because only ${imageOf(record)} has the newest data. To retry, run on that node: ${command} roll-back. Cause: ${describeError(cause)}`,
      );
    });
    record = adoption.save({ ...record, phase: "returned", result, isCopiedBack: true });
  } else record = adoption.save({ ...record, phase: "returned" });
  report("Starting the services.");
  const failure = await startOriginals(record).then(() => null, describeError);
  rmSync(partialOf(record), { force: true });
  if (record.isCopiedBack) rmSync(imageOf(record), { force: true });
  if (existsSync(record.data)) syncDirectory(record.data);
  adoption.removeLists();
  const copied = record.isCopiedBack ? record.result : "";
  if (failure !== null) {
    // An image that a repetition finds belongs to a later module.
    adoption.save({ ...record, isCopiedBack: false });
    throw new Error(`${copied}The files are current, but a service did not start: ${failure}`);
  }
  const { before, error } = record;
  const state =
    before === undefined
      ? "The services were not stopped."
      : `Running as before: ${listText(before.running) || "no unit"}.`;
  const result = `${copied}${state}${error === undefined ? "" : ` Before that, ${error}`}`;
  adoption.save({ ...record, phase: "ended", result });
  return result;
}
