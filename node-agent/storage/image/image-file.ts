/** Creates and mounts a machine's disk, which is an ext4 file system in a file. */
import { closeSync, existsSync, openSync, rmSync, statSync, truncateSync } from "node:fs";
import { dirname } from "node:path";
import { BLOCK_BYTES, BYTES_PER_INODE } from "#model/machine/disk-size.ts";
import { markOf } from "#model/machine/loop-owner.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { bytesText } from "#model/shared/quantity-text.ts";
import { runProgram, toolOutput } from "../../platform/exec-file.ts";
import { addDeviceNode, mountsAbove, requireUnused, resolveImage } from "./loop-devices.ts";

/** For a step whose time grows with the disk. The module's own time limits end it earlier. */
export const DISK_WORK = { timeout: 48 * 3_600_000, maxBuffer: 2 ** 26 };
const ATTACH_ATTEMPTS_MAX = 10;
/** e2fsck's first exit code for errors that it has not corrected. */
const UNCORRECTED = 4;
/** Named one by one, because a newer mke2fs adds features that the other node's kernel may lack. */
const FEATURES = [
  ...["none", "has_journal", "ext_attr", "resize_inode", "dir_index", "filetype", "extent"],
  ...["64bit", "flex_bg", "sparse_super", "large_file", "huge_file", "dir_nlink", "extra_isize"],
  "metadata_csum",
];
const FORMAT = [
  ...["mke2fs", "-qF", "-b", `${BLOCK_BYTES}`, "-I", "256", "-i", `${BYTES_PER_INODE}`, "-m", "1"],
  ...["-e", "remount-ro", "-O", FEATURES.join(), "-E", "lazy_itable_init=0,lazy_journal_init=0"],
];

export async function createImage(image: string, bytes: number): Promise<void> {
  closeSync(openSync(image, "wx", 0o600));
  try {
    truncateSync(image, bytes);
    await toolOutput([...FORMAT, image], DISK_WORK);
    // The reservation follows mke2fs, which frees the file's blocks.
    await toolOutput(["fallocate", `--length=${bytes}`, image], DISK_WORK);
  } catch (error) {
    rmSync(image);
    throw new Error(
      `cannot create a disk of ${bytesText(bytes)} in ${dirname(image)} (${describeError(error)}): free some space there, or choose a smaller size`,
    );
  }
}

async function attach(image: string): Promise<string> {
  const fileSystem = mountsAbove(await resolveImage(image)).at(-1)?.device;
  if (fileSystem === undefined) throw new Error(`cannot find the file system of ${image}`);
  const options = [
    "--direct-io=on",
    `--sector-size=${BLOCK_BYTES}`,
    `--sizelimit=${markOf(fileSystem)}`,
  ];
  if (!existsSync("/dev/loop-control"))
    await toolOutput(["mknod", "-m", "600", "/dev/loop-control", "c", "10", "237"]);
  let failure = "";
  // Another program may take the free device first.
  for (let attempt = 0; attempt < ATTACH_ATTEMPTS_MAX; attempt += 1) {
    const [device = ""] = (await toolOutput(["losetup", "--find"])).split(/\s/u);
    await addDeviceNode(device);
    const { error, stderr } = await runProgram("losetup", [...options, device, image]);
    if (error === null) return device;
    failure = stderr.trim() || error.message;
  }
  throw new Error(`cannot attach ${image} to a loop device: ${failure}`);
}

async function replayJournal(image: string, device: string): Promise<void> {
  const { error, stdout, stderr } = await runProgram("e2fsck", ["-p", device], DISK_WORK);
  if (error === null) return;
  const report = (stderr + stdout).trim().replaceAll("\n", " ") || error.message;
  if (typeof error.code === "number" && error.code < UNCORRECTED)
    return console.error(`e2fsck has repaired ${image}: ${report}`);
  throw new Error(
    `${report} To repair the disk, stop the module and run e2fsck -f ${image} on the last primary, or restore a backup`,
  );
}

/** Returns the loop device, which the kernel releases with the last mount. */
export async function mountImage(
  image: string,
  directory: string,
  options: readonly string[] = [],
): Promise<string> {
  if (statSync(image, { throwIfNoEntry: false })?.isFile() !== true)
    throw new Error(`${image} not found`);
  const device = await attach(image);
  const held = openSync(device, "r");
  try {
    // Detaching an open device defers its release, which then also follows a SIGKILL.
    await toolOutput(["losetup", "--detach", device]);
    // Of two concurrent mounts, at least one finds the other's device here.
    await requireUnused(image, { ownDevice: device });
    await replayJournal(image, device);
    const all = ["errors=remount-ro", ...options].join();
    await toolOutput(["mount", "-t", "ext4", "-o", all, device, directory], DISK_WORK);
    return device;
  } finally {
    closeSync(held);
  }
}
