import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  mkdtempDisposableSync,
  openSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { cString } from "../../../platform/linux/library.ts";
import { MNT_DETACH, mount, umount2 } from "../../../platform/linux/mount.ts";
import { readMounts } from "../../../platform/proc/mounts.ts";
import { IS_PRIVILEGED, skipRestrictedRoot } from "../../../platform/testing/privileges.ts";
import { FileObserver } from "./file-observer.ts";

function run(program: string, ...args: string[]): void {
  expect(spawnSync(program, args, { encoding: "utf8" })).toMatchObject({ status: 0 });
}

test("without a local file system, the observer reports its failure and is never complete", (context) => {
  skipRestrictedRoot(context);
  const observer = new FileObserver("opens", "handles", []);
  expect(observer.failure).toContain(IS_PRIVILEGED ? "ENODEV" : "EPERM");
  expect(observer.drain(() => "own", 100)).toEqual({ accesses: [], isComplete: false });
});

test.runIf(IS_PRIVILEGED)(
  `written files get their current names, and their events neither enter a covering mount nor keep the disk busy${IS_PRIVILEGED ? "" : " (needs root)"}`,
  async () => {
    using folder = mkdtempDisposableSync("/var/tmp/file-observer-");
    const [image, disk] = [`${folder.path}/image`, `${folder.path}/disk`];
    run("mkfs.ext4", "-q", image, "4M");
    run("mount", "-o", "loop,X-mount.mkdir", image, disk);
    try {
      const mounts = readMounts().filter(({ path }) => path === disk);
      const observer = new FileObserver("closed-writes", "handles", mounts);
      onTestFinished(() => observer.close());
      for (const name of ["new", "gone"]) writeFileSync(`${disk}/${name}`, "x");
      renameSync(`${disk}/new`, `${disk}/café 1`);
      rmSync(`${disk}/gone`);
      run("touch", `${disk}/foreign`);
      expect(observer.drain((id) => (id === process.pid ? "own" : null), 100)).toEqual({
        accesses: [{ owner: "own", path: `${disk}/café 1`, isWrite: true }],
        isComplete: true,
      });
      writeFileSync(`${disk}/covered`, "x");
      // Nothing serves this mount, so any request to it waits until the watchdog closes the device.
      const device = openSync("/dev/fuse", "r+");
      const options = cString(`fd=${device},rootmode=40000,user_id=0,group_id=0`);
      expect(mount(cString("fenced"), cString(disk), cString("fuse"), 0, options)).toBe(0);
      const watchdog = spawn("sleep", ["10"], { stdio: [device, "ignore", "ignore"] });
      closeSync(device);
      observer.drain(() => "own", 100);
      watchdog.kill();
      umount2(cString(disk), MNT_DETACH);
      const [, signal] = await once(watchdog, "exit");
      expect(signal, "the drain waited for the covering mount").toBe("SIGTERM");
      writeFileSync(`${disk}/queued`, "x");
    } finally {
      run("umount", disk);
    }
  },
);
