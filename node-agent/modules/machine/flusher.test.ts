/** The flusher with a real ext4 and cgroup. A shell outside the cgroup stands in for the applications. */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import * as fs from "node:fs";
import { basename, join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { must } from "../../../test/lab/command.ts";
import { createOwnGroup, removeGroups } from "../../../test/lab/control-groups.ts";
import { FaultyDisk } from "../../../test/lab/faulty-disk/faulty-disk.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { hasProcess } from "../../platform/proc/process-table.ts";
import { IS_PRIVILEGED } from "../../platform/testing/privileges.ts";
import { AsideStore } from "../../storage/aside/aside-store.ts";
import { Flusher } from "./flusher.ts";

const eventually = <T>(read: () => T) => expect.poll(read, { timeout: 20_000 });
const OLD = randomBytes(300_000);

async function bootMachine(beforeFlusher?: (root: string, disk: FaultyDisk) => Promise<void>) {
  const folder = folderForTest("mirrorfarm-flusher-");
  const [image, mount] = [join(folder, "disk.img"), join(folder, "root")];
  const disk = new FaultyDisk(folder);
  onTestFinished(() => disk.destroy());
  await disk.create(64, ["mkfs.ext4", "-F", "-b", "4096", "-E", "lazy_itable_init=0"]);
  const device = (await disk.loop()) ?? "";
  fs.mkdirSync(mount);
  await must("mount", ["-o", "nodelalloc,noatime,errors=remount-ro", device, mount]);
  fs.mkdirSync(join(mount, "up"));
  fs.chownSync(join(mount, "up"), 33, 35);
  fs.chmodSync(join(mount, "up"), 0o1770);
  for (const name of ["log", "draft", "untouched", "mapped"])
    fs.writeFileSync(join(mount, name), OLD);
  const cgroup = createOwnGroup(basename(folder)) ?? "";
  const init = spawn("perl", ["-e", "chroot shift; $| = 1; print 1; sleep", mount]);
  await once(init.stdout, "data");
  const initId = init.pid ?? 0;
  fs.writeFileSync(`${cgroup}/cgroup.procs`, `${initId}`);
  await must("umount", ["--lazy", mount]);
  const root = `/proc/${initId}/root`;
  fs.writeFileSync(`${root}/mark`, "old");
  await must("sync", ["-f", root]);
  await beforeFlusher?.(root, disk);
  // The data process holds the real directory like this.
  const directory = fs.openSync(folder, "r");
  const machine = { initId, cgroup, device: basename(device) };
  const flusher = new Flusher({
    folder,
    image,
    findMachine: () => (hasProcess(initId) ? machine : null),
  });
  const running = flusher.run();
  const end = async () => {
    init.kill("SIGKILL");
    await flusher.answer("end");
    await running;
  };
  onTestFinished(async () => {
    await disk.send({ kind: "ok" });
    await end();
    fs.closeSync(directory);
    removeGroups(cgroup);
  });
  return {
    disk,
    flusher,
    root,
    folder,
    image,
    end,
    running,
    isPaused: () => fs.readFileSync(`${cgroup}/cgroup.freeze`, "utf8") === "1\n",
    hasEnded: () => init.signalCode !== null,
    /** Resolves once the flusher has flushed a write that nothing else flushes. */
    async flushed() {
      const mark = randomBytes(16).toString("hex");
      fs.writeFileSync(`${root}/mark`, mark, { flag: "r+" });
      await eventually(() => fs.readFileSync(image).includes(mark)).toBe(true);
    },
    async restore() {
      await end();
      const store = new AsideStore(folder, () => undefined);
      await eventually(() => store.facts()).not.toBe(null);
      const to = join(folder, "found");
      if (store.facts()?.count === 1) await store.restore({ to }, false);
      const read = (path: string) => fs.readFileSync(join(to, path));
      const paths = store.facts()?.newest[0]?.paths.filter((path) => path !== "/mark");
      return { store, to, read, paths: paths?.toSorted() };
    },
  };
}

describe.runIf(IS_PRIVILEGED)("a machine's flusher (needs root)", () => {
  test("flushes what no application flushes, and sets nothing aside after a shutdown", async () => {
    const machine = await bootMachine();
    await machine.flushed();
    fs.writeFileSync(`${machine.root}/up/last`, "written just before the end");
    expect((await machine.restore()).store.facts()).toEqual({ count: 0, newest: [] });
    expect(await machine.flusher.answer("end")).toMatchObject({ hasEndedFlushed: true });
    expect(fs.readFileSync(machine.image).includes("written just before the end")).toBe(true);
  });

  test("pauses the machine while its disk hangs, and resumes it", async () => {
    const machine = await bootMachine();
    await machine.flushed();
    await machine.disk.send({ kind: "hang" });
    await eventually(machine.isPaused).toBe(true);
    await machine.disk.send({ kind: "ok" });
    await eventually(machine.isPaused).toBe(false);
  });

  test("exits after a stop, even if the agent asks it to keep running", async () => {
    const machine = await bootMachine();
    await machine.flushed();
    await machine.flusher.stop();
    await machine.flusher.answer("keep");
    let hasExited = false;
    void machine.running.then(() => {
      hasExited = true;
    });
    await eventually(() => hasExited).toBe(true);
    expect(machine.hasEnded()).toBe(false);
  });

  test("sets the unflushed files aside whole, before the mount is aborted", async () => {
    const machine = await bootMachine();
    const { root } = machine;
    await must("dd", [`if=${root}/log`, "iflag=nocache", "count=0"]);
    fs.appendFileSync(`${root}/log`, "1");
    // The first changes of a directory and of the free space read their blocks.
    fs.writeFileSync(`${root}/up/first`, "flushed");
    for (let round = 0; round < 2; round += 1) await machine.flushed();
    await machine.disk.send({ kind: "hang" });
    await eventually(machine.isPaused).toBe(true);
    await must("bash", [
      "-ec",
      `cd ${root}; echo new >up/$'caf\\xe9'; chown 33:34 up/caf*; chmod 4750 up/caf*
      echo temporary >up/gone; rm up/gone; mv draft up/final; printf 2 >>log; : <>untouched
      python3 -c 'import mmap; f = open("mapped", "r+b"); mmap.mmap(f.fileno(), 0)[5:6] = b"!"'`,
    ]);
    expect(await machine.flusher.answer("abandon")).toMatchObject({ hasEndedFlushed: false });
    await machine.disk.send({ kind: "eio" });
    const { store, to, read, paths } = await machine.restore();
    expect(paths).toEqual(["/log", "/mapped", expect.stringMatching(/^\/up\/caf/), "/up/final"]);
    expect(store.facts()?.mayHoldLostWrites).toBe(true);
    expect(read("log").equals(Buffer.concat([OLD, Buffer.from("12")]))).toBe(true);
    expect(read("up/final").equals(OLD)).toBe(true);
    expect(read("mapped").toString("latin1", 5, 6)).toBe("!");
    expect(await must("sh", ["-c", `cd ${to}; cat up/caf*; stat -c '%u %g %a' up/caf* up`])).toBe(
      "new\n33 34 750\n33 35 1770\n",
    );
    expect(await store.restore({}, true)).toMatchObject({ outcome: "refused" });
  });

  test("ends a machine whose disk fails, and names its unflushed files", async () => {
    const machine = await bootMachine();
    fs.writeFileSync(`${machine.root}/up/first`, "flushed");
    for (let round = 0; round < 2; round += 1) await machine.flushed();
    await machine.disk.send({ kind: "hang" });
    await eventually(machine.isPaused).toBe(true);
    fs.writeFileSync(`${machine.root}/up/last`, "unflushed");
    await machine.disk.send({ kind: "eio" });
    await eventually(machine.hasEnded).toBe(true);
    expect((await machine.restore()).paths).toEqual([expect.stringMatching(/^\/up\/last/)]);
  });

  test("finds the unflushed files that a killed flusher had known of", async () => {
    const machine = await bootMachine(async (root, disk) => {
      fs.writeFileSync(`${root}/up/last`, "unflushed");
      await disk.send({ kind: "eio" });
    });
    await eventually(machine.hasEnded).toBe(true);
    expect((await machine.restore()).paths).toContainEqual(expect.stringMatching(/^\/up\/last/));
  });
});
