/** Restores from the image of a machine, with real restic, ext4 and loop devices. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { describe, expect, onTestFinished, test } from "vitest";
import { applyValues } from "#model/module-file/module-parameters.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { EXTRA } from "#model/testing/length.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { MIB } from "../../storage/engine/testing/disk-changes.ts";
import { canMount } from "../../storage/engine/testing/pair.ts";
import { restoreToDirectory } from "./fetch-files.ts";
import { cleanUpKilledRestore } from "./machine-files.ts";
import { findSource } from "./restore-source.ts";
import { ArchiveRig } from "./testing/archive-rig.ts";
import { BackupRig, plainSource } from "./testing/backup-rig.ts";
import { RestoreRig } from "./testing/restore-rig.ts";

const TEMPLATE = `${import.meta.dirname}/../../../modules/machine`;
const IMAGE_SH = `${process.execPath} ${import.meta.dirname}/../../storage/image/image-main.ts`;
const SYSTEM = `mkdir -p etc/app usr/lib srv/site/sub; cd srv/site
  echo page >ä; ln ä sub/linked; ln -s /etc/passwd link; mkfifo fifo; truncate -s 50M holes; echo end >>holes
  chown 33:34 ä sub; chmod 4750 ä; setfattr -n user.note -v kept ä; touch -d @1234567890.5 ä sub; cd ../..
  echo library >usr/lib/x; ln -s usr/lib lib; ln -s /etc absolute; ln -s ../../../../etc up; ln -s loop loop
  echo inside >etc/hostname; chown 5:6 etc/app; chmod 750 etc/app`;
const DESCRIBE = `find . -printf '%p %y %m %U:%G %n %T@ %l\\n' | sort; find . -type f -printf '%p %b\\n' -exec cksum {} + | sort; getfattr -d ä`;

async function makeMachine(rig: BackupRig, data: string): Promise<void> {
  const bytes = readFileSync(`${TEMPLATE}/conf/userconfig.xml`);
  const files = [
    { path: "conf/userconfig.xml", mode: 0o644, bytes },
    { path: "bin/checker.sh", mode: 0o755, bytes: Buffer.from("#!/bin/sh\n") },
  ] as const;
  const given = new Map([["data", data]]);
  const archive = await applyValues(await writeModuleArchive(files), { moduleId: "app", given });
  if (!archive.ok) throw new Error(archive.error);
  writeFileSync(`${rig.base}/archive`, archive.value);
}

/** Leaves `crashed.img`, in which `/etc/app/flushed` is only in the journal. Describes `/srv/site`. */
function crashImage(rig: BackupRig): string {
  const script = `${IMAGE_SH} create live.img 256M; mkdir root; ${IMAGE_SH} mount live.img root >/dev/null
    (cd root; ${SYSTEM}); mount -o remount,ro root; mount -o remount,rw root
    echo journal >root/etc/app/flushed; sync root/etc/app/flushed; cp --sparse=always live.img crashed.img
    cd root/srv/site; ${DESCRIBE}`;
  writeFileSync(`${rig.base}/script`, script);
  // Another process's sync(2) can write the directory before the image is copied.
  for (let tries = 0; tries < 10; tries += 1) {
    const site = rig.shell("unshare --mount bash -e script; rm -r live.img root");
    if (!rig.shell("debugfs -c -R 'ls /etc/app' crashed.img 2>&1").includes("flushed")) return site;
  }
  throw new Error("the file is never only in the journal");
}

async function createMachine() {
  const rig = await BackupRig.create();
  const site = crashImage(rig);
  await makeMachine(rig, "/srv/box");
  rig.shell("mkdir -p view/srv/box; mv crashed.img view/srv/box/root.img");
  rig.source = plainSource(`${rig.base}/view`, "/srv/box");
  const backup = await rig.read().find(await rig.backUp());
  const folder = `${rig.base}/state`;
  const restore = (path: string, to: string, isCheck = false) =>
    restoreToDirectory(rig.read(), { backup }, `${rig.base}/${to}`, "node1", {
      path,
      folder,
      isCheck,
    });
  return { rig, site, backup, folder, restore };
}

/**
 * The mounts in any namespace, the loop devices and the files of a restore. The namespace of an
 * unrelated process can keep a test's own disk `small`.
 */
const remainsOf = (rig: BackupRig): string =>
  rig.shell(`grep -hs ${rig.base}/ /proc/[0-9]*/mounts | grep -v '/small tmpfs' | sort -u
    grep -s -e ${rig.base}/ -e '^/root.img' /sys/block/loop*/loop/backing_file || :
    ls -d */.mirrorfarm-partial state/{machine-restore.json,machine-replay,.mirrorfarm-pages*} 2>/dev/null || :`);

/** What this process and its ended children have read and written, through any descriptor. */
const ioBytes = (): number[] =>
  readFileSync("/proc/self/io", "utf8")
    .match(/(?<=char: )\d+/g)
    ?.map(Number) ?? [];

const canAttach = canMount && existsSync("/dev/loop-control");

describe.runIf(canAttach)("a path inside a machine (needs root)", { timeout: 240_000 }, () => {
  test("a flushed file that is only in the journal is restored", async () => {
    const { rig, restore } = await createMachine();
    expect(await restore("/etc/app/flushed", "out")).toMatch(/as \S+\/out\/etc\/app\/flushed on/);
    expect(rig.shell("find out -type f -exec cat {} +")).toBe("journal");
    expect(rig.shell("stat -c '%a %u:%g' out/etc/app")).toBe("750 5:6");
    await expect.poll(() => remainsOf(rig)).toBe("");
  });

  test("attributes are kept, and links resolve inside the machine", EXTRA, async () => {
    const { rig, site, restore } = await createMachine();
    for (const [to, path] of Object.entries({ srv: "/srv", all: "/" })) {
      await restore(path, to);
      expect(rig.shell(`cd ${to}/srv/site; ${DESCRIBE}`)).toBe(site);
    }
    for (const [index, path] of ["/lib/x", "/absolute/hostname", "/up/hostname"].entries()) {
      await restore(path, `${index}`);
      expect(rig.shell(`cat ${index}${path}`)).toBe(index === 0 ? "library" : "inside");
    }
    await restore("/lib", "link");
    expect(rig.shell("readlink link/lib")).toBe("usr/lib");
    await restore("/srv/box/root.img", "image");
    rig.shell("cmp {image,view}/srv/box/root.img");
  });

  test("a missing path fails the restore and the dry run, and leaves nothing", EXTRA, async () => {
    const { rig, restore } = await createMachine();
    for (const path of ["/absolute/passwd", "/loop/x", "/etc/hostname/x"])
      await expect(restore(path, "out")).rejects.toThrow(`${path} is not on the machine's disk`);
    await expect(restore("/none", "dry", true)).rejects.toThrow("is not on the machine's disk");
    expect(await restore("/lib/x", "dry", true)).toContain("can be restored");
    expect(rig.shell("ls -A out; ls")).not.toMatch(/dry|partial/);
    await expect.poll(() => remainsOf(rig)).toBe("");
  });

  test("without restic's mount, a copy of the image is used and removed", EXTRA, async () => {
    const { rig, restore } = await createMachine();
    rig.beforeRestic("mount*", "echo unknown command >&2; exit 1");
    await restore("/etc/app/flushed", "out");
    expect(rig.shell("find out -type f -exec cat {} +")).toBe("journal");
  });

  test("a damaged file system is reported without advice to repair it", EXTRA, async () => {
    const { rig, folder } = await createMachine();
    rig.shell("fallocate -p -l 1M view/srv/box/root.img");
    const source = { backup: await rig.read().find(await rig.backUp()) };
    await expect(
      restoreToDirectory(rig.read(), source, `${rig.base}/out`, "node1", { path: "/etc", folder }),
    ).rejects.toThrow(/^cannot mount the machine's disk in this backup: (?!.*stop the module)/);
    await expect.poll(() => remainsOf(rig)).toBe("");
  });

  test("an agent that is killed while the image is mounted leaves nothing", EXTRA, async () => {
    const { rig, backup, folder } = await createMachine();
    const module = (name: string) => JSON.stringify(`${import.meta.dirname}/${name}`);
    const script = `const { Restic } = await import(${module("restic.ts")});
      const { BackupRepository } = await import(${module("backup-repository.ts")});
      const { restoreToDirectory } = await import(${module("fetch-files.ts")});
      const restic = new Restic(${JSON.stringify(rig.settings.repository)}, "${folder}");
      await restoreToDirectory(new BackupRepository(restic, "app", {}), ${JSON.stringify({ backup })},
        "${rig.base}/out", "node1", { path: "/", folder: "${folder}" });`;
    // The copy would otherwise unmount the image within a fraction of a second.
    writeFileSync(
      `${rig.base}/hold.cjs`,
      `if (process.argv[1]?.endsWith("image-copy-main.ts"))
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120_000);`,
    );
    const agent = spawn(process.execPath, ["--input-type=module", "-e", script], {
      env: { ...process.env, NODE_OPTIONS: `--require ${rig.base}/hold.cjs` },
      stdio: ["ignore", "ignore", "inherit"],
    });
    onTestFinished(() => void agent.kill("SIGKILL"));
    const attached = `grep -s ${folder}/view /sys/block/loop*/loop/backing_file || :`;
    await expect.poll(() => rig.shell(attached), { interval: 5, timeout: 60_000 }).not.toBe("");
    agent.kill("SIGKILL");
    await once(agent, "close");
    await expect.poll(() => remainsOf(rig), { timeout: 30_000 }).not.toMatch(/loop|copy/);
    expect(remainsOf(rig)).toContain("partial");
    await cleanUpKilledRestore(folder);
    await expect.poll(() => remainsOf(rig), { timeout: 30_000 }).toBe("");
  });

  test("a time in the archive has the files that the base lacks", EXTRA, async () => {
    const rig = await ArchiveRig.create();
    const { repository } = rig;
    const image = `${rig.live()}/root.img`;
    crashImage(repository);
    await makeMachine(repository, rig.live());
    repository.shell(`${IMAGE_SH} create ${image} 256M`);
    await rig.takeBase();
    repository.shell(`dd if=crashed.img of=${image} bs=64K conv=notrunc,sparse status=none`);
    const { atMs } = await rig.moment();
    repository.shell(`fallocate -p -l 1M ${image}`);
    await rig.archiveUpTo((await rig.moment()).atMs);
    const [backupId] = await repository.ids();
    const source = await findSource(repository.open(), { backupId, atMs });
    const restore = (path: string, to: string) =>
      restoreToDirectory(repository.open(), source, `${repository.base}/${to}`, "node1", {
        path,
        folder: `${repository.base}/state`,
      });
    await restore("/etc/app/flushed", "out");
    expect(repository.shell("find out -type f -exec cat {} +")).toBe("journal");
    await expect(restore("/none", "none")).rejects.toThrow("is not on the machine's disk");
    await expect.poll(() => remainsOf(repository)).toBe("");
  });

  test(
    "a time in the archive needs only the file's blocks and the changes since the base",
    EXTRA,
    async () => {
      const rig = await ArchiveRig.create();
      const { repository } = rig;
      const image = `${rig.live()}/root.img`;
      const write = (from: string, to: string): string =>
        repository.shell(`debugfs -w -R 'write ${from} ${to}' ${image} 2>&1`);
      await makeMachine(repository, rig.live());
      repository.shell(`${IMAGE_SH} create ${image} 256M; echo conf >conf
      head -c 128M /dev/urandom >large; head -c 3M /dev/urandom >old; head -c 6M /dev/urandom >new`);
      for (const name of ["large", "old"]) write(name, name);
      await rig.takeBase();
      for (const name of ["new", "conf"]) write(name, name);
      // As a trim of the free space does.
      repository.shell(`fallocate -z -o 200M -l 56M ${image}`);
      const { atMs } = await rig.moment();
      repository.shell(`debugfs -w -R 'rm conf' ${image} 2>&1`);
      await rig.archiveUpTo((await rig.moment()).atMs);
      const [backupId] = await repository.ids();
      const source = await findSource(repository.open(), { backupId, atMs });
      const restore = (path: string, to: string, isCheck = false) =>
        restoreToDirectory(repository.open(), source, `${repository.base}/${to}`, "node1", {
          path,
          folder: `${repository.base}/state`,
          isCheck,
        });
      const before = ioBytes();
      await restore("/conf", "out");
      const [readMib, writtenMib] = ioBytes().map((bytes, at) => (bytes - (before[at] ?? 0)) / MIB);
      expect(readMib).toBeLessThan(128);
      expect(writtenMib).toBeLessThan(64);
      repository.shell("cmp conf out/conf; mkdir small; mount -t tmpfs -o size=24M tmpfs small");
      try {
        for (const name of ["old", "new"]) {
          await restore(`/${name}`, `small/${name}`);
          repository.shell(`cmp ${name} small/${name}/${name}`);
        }
        await expect(restore("/none", "small/dry", true)).rejects.toThrow(
          "is not on the machine's",
        );
        repository.shell("fallocate -l 10M small/filler");
        await expect(restore("/conf", "small/full")).rejects.toThrow(
          "not enough space for the changes of the machine's disk",
        );
        expect(repository.shell("ls -A small/full; ls -A small | xargs")).toBe(
          "filler full new old",
        );
      } finally {
        repository.shell("umount small");
      }
      await expect.poll(() => remainsOf(repository)).toBe("");
    },
  );
});

describe.runIf(canMount)("a mostly empty image (needs root)", { timeout: 600_000 }, () => {
  test.for(["to a directory", "in place", "in place from another cluster"])(
    "a restore %s reserves its space, and writes no zeros",
    EXTRA,
    async (kind) => {
      const [rig, disk] = [await BackupRig.create(), folderForTest("image-")];
      const sizeMib = 512;
      const [live, saved] = [`${disk}/live`, `${disk}/view${disk}/live/root.img`];
      rig.shell(`mkdir -p ${live} ${disk}/view${live}; ${IMAGE_SH} create ${saved} ${sizeMib}M`);
      rig.source = plainSource(`${disk}/view`, live);
      const id = await rig.backUp();
      expect(Number(rig.shell("du -sm repo | cut -f1"))).toBeLessThan(8);
      let image = `${live}/root.img`;
      if (kind === "to a directory") {
        const source = { backup: await rig.read().find(id) };
        await restoreToDirectory(rig.read(), source, `${disk}/out`, "node1");
        image = `${disk}/out${image}`;
      } else {
        const restores = new RestoreRig(`${disk}/state`, live);
        restores.repository = rig.read();
        await restores.restore(restores.fromBackup(id, { isForeign: kind !== "in place" }));
      }
      const extents = rig.shell(`filefrag -sv -b1024 ${image}`).split("\n");
      const mibOf = (lines: string[]) =>
        lines.reduce(
          (sum, line) => sum + Number(/^ *\d+:.*?:.*?: *(\d+):/.exec(line)?.[1] ?? 0),
          0,
        ) / 1024;
      expect(mibOf(extents)).toBe(sizeMib);
      expect(mibOf(extents.filter((line) => !line.includes("unwritten")))).toBeLessThan(32);
      rig.shell(`cmp ${image} ${saved}`);
    },
  );
});
