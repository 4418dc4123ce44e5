/** Stops the node's services and completes the image. It runs in the module's `prestart`. */

import { existsSync, renameSync, statSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type Division, divideUnits } from "#model/machine/adoption/divide-units.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { retiredPath } from "#model/states/retirement.ts";
import { isRunning, readUnits } from "../../../modules/processes/unit-facts.ts";
import { RetiredUnits } from "../../../modules/retirement/retired-units.ts";
import { syncDirectory } from "../../../platform/atomic-file.ts";
import { bootId } from "../../../platform/proc/host-state.ts";
import { signal } from "../../../platform/proc/process-table.ts";
import { systemctl } from "../../../platform/systemd/tools.ts";
import { runningContainers } from "../../system/docker-engine.ts";
import { systemdUnits } from "../../system/systemd-units.ts";
import { closeUploads } from "../logins/ssh-gate.ts";
import {
  type Adoption,
  type AdoptionRecord,
  imageOf,
  markerOf,
  partialOf,
  RESERVE,
} from "./adoption.ts";
import { recordWorkload } from "./confirm-machine.ts";
import { adaptImage, COPIED, copyPass, openViews } from "./copy-system.ts";
import { BASELINE } from "./machine-changes.ts";
import { startOriginals } from "./roll-back.ts";
import { listProcesses, readRunningSystem } from "./running-system.ts";
import { adopt, closeImage, commitList, IMAGE_VIEW, leftOutOf, run } from "./views.ts";

const POLL_MS = 100;
const RESERVE_BYTES = 16 * 2 ** 20;
/** A rollback scans the image, sorts that list, and compares it with another. */
const LISTS_MAX = 3;
const SIGNAL_MS_MAX = 30_000;

const noticeOf = (record: AdoptionRecord): string =>
  `This node's services have moved into the machine ${record.moduleId}, whose disk is ${imageOf(record)} on the node that mirrorfarm status shows as primary.
Their files on this node date from ${new Date().toISOString()}, and lack all later changes.
To start the services on those old files anyway, stop the machine and run: rm ${retiredPath(markerOf(record.moduleId))}`;

async function stopUnits(units: readonly string[]): Promise<void> {
  const isScope = (unit: string): boolean => unit.endsWith(".scope");
  // An engine stops its own containers gracefully. What counts is the state afterwards.
  for (const some of [units.filter((unit) => !isScope(unit)), units.filter(isScope)])
    await systemdUnits.stop(some).catch(() => undefined);
  const active = (await readUnits(units)).filter(isRunning).map(({ Id }) => Id);
  if (active.length > 0) throw new Error(`cannot stop ${active.join(", ")}`);
  // With KillMode=process, cron's jobs and containerd's shims outlive their unit.
  const leftovers = async () => (await listProcesses()).filter(({ unit }) => units.includes(unit));
  let left = await leftovers();
  for (const name of ["SIGTERM", "SIGKILL"] as const) {
    for (const { id } of left) signal(id, name);
    for (
      const endMs = Date.now() + SIGNAL_MS_MAX;
      left.length > 0 && Date.now() < endMs;
      left = await leftovers()
    )
      await sleep(POLL_MS);
  }
  if (left[0] !== undefined) throw new Error(`cannot stop ${left[0].name} of ${left[0].unit}`);
}

async function describe({ moving, listeners }: Division): Promise<AdoptionRecord["before"]> {
  const running = moving
    .filter(
      ({ unit, isRunning, start }) => isRunning && start !== "transient" && !/@\d+-/u.test(unit),
    )
    .map(({ unit }) => unit);
  const ports = listeners.filter(({ protocol }) => protocol === "tcp").map(({ port }) => port);
  const containers = running.includes("docker.service") ? await runningContainers() : [];
  return { running, containers, ports: [...new Set(ports)].sort((a, b) => a - b) };
}

/** Fails on a full disk, before any service stops. */
async function reserveSpace(): Promise<void> {
  const bytes = RESERVE_BYTES + LISTS_MAX * statSync(COPIED).size;
  await run("fallocate", ["--length", `${bytes}`, RESERVE]).catch((error: unknown) => {
    // ZFS cannot reserve space.
    if (!describeError(error).includes("not supported")) throw error;
  });
}

async function completeImage(adoption: Adoption, first: AdoptionRecord): Promise<void> {
  await openViews(first);
  // This pass also fills the caches, which shortens the last one.
  if (first.phase === "copied") await copyPass(first, true);
  await reserveSpace();
  const marker = markerOf(first.moduleId);
  const system = await readRunningSystem(retiredPath(marker), first.before?.running);
  // After a crash, the units that ran before are stopped.
  const units = system.units.map((one) =>
    first.before?.running.includes(one.unit) ? { ...one, isRunning: true } : one,
  );
  const division = divideUnits({ ...system, units }, first.kept);
  const record = adoption.save({
    ...first,
    phase: "stopping",
    before: first.before ?? (await describe(division)),
    workload: first.before ? first.workload : await recordWorkload(system, division, first.kept),
  });
  const lasting = division.moving
    .filter(({ start }) => start !== "transient")
    .map(({ unit }) => unit);
  new RetiredUnits().retire(marker, lasting, [], noticeOf(record));
  await systemctl.output(["daemon-reload"]);
  // An upload that the last pass has missed must fail.
  await closeUploads(record.moduleId);
  await stopUnits(division.moving.map(({ unit }) => unit));
  const atMs = Date.now();
  await copyPass(record, false);
  const adapted = await adaptImage(record, division, system.files);
  await adopt("scan", IMAGE_VIEW, "scanned", ...leftOutOf(record).globs);
  await closeImage(partialOf(record));
  await commitList("scanned", BASELINE);
  adoption.save({ ...record, phase: "switched", atMs, adapted, bootId: bootId() });
}

export async function cutOver(adoption: Adoption, record: AdoptionRecord): Promise<string> {
  if (existsSync(imageOf(record)))
    throw new Error(`${imageOf(record)} has appeared during the job`);
  try {
    if (record.phase !== "switched") await completeImage(adoption, record);
    renameSync(partialOf(record), imageOf(record));
  } catch (cause) {
    // The originals are still current, so they need not wait for the control plane's rollback.
    const error = `the cut-over failed: ${describeError(cause)}`;
    adoption.releaseReserve();
    const latest = adoption.read() ?? record;
    // While the record says `switched`, a later start would boot the image as it is.
    const save = latest.phase === "switched" ? "save" : "saveIfPossible";
    await startOriginals(adoption[save]({ ...latest, phase: "returned", error }));
    throw new Error(error, { cause });
  }
  syncDirectory(record.data);
  return "";
}
