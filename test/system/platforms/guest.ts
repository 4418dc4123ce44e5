/** A Debian machine with its own kernel, under QEMU's software emulation, on a lab's network. */
import { type ChildProcess, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { closeSync, existsSync, globSync, mkdirSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type Finished, must, waitFor } from "../../lab/command.ts";
import type { Lab } from "../../lab/lab.ts";
import { withNiceness } from "../../lab/priority.ts";
import { readIfThere } from "../../lab/read-if-there.ts";
import { debianPackage } from "../../setup/shared-builds.ts";

export const GUEST = "node2";
export const GUEST_ADDRESS = "10.77.0.12";
/** Emulation is 10 to 30 times slower than the host. */
export const EMULATED_MS_MAX = 600_000;

function kernelArguments(): string {
  const megahertz = /MHz\s*: ([\d.]+)/.exec(readFileSync("/proc/cpuinfo", "utf8"))?.[1];
  return [
    "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet mitigations=off cryptomgr.notests",
    // Calibrating the clock fails on a busy host.
    `tsc_early_khz=${Math.round(Number(megahertz) * 1000)} tsc=reliable no_timer_check`,
    // With Debian's BPF security module, Linux 6.1 lets any user set security.* attributes, on ext4 too.
    "lsm=landlock,lockdown,yama,loadpin,safesetid,integrity,apparmor,selinux,smack,tomoyo",
    // A cloud's NVMe disk has one path, unlike the one that cloud-image.sh attaches.
    "nvme_core.multipath=N",
    "systemd.show_status=0 systemd.default_timeout_start_sec=900",
  ].join(" ");
}

export class Guest {
  readonly #lab: Lab;
  readonly #root: string;
  readonly #folder: string;
  readonly #cpus: number;
  readonly #memoryMiB: number;
  readonly #uuid = randomUUID();
  readonly #name: string;
  readonly #address: string;
  #qemu: ChildProcess | null = null;
  /** They override the usual ones. */
  kernelArguments = "";

  constructor(
    lab: Lab,
    root: string,
    cpus = 1,
    memoryMiB = 1024,
    { name = GUEST, address = GUEST_ADDRESS } = {},
  ) {
    this.#name = name;
    this.#address = address;
    this.#cpus = cpus;
    this.#memoryMiB = memoryMiB;
    this.#lab = lab;
    this.#root = root;
    this.#folder = join(lab.folder, name);
    mkdirSync(this.testsFolder, { recursive: true });
  }

  /** `create` copies this folder to /opt/tests. */
  get testsFolder(): string {
    return join(this.#folder, "tests");
  }

  get isOn(): boolean {
    return this.#qemu?.exitCode === null && this.#qemu.signalCode === null;
  }

  /** Installs the package and runs `setup` in a chroot, which is much faster than emulation. */
  async create(setup: string, { withPackage = true } = {}): Promise<void> {
    const deb = withPackage ? await debianPackage(this.#lab.folder) : "";
    const script = join(import.meta.dirname, "guest-disk.sh");
    const args = [this.#folder, this.#root, this.#name, this.#address, deb, setup];
    await must("unshare", ["--mount", "--net", "--pid", "--kill-child", "sh", script, ...args], {
      limitMs: EMULATED_MS_MAX,
    });
    await this.#lab.network.inSwitch(
      `ip tuntap add v-${this.#name} mode tap && ip link set v-${this.#name} master br0 up`,
    );
  }

  /** Call it after `create`. The root must have LVM and initramfs-tools. */
  async moveToVolume(fileSystem: "ext4" | "xfs"): Promise<void> {
    const script = ["sh", join(import.meta.dirname, "lvm-disk.sh"), this.#folder, fileSystem];
    await must("unshare", ["--mount", "--net", "--pid", "--kill-child", ...script], {
      limitMs: EMULATED_MS_MAX,
    });
    this.kernelArguments += " root=/dev/mapper/system-root";
  }

  /** Does not wait for the boot. */
  switchOn(): void {
    const qemu =
      `qemu-system-x86_64 -accel tcg -cpu Westmere -smp ${this.#cpus} -m ${this.#memoryMiB}
      -uuid ${this.#uuid} -nodefaults -display none -serial stdio -monitor unix:monitor,server,nowait
      -drive file=disk,format=raw,if=none,id=disk,cache=unsafe -device nvme,drive=disk,serial=1
      -netdev tap,id=lab,ifname=v-${this.#name},script=no,downscript=no
      -device virtio-net-pci,netdev=lab,romfile= -device virtio-rng-pci`.split(/\s+/);
    const kernel = globSync(join(this.#root, "boot/vmlinuz-*")).join();
    const initramfs = existsSync(join(this.#folder, "initramfs")) ? ["-initrd", "initramfs"] : [];
    // Emulation with only part of a core misses the agent's deadlines.
    const enter = [
      ...withNiceness(-10),
      "nsenter",
      `--net=${this.#lab.network.namespacePath("switch")}`,
    ];
    const log = openSync(join(this.#folder, "console.log"), "a");
    this.#qemu = spawn(
      "setpriv",
      [
        "--pdeathsig=KILL",
        ...enter,
        ...qemu,
        "-kernel",
        kernel,
        ...initramfs,
        "-append",
        `${kernelArguments()} ${this.kernelArguments}`,
      ],
      {
        cwd: this.#folder,
        detached: true,
        stdio: ["pipe", log, log],
      },
    );
    closeSync(log);
  }

  typeAtConsole(line: string): void {
    this.#qemu?.stdin?.write(`${line}\n`);
  }

  async boot(): Promise<void> {
    if (!this.isOn) this.switchOn();
    const hasBootedOrExited = async () => !this.isOn || (await this.run("echo up")) === "up";
    await waitFor(
      () => `the guest to boot: ${this.log()}`,
      hasBootedOrExited,
      EMULATED_MS_MAX,
      2000,
    );
    if (!this.isOn) throw new Error(`QEMU exited: ${this.log()}`);
  }

  /** Runs a bash script as root. Its standard error is part of `stdout`. */
  async tryRun(script: string, limitMs = EMULATED_MS_MAX): Promise<Finished> {
    const shell = `TCP:${this.#address}:2200,connect-timeout=10`;
    const input = `bash -ec '${script.replaceAll("'", "'\\''")}' </dev/null; echo "=$?"\n`;
    const { stdout, stderr } = await this.#lab
      .machine("client")
      .exec(["socat", "-t", String(limitMs / 1000), "-", shell], { input, limitMs });
    const status = /=(\d+)\n$/.exec(stdout);
    return {
      code: Number(status?.[1] ?? 255),
      stdout: stdout.slice(0, status?.index),
      stderr,
    };
  }

  async run(script: string, limitMs = EMULATED_MS_MAX): Promise<string> {
    const { code, stdout, stderr } = await this.tryRun(script, limitMs);
    if (code !== 0) throw new Error(`${this.#name}$ ${script}\nexit ${code}: ${stdout}${stderr}`);
    return stdout.trim();
  }

  /** `stop` also stops the guest's clocks, so the guest cannot tell how long it was paused. */
  async monitor(command: "stop" | "cont"): Promise<void> {
    await must("socat", ["-", `UNIX:${join(this.#folder, "monitor")}`], { input: `${command}\n` });
  }

  /** Loses the guest's page cache. */
  async kill(): Promise<void> {
    this.#qemu?.kill("SIGKILL");
    await this.waitUntilOff();
  }

  async waitUntilOff(): Promise<void> {
    await waitFor("the guest to be off", () => !this.isOn, EMULATED_MS_MAX);
  }

  /** Runs a script in the top directory of the disk, while the guest is off. */
  inspectDisk(script: string): Promise<string> {
    const mounted = `mount -o loop "$0" /mnt; cd /mnt; ${script}`;
    return must("unshare", [
      "--mount",
      "bash",
      "--norc",
      "-ec",
      mounted,
      join(this.#folder, "disk"),
    ]);
  }

  /** The end of the console, which also carries the journal. */
  log(): string {
    return readIfThere(join(this.#folder, "console.log")).slice(-16_000);
  }
}
