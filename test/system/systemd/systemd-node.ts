/**
 * A lab machine that systemd boots to multi-user.target. Its root is an overlay of a directory
 * with the upper layer on the machine's own disk, so changes survive a reboot and a power cut loses
 * unflushed writes. Data disks are mounted from /etc/fstab with `nofail`.
 */
import { closeSync, constants, globSync, openSync, renameSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { must, waitFor } from "../../lab/command.ts";
import { removeGroups } from "../../lab/control-groups.ts";
import { readIfThere } from "../../lab/read-if-there.ts";
import { INIT_SCOPE, type MachineOptions, VirtualMachine } from "../../lab/virtual-machine.ts";
import { cutPowerOfDevice } from "./device-power.ts";

const BOOT_MS_MAX = 120_000;
const SHUTDOWN_MS_MAX = 180_000;

export type NodeLayout = {
  /** The installed distribution, such as a `debianRoot`. @default the host's */
  readonly root?: string | undefined;
  /** One data disk is created for each of these. */
  readonly mountPoints: readonly string[];
};

export class SystemdNode extends VirtualMachine {
  readonly #options: MachineOptions;
  readonly #layout: NodeLayout;
  /** Loop devices by mount point. */
  readonly #disks = new Map<string, string>();
  /** Mount points whose disks are absent from the next boot on. */
  readonly detachedDisks = new Set<string>();
  boots = 0;

  constructor(options: MachineOptions, layout: NodeLayout) {
    super(options);
    this.#options = options;
    this.#layout = layout;
  }

  override async createDisk(): Promise<void> {
    await super.createDisk();
    for (const index of this.#layout.mountPoints.keys())
      await must("mkfs.ext4", ["-q", this.#dataImage(index), `${this.#options.diskMiB}M`]);
    await this.#attachDataDisks();
  }

  override async adopt(): Promise<void> {
    await super.adopt();
    for (const [index, mountPoint] of this.#layout.mountPoints.entries()) {
      const device = await must("losetup", ["-n", "-O", "NAME", "-j", this.#dataImage(index)]);
      this.#disks.set(mountPoint, device.trim());
    }
  }

  #dataImage(index: number): string {
    return join(this.#options.folder, `data${index}.img`);
  }

  get #images(): readonly string[] {
    return globSync(join(this.#options.folder, "*.img"));
  }

  async #attachDataDisks(): Promise<void> {
    for (const [index, mountPoint] of this.#layout.mountPoints.entries()) {
      const device = await must("losetup", ["--find", "--show", this.#dataImage(index)]);
      this.#disks.set(mountPoint, device.trim());
    }
  }

  /** Copies all disks of the machine, which must be off. */
  async saveSnapshot(): Promise<void> {
    for (const image of this.#images)
      await must("cp", ["--sparse=always", image, `${image}.snapshot`]);
  }

  /** Restores all disks, and consumes the snapshot. */
  async restoreSnapshot(): Promise<void> {
    await this.destroy();
    for (const image of this.#images) renameSync(`${image}.snapshot`, image);
    await this.#attachDataDisks();
  }

  /** From its next boot, this is a new machine at the same address. */
  async replaceDisks(): Promise<void> {
    await this.destroy();
    for (const image of this.#images) rmSync(image);
    await this.createDisk();
  }

  /** Like `replaceDisks`, but the data disks keep their content. */
  async replaceRootDisk(): Promise<void> {
    await this.destroy();
    const kept = this.#layout.mountPoints.map((_, index) => this.#dataImage(index));
    for (const image of this.#images) if (!kept.includes(image)) rmSync(image);
    await super.createDisk();
    await this.#attachDataDisks();
  }

  /** Uses a mount of its own, because a replicated directory may cover the mount point. */
  async freezeDisk(mountPoint: string, durationMs: number): Promise<void> {
    const script = `mount /run/disks/${basename(mountPoint)} /mnt
      fsfreeze --freeze /mnt; sleep ${durationMs / 1000}; fsfreeze --unfreeze /mnt`;
    await this.mustExec(["unshare", "--mount", "sh", "-ec", script]);
  }

  /** Resolves when the boot has finished. The journal is copied to the log `journal`. */
  override async boot(): Promise<void> {
    if (this.initPid !== null) return;
    await waitFor("the old control groups to go", () => removeGroups(this.cgroup), BOOT_MS_MAX);
    this.boots += 1;
    await super.boot();
    await waitFor(`systemd on ${this.name}`, () => this.#hasBooted(), BOOT_MS_MAX, 250);
    // Detached from nsenter, which would not reap it during a shutdown.
    this.start("journal", [
      "setsid",
      "--fork",
      "journalctl",
      "--follow",
      "--lines=all",
      "--output=short-precise",
    ]);
  }

  async #hasBooted(): Promise<true | null> {
    // Until systemd has entered its scope, a command would still see the host's root.
    if (this.processIds(INIT_SCOPE).length === 0) return null;
    const { stdout } = await this.exec(["systemctl", "is-system-running", "--wait"]);
    return ["running", "degraded"].includes(stdout.trim()) || null;
  }

  async shutDown(): Promise<void> {
    await this.exec([
      "systemctl",
      "--no-block",
      "start",
      "--job-mode=replace-irreversibly",
      "exit.target",
    ]);
    await waitFor(`${this.name} to shut down`, () => this.initPid === null, SHUTDOWN_MS_MAX, 200);
    await this.#options.network.plug(this.name, false);
  }

  get bootId(): string {
    return readIfThere(this.path("/run/boot_id")).trim();
  }

  deviceOf(mountPoint: string): string {
    return this.#disks.get(mountPoint) ?? "";
  }

  isDiskMounted(mountPoint: string): boolean {
    return readIfThere(`/proc/${this.initPid}/mounts`).includes(` ${mountPoint} ext4 `);
  }

  /** Whether a process of this name exists outside frozen control groups and rehearsals. */
  isRunning(processName: string): boolean {
    return globSync("**/cgroup.freeze", { cwd: this.cgroup }).some(
      (file) =>
        !file.includes("mirrorfarm-rehearsal") &&
        this.processIds(dirname(file)).some(
          (id) => readIfThere(`/proc/${id}/comm`).trim() === processName,
        ) &&
        readIfThere(join(this.cgroup, file)).trim() === "0",
    );
  }

  protected override async initCommand(
    loop: string,
    bootedMark: string,
  ): Promise<readonly string[]> {
    for (const device of [loop, ...this.#disks.values()]) await waitUntilUnmounted(device);
    const disks = [...this.#disks].flatMap(([mountPoint, device]) => [
      mountPoint,
      this.detachedDisks.has(mountPoint) ? "missing" : device,
    ]);
    const script = join(import.meta.dirname, "boot-node.sh");
    const { root = "/" } = this.#layout;
    const args = [this.name, root, loop, bootedMark, ...disks];
    return ["unshare", "--ipc", "--cgroup", "sh", script, ...args];
  }

  protected override cutPower(): void {
    super.cutPower();
    for (const device of this.#disks.values()) cutPowerOfDevice(device);
  }
}

/** The kernel releases a dead machine's mounts asynchronously; mounting earlier would reuse their page cache. */
async function waitUntilUnmounted(device: string): Promise<void> {
  const openExclusively = (): true => {
    closeSync(openSync(device, constants.O_RDONLY | constants.O_EXCL));
    return true;
  };
  await waitFor(`${device} to be unmounted`, openExclusively, BOOT_MS_MAX);
}
