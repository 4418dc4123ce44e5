/** A small ext4 file system on a loop device in memory. Its image is what a power cut would leave. */
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { basename } from "node:path";
import { syncfs } from "../../../../node-agent/platform/linux/file.ts";
import { cString } from "../../../../node-agent/platform/linux/library.ts";
import { MNT_DETACH, mount, umount2 } from "../../../../node-agent/platform/linux/mount.ts";
import { checkCall } from "../../../../node-agent/storage/tree/tree.ts";
import { withDirectory } from "../../../../node-agent/storage/tree/with-directory.ts";

const MS_NOATIME = 1024;

export class MemoryDisk {
  readonly path: string;
  readonly blank: Buffer;
  readonly #imageFd: number;
  readonly #device: string;
  readonly #deviceFd: number;
  #last: { readonly writtenSectors: string | undefined; readonly image: Buffer } | null = null;

  constructor(path: string, sizeKib: number) {
    const image = `${path}.img`;
    this.path = path;
    fs.mkdirSync(path);
    const layout = "-q -b 1024 -I 256 -N 256 -m 0 -E lazy_itable_init=0".split(" ");
    execFileSync("/sbin/mkfs.ext4", [...layout, image, String(sizeKib)]);
    this.#imageFd = fs.openSync(image, "r+");
    this.blank = fs.readFileSync(image);
    this.#device = execFileSync("losetup", ["--find", "--show", image]).toString().trim();
    this.#deviceFd = fs.openSync(this.#device, "r");
    // Detaching an open loop device defers its release until the last descriptor closes.
    execFileSync("losetup", ["--detach", this.#device]);
    this.#mount();
  }

  /** Returns the same buffer until the device is written again. */
  image(): Buffer {
    const counters = fs.readFileSync(`/sys/block/${basename(this.#device)}/stat`, "utf8");
    const writtenSectors = counters.trim().split(/ +/)[6];
    if (this.#last === null || this.#last.writtenSectors !== writtenSectors) {
      this.#last = { writtenSectors, image: fs.readFileSync(`${this.path}.img`) };
    }
    return this.#last.image;
  }

  flush(): void {
    checkCall(withDirectory(this.path, syncfs), "syncfs");
  }

  /** Flushes names, sizes and attributes, but no content: the fsync of any directory commits the journal. */
  commitMetadata(): void {
    withDirectory(this.path, fs.fsyncSync);
  }

  /** Remounts the disk with the content of `image`. The unmount fails if a descriptor was leaked. */
  restore(image: Buffer): void {
    checkCall(umount2(cString(this.path), 0), `unmount ${this.path}`);
    this.#last = null;
    fs.writeSync(this.#imageFd, image, 0, image.length, 0);
    this.#mount();
  }

  close(): void {
    umount2(cString(this.path), MNT_DETACH);
    fs.closeSync(this.#deviceFd);
    fs.closeSync(this.#imageFd);
  }

  #mount(): void {
    const [device, path] = [cString(this.#device), cString(this.path)];
    checkCall(
      mount(device, path, cString("ext4"), MS_NOATIME, cString("commit=600,nobarrier")),
      "mount",
    );
  }
}
