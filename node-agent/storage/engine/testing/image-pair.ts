/** Two engines on disks of their own, whose directory holds a machine's image. */
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { LoopDisk } from "./disk-changes.ts";
import { DiskPair, type FileSystem, shell } from "./disk-pair.ts";
import type { TestNode } from "./pair.ts";

export const MIB = 2 ** 20;
export const IMAGE = { image: "root.img", options: { syncMode: "disk" } } as const;
const SCRIPT = join(import.meta.dirname, "../../image/image-main.ts");

export class ImagePair extends DiskPair {
  readonly disks: readonly [LoopDisk, LoopDisk];
  /** The mount point of the file system inside. */
  readonly root = join(this.folder, "root");

  constructor(type: FileSystem, diskMib: number) {
    super();
    this.disks = [
      new LoopDisk(this.a.folder, type, diskMib),
      new LoopDisk(this.b.folder, type, diskMib),
    ];
    onTestFinished(async () => {
      await this.a.close();
      await this.b.close();
      await shell(this.folder, "! mountpoint -q root || umount root");
      for (const disk of this.disks) disk.unmount();
      await this.close();
    });
  }

  /** Creates the image on `a`, as the template does. */
  async format(sizeMib: number): Promise<void> {
    await shell(
      this.a.folder,
      `mkdir -p tree0; ${process.execPath} ${SCRIPT} create tree0/root.img ${sizeMib}M`,
    );
  }

  /** Mounts the image as the template does, and returns the loop device. */
  mount(node = this.a): Promise<string> {
    return shell(
      this.folder,
      `mkdir -p root; ${process.execPath} ${SCRIPT} mount ${node.tree()}/root.img root`,
    );
  }

  awaitRelease(secondsMax: number): Promise<string> {
    return shell(
      "/",
      `timeout ${secondsMax} ${process.execPath} ${SCRIPT} await-release ${this.a.tree()}/root.img`,
    );
  }

  inside(script: string): Promise<string> {
    return shell(this.root, script);
  }

  async unmount(): Promise<void> {
    await shell(this.folder, "umount root");
  }

  /** The bytes of the node's image that have no blocks. */
  async missingBytes(node: TestNode): Promise<number> {
    return Math.max(
      0,
      Number(await shell(node.real(), "echo $(($(stat -c '%s - %b * %B' root.img)))")),
    );
  }

  /** Another program takes all free space of the node's disk. */
  async fill(node: TestNode): Promise<void> {
    await shell(
      node.folder,
      `sync -f .; fallocate -l $(($(stat -fc '%a*%S' .) - 2**21)) filler
      cat /dev/zero >>filler 2>/dev/null || sync -f .`,
    );
  }
}
