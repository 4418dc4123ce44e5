/** Fills the image with the node's files, in passes, and adapts it to its container. */

import { existsSync, mkdirSync, rmSync, statfsSync, symlinkSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { gainsFromPass } from "#model/machine/adoption/divide-files.ts";
import type { Division } from "#model/machine/adoption/divide-units.ts";
import { bytesText, durationText } from "#model/shared/quantity-text.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { bootId } from "../../../platform/proc/host-state.ts";
import { createImage } from "../../../storage/image/image-file.ts";
import { removeEntry } from "../../../storage/tree/remove.ts";
import { bytesOf } from "../../../storage/tree/tree.ts";
import { adaptMounts, UNITS } from "./adapt-mounts.ts";
import { type Adoption, type AdoptionRecord, partialOf } from "./adoption.ts";
import { type Flags, loadFlags, readFlags, saveFlags, setFlags } from "./file-flags.ts";
import {
  adopt,
  closeImage,
  commitList,
  flushView,
  IMAGE_VIEW,
  leftOutOf,
  NODE_VIEW,
  openImage,
  readStamps,
  StepError,
  withTree,
} from "./views.ts";

/** The stamps that the node's files had before they were copied into the image. */
export const COPIED = "copied.stamps";
/** The boot in which a pass last verified the image. A power cut can keep new data and lose its ctime. */
const VERIFIED_BOOT = "verified.boot";
/** The flags of the node's files. The image gets them last, because they would stop a pass. */
const FLAGS = "copied.flags";
/** Exists while the image may have those flags. */
const FLAGS_APPLIED = "applied.flags";
/** Longer than any file system's resolution of ctime. */
const CTIME_TICK_MS = 1_100;
const PROGRESS_MS = 2_000;
const PARTIAL_TRANSFER = 23;
const ATTEMPTS_MAX = 3;

export async function openViews(record: AdoptionRecord): Promise<void> {
  await adopt("view", "ro", ...record.disks);
  await openImage(partialOf(record));
  writeFileSync("rules", `${leftOutOf(record).rsyncRules.join("\n")}\n`);
}

/** A change of a flag changes the ctime, so only the files of new stamps are asked again. */
function updateFlags(isComplete: boolean): void {
  const flags: Flags = isComplete ? new Map() : loadFlags(FLAGS);
  const paths = Array.from(readStamps(isComplete ? "scanned" : "changed"), ({ path }) => path);
  for (const path of ["", ...paths]) flags.delete(path);
  saveFlags(FLAGS, new Map([...flags, ...readFlags(NODE_VIEW, ["", ...paths])]));
}

export function applyFlags(): void {
  const flags = loadFlags(FLAGS);
  saveFlags(FLAGS_APPLIED, flags);
  setFlags(IMAGE_VIEW, flags);
}

/** For a cut-over that is repeated. */
async function withdrawFlags(): Promise<void> {
  if (!existsSync(FLAGS_APPLIED)) return;
  setFlags(
    IMAGE_VIEW,
    Array.from(loadFlags(FLAGS_APPLIED), ([path]) => [path, 0]),
  );
  await flushView(IMAGE_VIEW);
  rmSync(FLAGS_APPLIED);
}

/** rsync trusts a file's size and mtime, so each file whose inode or ctime has changed is removed first. */
async function copyOnce(record: AdoptionRecord, isLive: boolean): Promise<void> {
  await adopt("scan", NODE_VIEW, "scanned", ...leftOutOf(record).globs);
  // After the flush, a write through a mapping changes the ctime again. After the tick, every write does.
  if (isLive) await Promise.all([flushView(NODE_VIEW, record.disks), sleep(CTIME_TICK_MS)]);
  await withdrawFlags();
  if (existsSync(COPIED)) {
    await adopt("compare", COPIED, "scanned", "changed");
    withTree(IMAGE_VIEW, (image) => {
      for (const { type, path } of readStamps("changed"))
        if (type !== "d") removeEntry(image, bytesOf(path));
    });
  } else writeFileSync(VERIFIED_BOOT, bootId());
  const options = readOrEmpty(VERIFIED_BOOT) === bootId() ? [] : ["--checksum"];
  updateFlags(!existsSync(COPIED) || !existsSync(FLAGS) || options.length > 0);
  const commit = async (): Promise<void> => {
    await flushView(IMAGE_VIEW);
    await commitList("scanned", COPIED);
  };
  await adopt("copy", ...options).catch(async (error: unknown) => {
    if (isPartial(error)) await commit();
    throw error;
  });
  await commit();
  writeFileSync(VERIFIED_BOOT, bootId());
}

/** A file that shrinks while it is read causes this too. */
const isPartial = (error: unknown): boolean =>
  error instanceof StepError && error.exitCode === PARTIAL_TRANSFER;

export async function copyPass(record: AdoptionRecord, isLive: boolean): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await copyOnce(record, isLive);
    } catch (error) {
      if (attempt === ATTEMPTS_MAX || !isPartial(error)) throw error;
    }
  }
}

function usedText(): string {
  const { blocks, bfree, bsize } = statfsSync(IMAGE_VIEW);
  return bytesText((blocks - bfree) * bsize);
}

export async function copyLive(
  adoption: Adoption,
  record: AdoptionRecord,
  report: (text: string) => void,
): Promise<string> {
  if (record.phase !== "copying") return record.result;
  const partial = partialOf(record);
  // Without a completed pass, nothing in the image can be trusted.
  if (!existsSync(COPIED)) {
    report(`Creating a disk of ${bytesText(record.sizeBytes)}.`);
    rmSync(partial, { force: true });
    mkdirSync(dirname(record.data), { recursive: true, mode: 0o755 });
    mkdirSync(record.data, { recursive: true, mode: 0o700 });
    await createImage(partial, record.sizeBytes);
  }
  await openViews(record);
  const durationsMs: number[] = [];
  const progress = setInterval(
    () => report(`Pass ${durationsMs.length + 1}: ${usedText()} copied.`),
    PROGRESS_MS,
  );
  try {
    while (gainsFromPass(durationsMs)) {
      const startedAtMs = performance.now();
      await copyPass(record, true);
      durationsMs.push(performance.now() - startedAtMs);
    }
  } finally {
    clearInterval(progress);
  }
  const result = `Copied ${usedText()} in ${durationsMs.length} passes. The last took ${durationText(durationsMs.at(-1) ?? 0)}.`;
  await closeImage(partial);
  adoption.save({ ...record, phase: "copied", atMs: Date.now(), result });
  return result;
}

/** Completes the image. Returns the paths that it has written. `files` has the unit file of each unit. */
export async function adaptImage(
  record: AdoptionRecord,
  { staying, toEnable }: Division,
  files: ReadonlyMap<string, string>,
): Promise<string[]> {
  const { links, texts } = await adaptMounts(record);
  for (const { unit } of staying) links.set(`${UNITS}/${unit}`, "/dev/null");
  for (const { unit } of toEnable)
    links.set(`${UNITS}/multi-user.target.wants/${unit}`, files.get(unit) ?? "");
  // DHCP or a cloud agent may have set the name.
  if (readOrEmpty("/etc/hostname").trim() !== hostname())
    texts.set("/etc/hostname", `${hostname()}\n`);
  const paths = [...links.keys(), ...texts.keys()];
  withTree(IMAGE_VIEW, (image) => {
    for (const path of paths) {
      removeEntry(image, Buffer.from(path.slice(1)));
      mkdirSync(dirname(IMAGE_VIEW + path), { recursive: true, mode: 0o755 });
    }
  });
  for (const [path, target] of links) symlinkSync(target, IMAGE_VIEW + path);
  for (const [path, text] of texts) writeFileSync(IMAGE_VIEW + path, text, { mode: 0o644 });
  applyFlags();
  return paths;
}
