/** Enlarges a running machine's disk. Each step is safe to repeat. */

import { statSync, writeFileSync } from "node:fs";
import { toolOutput } from "../../../platform/exec-file.ts";
import { readStatus } from "../../../platform/proc/process-status.ts";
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

const CAP_SYS_RESOURCE = 24n;

/** A node that is itself a container may lack the capability that ext4 requires. */
const canResize = (): boolean =>
  ((BigInt(`0x${readStatus(process.pid)?.("CapEff")[0] ?? 0}`) >> CAP_SYS_RESOURCE) & 1n) === 1n;

/** The caller has checked the room on both nodes. A smaller size only completes an earlier growth. */
export async function growDisk(moduleId: string, bytes: number): Promise<void> {
  if (!canResize())
    throw new Error("this node lacks the capability CAP_SYS_RESOURCE, which resizing needs");
  const machine = requireMachine(moduleId);
  const device = `/dev/${machine.device}`;
  const image = backingFileOf(device);
  const present = statSync(image).size;
  // From here on, a fence must find this process.
  writeFileSync(guestCgroup(machine), "0");
  const steps = [
    ...(bytes > present
      ? [["fallocate", `--offset=${present}`, `--length=${bytes - present}`, "--", image]]
      : []),
    ["sync", "--", image],
    ["losetup", "--set-capacity", device],
    [...RESIZE, device, pathsOf(moduleId).root],
  ];
  for (const step of steps) await toolOutput(step, DISK_WORK);
}
