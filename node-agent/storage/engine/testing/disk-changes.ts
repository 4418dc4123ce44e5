/** Random changes, digests and small disks for the tests of snapshots and rollback logs. */

import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { release } from "node:os";
import { join } from "node:path";
import * as file from "../../../platform/linux/file.ts";
import { cString, systemCall } from "../../../platform/linux/library.ts";
import { RandomWriter, randomOf } from "../../resync/testing/random-writer.ts";
import { digestOf } from "../../resync/testing/tree-digest.ts";
import { Tree } from "../../tree/tree.ts";
import { withDirectory } from "../../tree/with-directory.ts";

export const MIB = 1024 * 1024;
/** Plain, keep size, punch, collapse, zero, zero and keep size, insert. */
const ALLOCATE_MODES = [0, 1, 3, 8, 16, 17, 32];
/** EXT4_IOC_SHUTDOWN and XFS_IOC_GOINGDOWN, with the flag NOLOGFLUSH. */
const SHUTDOWN = 0x8004587d;
const WITHOUT_FLUSH = Uint8Array.of(2, 0, 0, 0);
const ioctl = systemCall<[fd: number, request: number, flags: Uint8Array]>(
  "int ioctl(int, ulong, void *)",
);

export const digestAt = (path: string): string =>
  withDirectory(`${path}/.`, (rootFd) => digestOf(new Tree(0, { rootFd, exclusions: [] })).digest);

/** The random writer's changes, plus fallocate(2), range copies, and files that are open without a name. */
export async function changeRandomly(root: string, seed: number, steps: number): Promise<void> {
  const writer = new RandomWriter(root, seed);
  const random = randomOf(seed);
  const randomBelow = (bound: number): number => Math.floor(random() * bound);
  const folder = join(root, "untouched");
  fs.mkdirSync(folder, { recursive: true });
  for (let step = 0; step < steps; step += 10) {
    // This thread also runs the relay.
    await new Promise(setImmediate);
    writer.steps(10);
    const path = join(folder, `${randomBelow(8)}`);
    const kind = fs.existsSync(path) ? randomBelow(6) : -1;
    const fd =
      kind < 0 ? fs.openSync(folder, file.O_TMPFILE | file.O_RDWR) : fs.openSync(path, "r+");
    if (kind === 0) fs.unlinkSync(path);
    const data = Buffer.alloc(
      kind < 0 ? 2 * MIB + randomBelow(9000) : randomBelow(9000),
      `${random()}`,
    );
    fs.writeSync(fd, data, 0, data.length, randomBelow(MIB));
    const mode = ALLOCATE_MODES[randomBelow(ALLOCATE_MODES.length)] ?? 0;
    file.fallocate(fd, mode, 4096 * randomBelow(400), 4096 * (1 + randomBelow(300)));
    if (kind === 1) fs.ftruncateSync(fd, randomBelow(3 * MIB));
    if (kind === 2)
      file.copyFileRange(
        fd,
        null,
        fd,
        new Uint8Array(BigInt64Array.of(900_000n).buffer),
        500_000,
        0,
      );
    if (kind < 0)
      file.linkat(fd, file.EMPTY_PATH, file.AT_FDCWD, cString(path), file.AT_EMPTY_PATH);
    fs.closeSync(fd);
  }
  writer.close();
}

export class LoopDisk {
  readonly #path: string;
  readonly #options: string;

  constructor(path: string, type: "ext4" | "xfs", sizeMib: number) {
    this.#path = path;
    this.#options = type === "xfs" ? "loop,nouuid" : "loop";
    fs.mkdirSync(path, { recursive: true });
    this.#run(`truncate -s ${sizeMib}M "$0.img"; /sbin/mkfs.${type} -q "$0.img"`);
    this.mount();
    this.#run('rm -rf "$0/lost+found"');
  }

  mount(): void {
    this.#run(`mount -o ${this.#options} "$0.img" "$0"`);
  }

  unmount(): void {
    this.#run('umount -l "$0"');
  }

  /** Continues on a copy of the image, which lacks whatever was only in the page cache. */
  cutPower(): void {
    this.#shutDown();
    this.#run('cp "$0.img" "$0.cut"; mv "$0.cut" "$0.img"');
    this.unmount();
    this.mount();
  }

  /** Like `cutPower`, for a disk that is too large to copy. `release` closes its open files. */
  async cutPowerInPlace(release: () => Promise<void>): Promise<void> {
    this.#shutDown();
    await release();
    this.unmount();
    // A new device, because another mount namespace may still hold the stopped file system.
    this.#run(`device=$(losetup --find --show "$0.img"); trap 'losetup --detach "$device"' EXIT
      mount "$device" "$0"`);
  }

  /** By the counter of the block device. */
  get bytesRead(): number {
    const { dev } = fs.statSync(this.#path);
    const numbers = `${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}`;
    const fields = fs.readFileSync(`/sys/dev/block/${numbers}/stat`, "latin1").trim().split(/\s+/);
    return Number(fields[2]) * 512;
  }

  #shutDown(): void {
    const result = withDirectory(this.#path, (fd) => ioctl(fd, SHUTDOWN, WITHOUT_FLUSH));
    if (result < 0) throw new Error(`shutdown: errno ${-result}`);
  }

  #run(script: string): void {
    execFileSync("sh", ["-ec", script, this.#path]);
  }
}

export function freeBytes(path: string): number {
  const { bavail, bsize } = fs.statfsSync(path);
  return bavail * bsize;
}

/** Overlayfs has O_TMPFILE and file identifiers from Linux 6.10 on. */
export const hasModernOverlay = release().localeCompare("6.10", "en", { numeric: true }) >= 0;

/** Makes the present content of `path` the lower layer of an overlay, as in a container. */
export function mountOverlay(path: string): { unmount(): void } {
  const script = `mkdir -p "$0" "$0.upper" "$0.work"
    mount -t overlay -o "lowerdir=$0,upperdir=$0.upper,workdir=$0.work" overlay "$0"`;
  execFileSync("sh", ["-ec", script, path]);
  return { unmount: () => execFileSync("umount", ["-l", path]) };
}
