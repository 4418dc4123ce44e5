/** Each cloud's start-up data on Debian's cloud kernel, with an NVMe data disk. The guest is a mirror's second node. */
// @module-tag part
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFailed, onTestFinished, test } from "vitest";
import { longUnless } from "#model/testing/length.ts";
import { mirrorArchive } from "../../site/module-source.ts";
import { useCloud } from "../clouds/use-cloud.ts";
import { performOnGuest } from "./cloud-guest.ts";
import { debianRoot } from "./debian-root.ts";
import { EMULATED_MS_MAX, GUEST, Guest } from "./guest.ts";

const GIB = 2 ** 30;
const INSTALL = "install -d /srv/app; echo installed > /srv/app/state";
const MODULE = {
  elements: '<user><var name="SERVICE_PORTS" value="8080"/></user>',
  scripts: {
    start_prim: "systemd-run --collect --unit app python3 -m http.server --directory /srv/app 8080",
    stop_prim: "systemctl stop app || true",
  },
};
const PROTECTED = "mirrorfarm --cluster shop module wait app --health Protected --timeout 15m";

// Azure gets Debian 12, which has no udev rule for its NVMe disks. An emulated guest needs a whole core.
for (const [name, release, region] of [
  ["aws", 13, "eu-west-1"],
  ["azure", 12, "westeurope"],
  ["gcp", 13, "europe-west1"],
] as const)
  describe(`${name} with Debian ${release} (runs alone)`, longUnless(name === "azure"), () => {
    const cloud = useCloud(name === "aws" ? "npm" : "deb", 1);

    test("a VM joins, grows its data disk online, and returns with it after a power cut", async () => {
      const { site, workstation } = cloud;
      const guest = new Guest(site.lab, await debianRoot(release, "cloud"));
      onTestFailed(() => console.log(guest.log()));
      onTestFinished(() => guest.kill());
      cloud.otherNodes.set(GUEST, (action) => performOnGuest(cloud, guest, action));
      const dataBytes = async () => Number(await guest.run("df -B1 --output=size /data | tail -1"));
      const bootId = () => guest.run("cat /proc/sys/kernel/random/boot_id");

      await cloud.startServer();
      workstation.write("install.sh", INSTALL);
      writeFileSync(join(workstation.home, "app.safe"), await mirrorArchive("app", MODULE));
      const output = await workstation.type(
        `mirrorfarm cluster create shop --cloud ${name} --region ${region} --image debian-${release} \\
        --module app.safe --install install.sh --disk-size 10 --timers tolerant`,
      );
      expect(output).toContain("app is Protected");
      expect(await guest.run("uname -r")).toMatch(/-cloud-amd64$/);
      expect(await guest.run("findmnt -no SOURCE /data")).toMatch(/^\/dev\/nvme1n\d$/);
      const cloudInit = await guest.tryRun("test -e /var/lib/cloud/instance/boot-finished");
      expect(cloudInit.code).toBe(name === "gcp" ? 1 : 0);
      expect(await dataBytes()).toBeLessThan(10 * GIB);

      const firstBoot = await bootId();
      await workstation.type("mirrorfarm cluster update shop --disk-size 12");
      expect(await dataBytes()).toBeGreaterThan(11 * GIB);
      expect(await bootId()).toBe(firstBoot);

      await guest.kill();
      await site.on("node1", "echo written | dd of=/srv/app/state conv=fsync status=none");
      await guest.boot();
      // Until the guest reports again, the health may still be that of before the power cut.
      const read = async () => (await guest.tryRun("cat /data/srv/app/state")).stdout;
      await expect.poll(read, { timeout: EMULATED_MS_MAX, interval: 2000 }).toBe("written\n");
      await workstation.type(PROTECTED);
      expect(await guest.run("findmnt -no SOURCE /data")).toMatch(/^\/dev\/nvme1n\d$/);
      expect(await dataBytes()).toBeGreaterThan(11 * GIB);
    });
  });
