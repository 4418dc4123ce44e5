/** Enlarges a running machine's disk. Each step is safe to repeat. */
import { statfsSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { parseDiskSize } from "#model/machine/disk-size.ts";
import { bytesText } from "#model/shared/quantity-text.ts";
import { toolOutput } from "../../../platform/exec-file.ts";
import { DISK_WORK } from "../../../storage/image/image-file.ts";
import { backingFileOf } from "../../../storage/image/loop-devices.ts";
import { guestCgroup, requireMachine } from "../enter-machine.ts";
import { pathsOf } from "../machine-paths.ts";

const RESIZE = [
  "unshare",
  "--mount",
  "--propagation=slave",
  "sh",
  "-ec",
  'mount -t ext4 "$0" "$1"; resize2fs "$0"',
];

export async function growDisk(moduleId: string, size: string): Promise<void> {
  const parsed = parseDiskSize(size);
  if (!parsed.ok) throw new Error(parsed.error);
  const machine = requireMachine(moduleId);
  const device = `/dev/${machine.device}`;
  const image = backingFileOf(device);
  const present = statSync(image).size;
  const added = parsed.value - present;
  if (added < 0) throw new Error(`the disk already has ${bytesText(present)}, and cannot shrink`);
  const { bavail, bsize } = statfsSync(image);
  if (added >= bavail * bsize)
    throw new Error(
      `${dirname(image)} has no room for a disk of ${size}: enlarge the disk beneath it on both nodes first`,
    );
  // From here on, a fence must find this process.
  writeFileSync(guestCgroup(machine), "0");
  const steps = [
    ...(added === 0
      ? []
      : [["fallocate", `--offset=${present}`, `--length=${added}`, "--", image]]),
    ["sync", "--", image],
    ["losetup", "--set-capacity", device],
    [...RESIZE, device, pathsOf(moduleId).root],
  ];
  for (const step of steps) await toolOutput(step, DISK_WORK);
  console.log(`The disk of ${moduleId} has ${bytesText(parsed.value)}.`);
}
