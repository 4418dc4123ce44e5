/** The source's files and the image, as a process in a mount namespace of its own sees them. */
import { mkdirSync, writeFileSync } from "node:fs";
import { LeftOut } from "#model/machine/adoption/divide-files.ts";
import { guestCgroup } from "../../../modules/machine/enter-machine.ts";
import type { RunningMachine } from "../../../modules/machine/running-machine.ts";
import { toolOutput } from "../../../platform/exec-file.ts";
import { DISK_WORK, mountImage } from "../../../storage/image/image-file.ts";
import { awaitRelease } from "../../../storage/image/loop-devices.ts";
import { FileReader } from "../copier/file-reader.ts";
import { FileWriter } from "../copier/file-writer.ts";
import { ADOPT, type AdoptionRecord } from "./adoption.ts";

export const SOURCE_VIEW = "/run/mirrorfarm-adoption/source";
export const IMAGE_VIEW = "/run/mirrorfarm-adoption/image";

export const imageFiles = {
  reader: new FileReader(IMAGE_VIEW),
  writer: new FileWriter(IMAGE_VIEW, false),
};

export const run = (...command: readonly string[]): Promise<string> =>
  toolOutput(command, DISK_WORK);

export const adopt = (...args: readonly string[]): Promise<string> => run("bash", ADOPT, ...args);

export async function openImage(image: string): Promise<void> {
  mkdirSync(IMAGE_VIEW, { recursive: true });
  await awaitRelease(image);
  await mountImage(image, IMAGE_VIEW, ["noatime", "nodev"]);
}

export async function closeImage(image: string): Promise<void> {
  await run("umount", IMAGE_VIEW);
  await awaitRelease(image);
  await adopt("close", image);
}

/** Mounts the disk of a running machine. In its cgroup, a fence ends this process too. */
export async function shareImage(machine: RunningMachine): Promise<void> {
  mkdirSync(IMAGE_VIEW, { recursive: true });
  writeFileSync(guestCgroup(machine), "0");
  await run("mount", "-t", "ext4", `/dev/${machine.device}`, IMAGE_VIEW);
  await adopt("restrict", "ro", IMAGE_VIEW);
}

export const flushView = (view: string, disks: readonly string[] = ["/"]): Promise<string> =>
  run("sync", "--file-system", ...disks.map((disk) => view + disk));

export const leftOutOf = ({ leftOut, disks }: AdoptionRecord): LeftOut =>
  new LeftOut(leftOut, disks);
