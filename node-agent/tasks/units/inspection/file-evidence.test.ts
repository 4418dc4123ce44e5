import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { describe, expect, onTestFinished, test } from "vitest";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { unitOfCgroup } from "../../../platform/proc/cgroups.ts";
import { parseMounts, readMounts } from "../../../platform/proc/mounts.ts";
import { IS_PRIVILEGED } from "../../../platform/testing/privileges.ts";
import { toHostPath } from "../../system/host-paths.ts";
import { parseListen, parseSockets } from "../../system/listeners.ts";
import { PackageIndex } from "../../system/package-index.ts";
import { FileObserver } from "./file-observer.ts";
import { openFilesOf } from "./open-files.ts";

test("a container's path is translated through the host's mount of the same disk", () => {
  const host = parseMounts(
    "1 0 8:1 / / rw - ext4 a rw\n2 1 8:2 /@data /mnt/my\\040disk rw - btrfs b rw",
  );
  const mounts = parseMounts(
    "7 6 0:50 / / rw - tmpfs t rw\n8 7 8:2 /@data/shop /data rw - btrfs b rw",
  );
  const view = { root: "/", mounts };
  expect(toHostPath("/data/orders.db", view, host)).toBe("/mnt/my disk/shop/orders.db");
  expect(toHostPath("/database", view, host)).toBeNull();
});

test("sockets are parsed with their address family and processes", () => {
  const output = `udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:* users:(("a b",pid=7,fd=3))
tcp LISTEN 0 128 [::]:22 [::]:* users:(("sshd",pid=8,fd=4),("systemd",pid=1,fd=9))
tcp LISTEN 0 128 *:9090 *:*`;
  expect(parseSockets(output)).toEqual([
    { protocol: "udp", address: "127.0.0.53", port: 53, processIds: [7] },
    { protocol: "tcp", address: "::", port: 22, processIds: [8, 1] },
    { protocol: "tcp", address: "*", port: 9090, processIds: [] },
  ]);
  expect(["[::]:4369 (Stream)", "/run/a:1 (Stream)"].flatMap(parseListen)).toEqual([
    { protocol: "tcp", address: "*", port: 4369 },
  ]);
});

test("a process belongs to its outermost unit under either version of cgroups", () => {
  expect(unitOfCgroup("0::/system.slice/system-a.slice/a@b.service/payload/c.scope\n")).toBe(
    "a@b.service",
  );
  expect(unitOfCgroup("4:cpu:/x.service\n1:name=systemd:/system.slice/a.service\n")).toBe(
    "a.service",
  );
});

test("the package index merges /usr, reads source RPM names, and skips removed packages", () => {
  const index = new PackageIndex(`installed app-core 1.2-3.el9 my-app-1.2-3.el9.src.rpm
 /sbin/app
config-files old 1 old
 /etc/old`);
  expect(index.ownersOf("/usr/sbin/app")).toMatchObject([{ name: "app-core", source: "my-app" }]);
  expect(index.ownersOf("/etc/old")).toEqual([]);
});

describe.skipIf(!IS_PRIVILEGED)(
  `a process with a private bind mount${IS_PRIVILEGED ? "" : " (needs root)"}`,
  () => {
    /** Runs `script` in the directory `inside`, over which `volume` is mounted. */
    async function run(folder: string, script: string): Promise<number> {
      for (const name of ["volume", "inside"]) mkdirSync(`${folder}/${name}`);
      writeFileSync(`${folder}/volume/settings`, "");
      const shell = `mount --bind volume inside; cd inside; ${script}; echo; read _`;
      const child = spawn("unshare", ["--mount", "sh", "-ec", shell], { cwd: folder });
      onTestFinished(() => void child.kill("SIGKILL"));
      await once(child.stdout, "data");
      return child.pid ?? 0;
    }

    test("holds its files under their paths on the host", async () => {
      const folder = folderForTest("inspection");
      const processId = await run(folder, "exec 3>'café 1' 4<settings 5>gone; rm gone");
      const files = await openFilesOf(processId, readMounts());
      expect(files.filter(({ path }) => path.startsWith(folder))).toEqual([
        { path: `${folder}/volume`, use: "working-directory" },
        { path: `${folder}/volume/café 1`, use: "written" },
        { path: `${folder}/volume/settings`, use: "read" },
      ]);
    });

    test("is observed writing a file that it has closed, and other processes are not", async () => {
      const folder = folderForTest("inspection");
      const observer = new FileObserver("closed-writes", "descriptors");
      expect(observer.failure).toBeNull();
      onTestFinished(() => observer.close());
      const processId = await run(folder, "echo 1 >accounts; : <settings");
      execFileSync("touch", [`${folder}/other`]);
      const { accesses } = observer.drain((id) => (id === processId ? "app" : null), 20_000);
      expect(accesses).toEqual([
        { owner: "app", path: `${folder}/volume/accounts`, isWrite: true },
      ]);
      const held = (await openFilesOf(process.pid, readMounts())).map(({ path }) => path);
      expect(held.filter((path) => path.startsWith(folder))).toEqual([]);
    });
  },
);
