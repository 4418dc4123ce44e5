/** The node's files and the image, as a process below `adopt.sh isolate` sees them. */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { LeftOut } from "#model/machine/adoption/divide-files.ts";
import { guestCgroup } from "../../../modules/machine/enter-machine.ts";
import type { RunningMachine } from "../../../modules/machine/running-machine.ts";
import { syncDirectory } from "../../../platform/atomic-file.ts";
import { runProgram } from "../../../platform/exec-file.ts";
import { mountImage } from "../../../storage/image/image-file.ts";
import { awaitRelease } from "../../../storage/image/loop-devices.ts";
import { type Tree, treeAt } from "../../../storage/tree/tree.ts";
import { withDirectory } from "../../../storage/tree/with-directory.ts";
import { ADOPT, type AdoptionRecord } from "./adoption.ts";

export const NODE_VIEW = "/run/mirrorfarm-adoption/node";
export const IMAGE_VIEW = "/run/mirrorfarm-adoption/image";
const COPY_MS_MAX = 48 * 3_600_000;
const ERROR_LINES = 3;

export class StepError extends Error {
  readonly exitCode: unknown;

  constructor(message: string, exitCode: unknown) {
    super(message);
    this.exitCode = exitCode;
  }
}

export async function run(program: string, args: readonly string[]): Promise<string> {
  const { error, stdout, stderr } = await runProgram(program, args, {
    timeout: COPY_MS_MAX,
    maxBuffer: 2 ** 26,
  });
  if (error === null) return stdout;
  const lines = stderr.replaceAll(NODE_VIEW, "").trim().split("\n").slice(0, ERROR_LINES);
  throw new StepError(
    lines.join(" ").slice(0, 600) || `${program} failed: ${error.message}`,
    error.code,
  );
}

export const adopt = (...args: readonly string[]): Promise<string> => run("bash", [ADOPT, ...args]);

export async function openImage(image: string): Promise<void> {
  mkdirSync(IMAGE_VIEW, { recursive: true });
  await awaitRelease(image);
  await mountImage(image, IMAGE_VIEW);
  await adopt("restrict", "rw", IMAGE_VIEW);
}

export async function closeImage(image: string): Promise<void> {
  await run("umount", [IMAGE_VIEW]);
  await awaitRelease(image);
  await adopt("close", image);
}

/** Mounts the disk of a running machine. In its cgroup, a fence ends this process too. */
export async function shareImage(machine: RunningMachine): Promise<void> {
  mkdirSync(IMAGE_VIEW, { recursive: true });
  writeFileSync(guestCgroup(machine), "0");
  await run("mount", ["-t", "ext4", `/dev/${machine.device}`, IMAGE_VIEW]);
  await adopt("restrict", "ro", IMAGE_VIEW);
}

export const flushView = (view: string, disks: readonly string[] = ["/"]): Promise<string> =>
  run("sync", ["--file-system", ...disks.map((disk) => view + disk)]);

export const leftOutOf = ({ leftOut, disks }: AdoptionRecord): LeftOut =>
  new LeftOut(leftOut, disks);

export const withTree = <T>(view: string, use: (tree: Tree) => T): T =>
  withDirectory(view, (fd) => use(treeAt(fd)));

/** `path` is Latin-1, without the leading slash. `isNew`: only the second of two lists has the stamp. */
export type Stamp = { readonly isNew: boolean; readonly type: string; readonly path: string };

/** Lists are in the working directory. */
export function* readStamps(list: string): Generator<Stamp> {
  const content = readFileSync(list);
  for (let at = 0, end = content.indexOf(0); end >= 0; at = end + 1, end = content.indexOf(0, at)) {
    const [, tab, type = "", path = ""] =
      /^(\t?)(.) \S+ \S+ \/(.+)$/su.exec(content.toString("latin1", at, end)) ?? [];
    if (path === "") throw new Error(`the list ${list} is damaged`);
    yield { isNew: tab !== "", type, path };
  }
}

export const writeList = (list: string, paths: readonly string[]): void =>
  writeFileSync(list, paths.map((path) => `${path}\0`).join(""), "latin1");

/** Gives a complete list its name, durably. */
export async function commitList(from: string, to: string): Promise<void> {
  await run("sync", [from]);
  renameSync(from, to);
  syncDirectory(".");
}
