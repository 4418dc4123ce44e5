// @module-tag extra
/** Kernel, boot loader and firmware packages in a machine that was a Debian cloud image. */
import { beforeAll, expect, test } from "vitest";
import { serveRepository } from "../../../site/apt-repository.ts";
import { useSite } from "../../../site/use-site.ts";
import { debianRoot } from "../../platforms/debian-root.ts";
import { APT_SOURCE, TestMachine, TOOLS } from "./test-machine.ts";

const PROTECT = "protect --machine --node node1 --name box --vip 10.77.0.50 --size 1200M --yes";
const INSTALL = "DEBIAN_FRONTEND=noninteractive apt-get install -yq --no-install-recommends";
const LATER = [
  "grub-pc",
  "shim-signed",
  "linux-image-cloud-amd64",
  "initramfs-tools",
  "firmware-linux-free",
  "kdump-tools",
];
/** In the machine, it changes a setting and fails. */
const PICKY =
  "ExecStart=/bin/sh -c '[ ! -e /run/node ] || { echo inside >/etc/shop.conf; exit 1; }'";

const site = useSite({
  root: await debianRoot(12, "minimal"),
  diskMiB: 4096,
  commandMsMax: 400_000,
});
const box = new TestMachine(site, "box", "10.77.0.50");

beforeAll(async () => {
  await serveRepository(site, [...TOOLS, ...LATER, "strace"]);
  await serveRepository(site, ["grub-cloud-amd64"]);
  await site.onNodes(APT_SOURCE);
  // The cloud images have this file. With it, the package would fail on a node, which has no boot disk.
  await site.on("node1", `${INSTALL} grub-cloud-amd64 strace; touch /etc/grub.d/enable_cloud`);
}, 300_000);

/** Runs a script inside, and returns the devices that it has tried to open for writing. */
async function devicesWrittenBy(script: string): Promise<string> {
  await box.run(
    `strace -f --seccomp-bpf -qq -e trace=open,openat,creat -o /run/trace bash -ec '${script}'`,
  );
  return await box.run(
    `grep -E 'O_(WRONLY|RDWR)' /run/trace | grep -oP '"\\K/dev/[^"]+' | sort -u |
      grep -vxE '/dev/(null|tty|ptmx|pts/.*|std.*|fd/.*)' || true`,
  );
}

test("a rollback returns the machine's settings, but none of its diversions, and leaves no unit", async () => {
  await site.addUnit("node1", "picky", "Type=oneshot", "RemainAfterExit=yes", PICKY);
  await site.on("node1", "systemctl start picky");
  expect((await site.tryCli(PROTECT)).stderr).toContain("picky.service failed");
  expect(
    await site.on(
      "node1",
      "cat /etc/shop.conf; dpkg --verify grub2-common grub-common | grep bin/ || true",
    ),
  ).toBe("inside");
  const traces = `dpkg-divert --list | grep ^local; ls /usr/sbin/*.distrib /etc/kernel/install.d/* /etc/systemd/system/standalone-*
    grep -hE 'grub|diversions|kernel' /mirrorfarm-replaced-*/not-copied.txt`;
  expect(await site.onNodes(`set +e; { ${traces}; } 2>/dev/null; true`)).toEqual(["", ""]);
  await site.on("node1", "systemctl stop picky; rm -r /mirrorfarm-replaced-*");
}, 600_000);

test("an update of the cloud image's GRUB succeeds, and writes to no device", async () => {
  await site.cli(PROTECT);
  expect(await devicesWrittenBy("echo >/dev/zero")).toBe("/dev/zero");
  // They trigger grub-cloud-amd64, which runs grub-install unless it is upgraded with them.
  const update = `${INSTALL} --reinstall grub2-common grub-pc-bin grub-efi-amd64-bin`;
  expect(await devicesWrittenBy(update)).toBe("");
  expect(await box.run("dpkg --audit; grub-install.distrib --version")).toMatch(
    /^grub-install.distrib \(GRUB\)/,
  );
  // The node's disks have no device nodes inside.
  expect(await box.run("find /dev -type b ! -name 'loop*'")).toBe("");
}, 600_000);

test("a kernel, firmware and another boot loader are installed and upgraded, and write to no device", async () => {
  const script = `mkdir -p /etc/initramfs-tools/conf.d; echo MODULES=dep >/etc/initramfs-tools/conf.d/modules
    mkdir -p /boot/grub /boot/efi/EFI/debian; touch /boot/grub/grub.cfg
    ${INSTALL} ${LATER.join(" ")}
    ${INSTALL} --reinstall grub-pc shim-signed initramfs-tools firmware-linux-free; update-grub`;
  expect(await devicesWrittenBy(script)).toBe("");
  expect(await box.run("dpkg --audit; ls /boot/vmlinuz-* | wc -l")).toBe("1");
}, 600_000);
