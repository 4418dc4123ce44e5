/** The commands of a machine's unit. */
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { bootCommand, DEVICES, LOOP_DEVICES, MOUNT_OPTIONS } from "#model/machine/boot-plan.ts";
import type { MachineSpec } from "#model/machine/machine-spec.ts";
import { replaceProcess, runProgram } from "../../../platform/exec-file.ts";
import { AT_FDCWD, mknodat, S_IFBLK, S_IFCHR } from "../../../platform/linux/file.ts";
import { cString } from "../../../platform/linux/library.ts";
import { cgroupOf } from "../../../platform/proc/cgroups.ts";
import { ownsKernel } from "../../../platform/proc/network-settings.ts";
import { mountImage } from "../../../storage/image/image-file.ts";
import { awaitRelease, loopsOf } from "../../../storage/image/loop-devices.ts";
import { initFiles } from "../init/init-files.ts";
import { pathsOf } from "../machine-paths.ts";
import { connectMachine, disconnectMachine } from "../network/connect-machine.ts";

const LOOP_MAJOR = 7;
const LOOP_CONTROL = (10 << 8) | 237;

/** init.sh copies the device nodes into the machine's /dev. */
function shareFiles(shared: string): void {
  mkdirSync(`${shared}/dev`, { recursive: true });
  for (const [path, text] of Object.entries(initFiles(shared, { isReplicated: true })))
    writeFileSync(path, text);
  const add = (name: string, type: number, numbers: number): number =>
    mknodat(AT_FDCWD, cString(`${shared}/dev/${name}`), type | 0o600, numbers);
  add("loop-control", S_IFCHR, LOOP_CONTROL);
  for (let minor = 0; minor < LOOP_DEVICES; minor += 1)
    add(`loop${minor}`, S_IFBLK, (LOOP_MAJOR << 8) | minor);
}

export async function boot({ moduleId, image }: MachineSpec): Promise<void> {
  const paths = pathsOf(moduleId);
  const { root, network, shared } = paths;
  mkdirSync(root, { recursive: true });
  shareFiles(shared);
  // The machine's address is resolvable while a long check of the disk runs.
  const [device] = await Promise.all([
    mountImage(image, root, MOUNT_OPTIONS),
    connectMachine(moduleId),
  ]);
  writeFileSync(paths.device, `${device}\n`);
  writeFileSync(paths.cgroup, `/sys/fs/cgroup${cgroupOf(process.pid)}\n`);
  const devices = DEVICES.filter(existsSync);
  const hasKernelModules = existsSync("/lib/modules");
  replaceProcess(
    bootCommand({ root, network, shared, devices, hasKernelModules, ownsKernel: ownsKernel() }),
  );
}

/** A fence kills the unit's own clean-up too, so the module's stop repeats this. */
export async function endBoot(moduleId: string): Promise<void> {
  const { cgroup, status } = pathsOf(moduleId);
  for (const path of [cgroup, status]) rmSync(path, { force: true });
  await disconnectMachine(moduleId);
}

/** The node keeps its role until the disk has received the last write. */
export async function cleanUp(spec: MachineSpec): Promise<void> {
  await endBoot(spec.moduleId);
  await thaw(spec);
  await awaitRelease(spec.image);
}

/** After an fsfreeze inside, the writers cannot be killed, and the file system outlives its last mount. */
export async function thaw({ moduleId, image }: MachineSpec): Promise<void> {
  const unfreeze = ["sh", "-c", 'mount -n -t ext4 "$0" "$1" && fsfreeze --unfreeze "$1"'];
  for (const { device, ownership } of await loopsOf(image)) {
    if (ownership !== "own" || !existsSync(`/sys/fs/ext4/${basename(device)}`)) continue;
    // It fails unless the file system is frozen.
    await runProgram("unshare", [
      "--mount",
      "--propagation=slave",
      ...unfreeze,
      device,
      pathsOf(moduleId).root,
    ]);
  }
}
