/** Finds the loop devices of a machine's disk. The calls may wait for a hung disk, so the agent makes none. */
import { existsSync, readdirSync } from "node:fs";
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  inUseText,
  type Ownership,
  ownershipByMark,
  ownershipByOwner,
} from "#model/machine/loop-owner.ts";
import { runProgram, toolOutput } from "../../platform/exec-file.ts";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import { readMounts } from "../../platform/proc/mounts.ts";

const ANSWER_MS_MAX = 20_000;
/** A dead device answers at once. */
const ERROR_MS_MAX = 2_000;
const RELEASE_MS_MAX = 600_000;
const RELEASE_POLL_MS = 100;

export type Loop = { readonly device: string; readonly ownership: Exclude<Ownership, "other"> };

export type LoopFilter = {
  /** Ignores the devices of a replicated directory's mount, which are the module's own. */
  readonly isBeneathMount?: boolean;
  readonly ownDevice?: string;
};

const attribute = (device: string, name: string): string =>
  readOrEmpty(`/sys/block/${basename(device)}/${name}`).replace(/\n$/u, "");

export const backingFileOf = (device: string): string => attribute(device, "loop/backing_file");

const ask = ([program = "", ...args]: readonly string[], timeout: number) =>
  runProgram(program, args, {
    timeout,
    killSignal: "SIGKILL",
    env: { ...process.env, LC_ALL: "C" },
  });

/** In a container, such as a rehearsal's, the kernel creates no device nodes. */
export async function addDeviceNode(device: string): Promise<void> {
  const numbers = attribute(device, "dev");
  if (!existsSync(device) && numbers !== "")
    await runProgram("mknod", ["-m", "600", device, "b", ...numbers.split(":")]);
}

/** The kernel asks the file's file system. If that reports an error, the result is empty. */
async function queryOwner(device: string, timeoutMs: number): Promise<string | null> {
  const query = ["losetup", "--noheadings", "--raw", "--output=BACK-MAJ:MIN", device];
  const { error, stdout } = await ask(query, timeoutMs);
  return error === null ? stdout.replaceAll("\\x20", "").trim() : null;
}

export const resolveImage = async (image: string): Promise<string> =>
  (await toolOutput(["realpath", "-m", "--", image])).replace(/\n$/u, "");

/** Includes the file system that a replicated directory's mount covers. The last one is on top. */
export const mountsAbove = (path: string): ReturnType<typeof readMounts> =>
  readMounts().filter((mount) => path.startsWith(mount.path.replace(/\/?$/u, "/")));

/** The devices that may have the image open. */
export async function loopsOf(image: string, filter: LoopFilter = {}): Promise<Loop[]> {
  const attached = readdirSync("/sys/block")
    .map((name) => `/dev/${name}`)
    .filter((device) => device !== filter.ownDevice && backingFileOf(device) !== "");
  if (attached.length === 0) return [];
  const path = await resolveImage(image);
  const fileSystems = mountsAbove(path)
    .filter(({ type }) => filter.isBeneathMount !== true || type !== "fuse.mirrorfarm")
    .map(({ device }) => device);
  const loops: Loop[] = [];
  for (const device of attached) {
    // Once the namespace that attached the file has ended, the kernel omits the mount point.
    const file = backingFileOf(device);
    if (file === "" || !path.endsWith(file)) continue;
    await addDeviceNode(device);
    const ownership =
      ownershipByMark(BigInt(attribute(device, "loop/sizelimit")), fileSystems) ??
      ownershipByOwner(await queryOwner(device, ANSWER_MS_MAX), fileSystems);
    if (ownership !== "other" && backingFileOf(device) !== "") loops.push({ device, ownership });
  }
  return loops;
}

/** A device whose FUSE connection was aborted can linger, but never writes again. A slow one may. */
async function isDead({ device, ownership }: Loop, image: string): Promise<boolean> {
  const failsWith = async (text: string, ...command: string[]): Promise<boolean> => {
    const { error, stderr } = await ask(command, ERROR_MS_MAX);
    return error !== null && stderr.includes(text);
  };
  const isDisconnected =
    ownership === "own"
      ? await failsWith("not connected", "stat", "--file-system", "--", image)
      : (await queryOwner(device, ERROR_MS_MAX)) === "";
  const read = ["dd", `if=${device}`, "of=/dev/null", "iflag=direct", "bs=4096", "count=1"];
  return isDisconnected && (await failsWith("Input/output error", ...read));
}

/** Null only if no device can write to the image. */
async function whyInUse(image: string, filter?: LoopFilter): Promise<string | null> {
  for (const loop of await loopsOf(image, filter))
    if (!(await isDead(loop, image))) return inUseText(image, loop.device, loop.ownership);
  return null;
}

export async function requireUnused(image: string, filter?: LoopFilter): Promise<void> {
  const reason = await whyInUse(image, filter);
  if (reason !== null) throw new Error(reason);
}

/** The kernel writes the last dirty pages after the machine's last process has ended. */
export async function awaitRelease(image: string): Promise<void> {
  const endMs = performance.now() + RELEASE_MS_MAX;
  for (let reason = await whyInUse(image); reason !== null; reason = await whyInUse(image)) {
    if (performance.now() > endMs) throw new Error(reason);
    await sleep(RELEASE_POLL_MS);
  }
}
