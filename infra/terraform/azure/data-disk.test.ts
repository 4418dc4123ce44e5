/** Runs the script below a temporary root, with files as its disks. */
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";

const FAKES = "sleep() { exit 9; }; mountpoint() { :; }; PATH=$PATH:/usr/sbin\n";
/** The kernel's names need not follow the namespace IDs. */
const DISKS = [
  ["nvme0n1", "MSFT NVMe Accelerator v1.0", 1],
  ["nvme0n2", "MSFT NVMe Accelerator v1.0", 3],
  ["nvme0n3", "MSFT NVMe Accelerator v1.0", 2],
  ["nvme1n2", "Microsoft NVMe Direct Disk v2", 2],
] as const;

test("without Azure's udev rules, only the NVMe disk at LUN 0 is formatted", () => {
  const root = folderForTest("data-disk-");
  mkdirSync(join(root, "dev"));
  for (const [name, model, namespace] of DISKS) {
    mkdirSync(join(root, "sys/block", name, "device"), { recursive: true });
    writeFileSync(join(root, "sys/block", name, "device/model"), `${model}   \n`);
    writeFileSync(join(root, "sys/block", name, "nsid"), `${namespace}\n`);
    writeFileSync(join(root, "dev", name), Buffer.alloc(16 * 2 ** 20));
  }
  const script = readFileSync(join(import.meta.dirname, "data-disk.sh"), "utf8").replaceAll(
    /(?<=[ "])\/(etc|data|sys|dev(?!\/zero))\b/g,
    `${root}/$1`,
  );
  expect(spawnSync("bash", ["-c", FAKES + script]).status).toBe(0);
  const isFormatted = (name: string): boolean =>
    readFileSync(join(root, "dev", name)).some(Boolean);
  expect(DISKS.map(([name]) => name).filter(isFormatted)).toEqual(["nvme0n3"]);
});
