/** Restores to a time without a copy of the base, on the primary of two real engines, from a real repository. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, onTestFinished, test } from "vitest";
import { LATEST } from "#model/backup/typed-time.ts";
import { cases, EXTRA } from "#model/testing/length.ts";
import {
  changeRandomly,
  digestAt,
  LoopDisk,
  MIB,
} from "../../storage/engine/testing/disk-changes.ts";
import { canMount, unwrap } from "../../storage/engine/testing/pair.ts";
import { runInChild } from "../../storage/restore/delta-process.ts";
import { randomOf } from "../../storage/resync/testing/random-writer.ts";
import { restoreToDirectory } from "./fetch-files.ts";
import { findSource, sourceAt } from "./restore-source.ts";
import { ArchiveRig } from "./testing/archive-rig.ts";
import { RestoreRig } from "./testing/restore-rig.ts";

const shell = (cwd: string, script: string) => execFileSync("bash", ["-ec", script], { cwd });

function overwrite(path: string, offsetBytes: number, bytes: Uint8Array): void {
  const fd = fs.openSync(path, "r+");
  fs.writeSync(fd, bytes, 0, bytes.length, offsetBytes);
  fs.closeSync(fd);
}

/** Prepares a restore of the primary's directories from the oldest base. */
async function inPlace(rig: ArchiveRig, atMs: number, notReplicated: string[] = []) {
  await rig.archiveUpTo(atMs);
  const primary = rig.pair[rig.primary];
  const repository = rig.repository.open();
  const backupId = (await rig.repository.ids()).at(-1) ?? "";
  const source = await findSource(repository, { backupId, atMs });
  const paths = source.changes?.paths ?? [];
  // The module may list its directories in another order by now.
  const trees = paths.map((path) => ({ path, notReplicated })).reverse();
  const restores = new RestoreRig(`${rig.pair.folder}/restores`, "");
  Object.assign(restores, { trees, repository, engine: primary.engine });
  const stop = async (): Promise<void> => {
    await unwrap(primary.engine.flush());
    await primary.close();
    restores.engine = null;
  };
  const job = restores.fromBackup(backupId, { ...(source.changes && { changes: source.changes }) });
  return { restores, job, stop, digests: () => paths.map(digestAt) };
}

/** Makes the present files the only base. */
async function rebase(rig: ArchiveRig): Promise<void> {
  const { backups } = await rig.repository.open().list();
  await rig.takeBase();
  const ids = backups.flatMap(({ filesId, completionId }) => [filesId, completionId]);
  await rig.repository.open().restic.run(["forget", ...ids]);
}

const allocatedMib = (path: string): number => Math.round((fs.statSync(path).blocks * 512) / MIB);
const setOf = (text: string): string => /set aside as (\w+)/.exec(text)?.[1] ?? "";

describe.skipIf(!canMount)("a restore to a time", { timeout: 400_000 }, () => {
  test("in place, writes only the pages that differ, however much has changed since the base", async () => {
    const rig = await ArchiveRig.create();
    const [table, journal] = [`${rig.live()}/table`, `${rig.live()}/journal`];
    const random = randomOf(1);
    fs.writeFileSync(table, randomBytes(8 * MIB));
    for (let count = 0; count < 2000; count += 1) {
      overwrite(table, Math.floor(random() * 7 * MIB), randomBytes(count % 2 ? 100 : 8192));
      fs.appendFileSync(journal, randomBytes(700));
    }
    const wanted = await rig.moment();
    overwrite(table, 5 * MIB + 10, Buffer.from("mistake"));
    fs.appendFileSync(journal, "mistake");
    const { restores, job, stop, digests } = await inPlace(rig, wanted.atMs);
    const inodes = () => [table, journal].map((path) => fs.statSync(path).ino);
    expect(await restores.stage(job)).toContain("; 4.0 KiB differ");
    await stop();
    const [previous, before] = [digests(), inodes()];
    const set = setOf(await restores.swap(job));
    expect(digests()).toEqual(wanted.digests);
    expect(inodes()).toEqual(before);
    expect(restores.tasks).toEqual(["replay with backup", "plan with backup", "replace"]);
    const setKiB = shell(rig.live(), `du -sk .mirrorfarm-aside/${set}*`);
    expect(Number.parseInt(String(setKiB), 10)).toBeLessThan(200);
    await restores.restore(restores.undo(job));
    expect(digests()).toEqual(previous);
  });

  describe("further cases", EXTRA, () => {
    test.each(["copy", "skeleton"])(
      "a file that a cleanup job deletes from the %s during the replay fails the restore",
      async (method) => {
        const rig = await ArchiveRig.create();
        shell(
          rig.live(),
          "mkdir sub; echo a >sub/old; echo b >sub/new; mv sub/new sub/old; ln sub/old sub/upload",
        );
        const { restores, job } = await inPlace(rig, (await rig.moment()).atMs);
        const origin = { ...(await job.origin()), prefersCopy: method === "copy" };
        const staging = { ...job, origin: async () => origin };
        await restores.stage(staging);
        const cleanUp = (): void =>
          void shell(rig.pair[rig.primary].real(0), "find .mirrorfarm-aside -name upload -delete");
        const { run } = restores;
        restores.onStep = (kind) => kind === "replay" && cleanUp();
        restores.run = (task, onBytes) => {
          if (task.kind === "plan") cleanUp();
          return run(task, onBytes);
        };
        await expect(restores.stage(staging)).rejects.toThrow("cleanup job");
      },
    );

    test("a rehearsal refuses a time after the archive's end, instead of taking older data", async () => {
      const rig = await ArchiveRig.create();
      fs.writeFileSync(`${rig.live()}/table`, "row");
      const { atMs } = await rig.moment();
      await rig.archiveUpTo(atMs);
      const at = (atMs: number) => sourceAt(rig.repository.open(), { atMs, untilMs: atMs });
      for (const covered of [atMs, LATEST]) expect((await at(covered)).changes).toBeDefined();
      await expect(at(atMs + 3_600_000)).rejects.toThrow(/does not cover.*do not share/);
    });

    test.each(Array.from({ length: cases(1) }, (_, index) => index + 1))(
      "seed %i: random changes before, during and after the comparison are undone, exported and redone",
      async (seed) => {
        const rig = await ArchiveRig.create();
        const change = async (round: number, steps: number): Promise<void> => {
          for (const tree of [0, 1])
            await changeRandomly(rig.live(tree), 1000 * seed + 10 * round + tree, steps);
        };
        // Without a mount, the writer would also change the sets.
        const changeUnmounted = async (round: number): Promise<void> => {
          shell(rig.pair.a.folder, "for n in 0 1; do mv tree$n/.mirrorfarm-aside aside$n; done");
          await change(round, 30);
          shell(rig.pair.a.folder, "for n in 0 1; do mv aside$n tree$n/.mirrorfarm-aside; done");
        };
        await change(0, 150);
        await rebase(rig);
        await change(1, 80);
        await rig.rejoin(() => change(2, 60));
        await rig.takeBase();
        await change(3, 60);
        const wanted = await rig.moment();
        await change(4, 40);
        const { restores, job, stop, digests } = await inPlace(rig, wanted.atMs);
        // Without a watch, every changed file is compared again.
        if (seed % 3 === 0) restores.engine = null;
        const random = randomOf(seed);
        restores.onStep = (kind) => {
          const path = `${rig.live()}/untouched/${Math.floor(random() * 80)}`;
          if (kind === "plan" && fs.existsSync(path))
            overwrite(path, Math.floor(random() * 2 * MIB), randomBytes(5000));
        };
        await restores.stage(job);
        restores.onStep = () => undefined;
        await change(5, 40);
        await stop();
        const previous = digests();
        const set = setOf(await restores.swap(job));
        expect(digests()).toEqual(wanted.digests);

        await changeUnmounted(6);
        const later = digests();
        const copy = await restores.copySet(set);
        expect([0, 1].map((tree) => digestAt(copy + rig.live(tree)))).toEqual(previous);
        const undo = restores.undo(job);
        await restores.restore(undo);
        expect(digests()).toEqual(previous);
        await changeUnmounted(7);
        await restores.restore(restores.undo(undo));
        expect(digests()).toEqual(later);
      },
    );

    test("hard links, inherited ACLs and renamed folders of the base follow the archive", async () => {
      const rig = await ArchiveRig.create();
      shell(
        rig.live(),
        `mkdir -p old/deep other acl; head -c 2M /dev/urandom >old/deep/file; echo x >old/kept
      ln old/deep/file other/second; ln old/deep/file other/third; mkfifo fifo; ln fifo other/fifo
      python3 -c 'import os, socket, struct
socket.socket(socket.AF_UNIX).bind("old/socket"); socket.socket(socket.AF_UNIX).bind("old/stays")
entries = (1, 7, -1), (2, 7, 11), (4, 5, -1), (16, 7, -1), (32, 0, -1)
os.setxattr("acl", "system.posix_acl_default", struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *one) for one in entries))'`,
      );
      await rebase(rig);
      shell(
        rig.live(),
        `mv old new; mkdir old; echo y >old/kept; mv new/socket socket; chmod 600 fifo; echo z >acl/inherits
      truncate -s 1M new/deep/file; truncate -s 3M new/deep/file; echo end >>new/deep/file; rm new/deep/file`,
      );
      const wanted = await rig.moment();
      shell(rig.live(), "rm -r new other/second; echo x >>other/third");
      const { restores, job, stop, digests } = await inPlace(rig, wanted.atMs);
      await stop();
      await restores.restore(job);
      expect(restores.tasks).toContain("replay with backup");
      expect(digests()).toEqual(wanted.digests);
      expect(fs.statSync(`${rig.live()}/other/second`).nlink).toBe(2);
    });

    test("one path is restored to a disk that has no room for the base", async () => {
      const rig = await ArchiveRig.create();
      shell(
        rig.live(),
        "mkdir -p old/é; head -c 90M /dev/urandom >large; echo x | tee old/é/{a,b} >old/other",
      );
      await rebase(rig);
      shell(rig.live(), "mv old new; cd new/é; echo y >>a; ln a link; head -c 2M /dev/urandom >c");
      const [{ atMs }, folder] = [await rig.moment(), `${rig.live()}/new/é`];
      const wanted = digestAt(folder);
      shell(rig.live(), "rm -r new");
      await rig.archiveUpTo(atMs);
      const disk = `${rig.pair.folder}/small`;
      const mounted = new LoopDisk(disk, "ext4", 96);
      onTestFinished(() => mounted.unmount());
      const repository = rig.repository.open();
      const source = await findSource(repository, {
        backupId: (await rig.repository.ids())[0],
        atMs,
      });
      const restore = (to: string, path: string) =>
        restoreToDirectory(repository, source, `${disk}/${to}`, "node1", {
          path,
          folder: rig.pair.folder,
        });
      await restore("one", folder);
      expect(digestAt(`${disk}/one${folder}`)).toBe(wanted);
      expect(String(shell(`${disk}/one`, "find . -type f | wc -l"))).toBe("4\n");
      await expect(restore("two", `${rig.live()}/old`)).rejects.toThrow("is not in this backup");
      await expect(restore("two", `${rig.live()}/large`)).rejects.toThrow("not enough space");
      expect(fs.readdirSync(`${disk}/two`)).toEqual([]);
    });

    test("a changed file that the application deletes during or after the comparison is read again", async () => {
      const rig = await ArchiveRig.create();
      const paths = ["during", "after"].map((name) => `${rig.live()}/${name}`);
      for (const path of paths) fs.writeFileSync(path, randomBytes(2 * MIB));
      const wanted = await rig.moment();
      const { restores, job, stop, digests } = await inPlace(rig, wanted.atMs);
      let steps = 0;
      restores.onStep = (kind) => {
        steps += Number(kind === "plan");
        if (steps === 2) fs.rmSync(paths[0] ?? "", { force: true });
      };
      await restores.stage(job);
      fs.rmSync(paths[1] ?? "");
      await stop();
      await restores.swap(job);
      expect(restores.tasks.at(-1)).toBe("replace with backup");
      expect(digests()).toEqual(wanted.digests);
    });

    test("local files stay, also if they were replicated then or their folder is newer than the base", async () => {
      const rig = await ArchiveRig.create();
      const at = (name: string): string => `${rig.live()}/${name}`;
      shell(rig.live(), "mkdir old; echo shared >node.conf");
      await rebase(rig);
      shell(rig.live(), "mv old new; echo changed >>node.conf");
      const { atMs } = await rig.moment();
      const { restores, job, stop } = await inPlace(rig, atMs, ["new/local", "node.conf"]);
      await stop();
      shell(rig.live(), "printf own | tee node.conf >new/local");
      await restores.restore(job);
      expect(fs.readFileSync(at("new/local"), "utf8")).toBe("own");
      expect(fs.readFileSync(at("node.conf"), "utf8")).toBe("own");
    });

    test("the logs that a set needs outlast the retention, until the set is purged", async () => {
      const rig = await ArchiveRig.create("1,1s");
      const path = `${rig.live()}/file`;
      fs.writeFileSync(path, randomBytes(MIB));
      const { atMs } = await rig.moment();
      overwrite(path, 0, Buffer.from("mistake"));
      const { restores, job, stop, digests } = await inPlace(rig, atMs);
      const logIds = async () => (await rig.repository.open().list()).logs.all.map(({ id }) => id);
      const [log] = await logIds();
      await restores.stage(job);
      for (let count = 0; count < 3; count += 1) {
        await sleep(1_000);
        await rig.takeBase();
        await rig.archiveUpTo(Date.now());
      }
      expect(await logIds()).toContain(log);
      await stop();
      const previous = digests();
      const set = setOf(await restores.swap(job));
      const undoSet = await restores.restore(restores.undo(job));
      expect(digests()).toEqual(previous);
      for (const one of [undoSet, set]) await restores.purge(one);
      expect((await rig.repository.open().list()).holds).toEqual([]);
    });

    test("a segment that the repository has lost fails the comparison, with its cause", async () => {
      const rig = await ArchiveRig.create();
      await rig.archiveUpTo(Date.now() + 2_000);
      fs.writeFileSync(`${rig.live()}/large`, randomBytes(MIB));
      const { atMs } = await rig.moment();
      const { restores, job } = await inPlace(rig, atMs);
      rig.repository.shell("find repo/data -type f -size +900k -delete");
      await expect(restores.stage(job)).rejects.toThrow("the repository is damaged");
    });

    test("a file that was once sparse keeps the space that it has reserved since", async () => {
      const rig = await ArchiveRig.create();
      shell(
        rig.live(),
        `for name in deleted patched; do truncate -s 8M $name; fallocate -l 8M $name; done
      truncate -s 8M zeroed hollow; dd if=/dev/zero of=zeroed bs=1M count=8 conv=notrunc status=none`,
      );
      const { atMs } = await rig.moment();
      shell(
        rig.live(),
        "rm deleted zeroed; head -c 8M /dev/urandom | tee hollow | dd of=patched conv=notrunc status=none bs=1M",
      );
      const { restores, job, stop } = await inPlace(rig, atMs);
      await stop();
      await restores.restore(job);
      const names = ["deleted", "patched", "zeroed", "hollow"];
      expect(names.map((name) => allocatedMib(`${rig.live()}/${name}`))).toEqual([8, 8, 8, 0]);
    });

    test("the holes of a file that the archive has created are not read or counted", async () => {
      const rig = await ArchiveRig.create();
      shell(rig.live(), "for name in deleted stays; do truncate -s 4G $name; echo x >>$name; done");
      await unwrap(rig.pair.a.engine.flush());
      await sleep(5);
      const atMs = Date.now();
      await sleep(5);
      shell(rig.live(), "rm deleted");
      const { restores, job } = await inPlace(rig, atMs);
      const readMib = (): number =>
        Number(/rchar: (\d+)/.exec(fs.readFileSync("/proc/thread-self/io", "utf8"))?.[1]) / MIB;
      const before = readMib();
      const text = await restores.stage(job);
      expect(readMib() - before).toBeLessThan(100);
      expect(text).not.toContain("GiB differ");
    });

    test("an export writes a hard link whose first name is skipped", async () => {
      const rig = await ArchiveRig.create();
      shell(rig.live(), "echo data >a; ln a b; echo last >z");
      const { atMs } = await rig.moment();
      shell(rig.live(), "echo more >>a");
      const { restores, job, stop } = await inPlace(rig, atMs);
      await restores.stage(job);
      await stop();
      const set = setOf(await restores.swap(job));
      const to = `${restores.folder}/export${rig.live()}`;
      shell("/", `mkdir -p ${to}; touch ${to}/a ${to}/a.aside-${set}`);
      await restores.copySet(set, "export");
      expect(fs.readFileSync(`${to}/b`, "utf8")).toBe("data\nmore\n");
    });

    test("without a log, an export writes the files that need only the base or the set", async () => {
      const rig = await ArchiveRig.create();
      shell(rig.live(), "head -c 100K /dev/urandom >old");
      await rebase(rig);
      shell(rig.live(), "head -c 1M /dev/urandom >new");
      const { atMs } = await rig.moment();
      shell(rig.live(), "echo later | tee -a old >whole");
      const { restores, job, stop } = await inPlace(rig, atMs);
      await restores.stage(job);
      await stop();
      const set = setOf(await restores.swap(job));
      const namesAfterExport = async (name: string): Promise<string[]> => {
        await restores.copySet(set, name).catch(() => undefined);
        return fs.readdirSync(`${restores.folder}/${name}${rig.live()}`).sort();
      };
      rig.repository.shell("find repo/data -type f -size +900k -delete");
      expect(await namesAfterExport("damaged")).toEqual(["old", "whole"]);
      const repository = rig.repository.open();
      const { logs } = await repository.list();
      const ids = [...logs.all, ...logs.superseded].map(({ snapshotId }) => snapshotId);
      await repository.restic.run(["forget", ...ids]);
      expect(await namesAfterExport("forgotten")).toEqual(["old", "whole"]);
    });

    test("odd names, exchanges, unnamed files and capabilities are restored by the child process", async () => {
      const rig = await ArchiveRig.create();
      const python = (script: string) =>
        execFileSync("python3", ["-c", `import os, ctypes\n${script}`], { cwd: rig.live() });
      python(`os.mkdir(b"d\\xff"); os.mkdir("e"); os.chmod("e", 0o3777)
for name in b"d\\xff/f\\xfe", b"d\\xff/f\\xfd", b"e/x", b"cap", b"suid", b"n" * 255: open(name, "wb").write(os.urandom(70000))
os.link(b"d\\xff/f\\xfe", b"e/l\\xfc"); os.symlink(b"\\xff", "sym"); os.chmod("suid", 0o6755); os.utime("e/x", (-5, -5))
os.setxattr("cap", "security.capability", bytes.fromhex("0100000200200000" + "00" * 12)); os.setxattr("e/x", "user.a", b"\\xff")`);
      const unnamed = fs.openSync(rig.live(), 0o20200002, 0o640);
      fs.writeSync(unnamed, "early", 5000);
      await rebase(rig);
      fs.writeSync(unnamed, "late", 9000);
      execFileSync("ln", ["-L", `/proc/${process.pid}/fd/${unnamed}`, `${rig.live()}/named`]);
      fs.closeSync(unnamed);
      python(`assert ctypes.CDLL(None).renameat2(-100, b"d\\xff", -100, b"e", 2) == 0
for name in b"e/f\\xfe", b"cap", b"suid", b"n" * 255: open(name, "ab").write(b"more")
os.link(b"d\\xff/x", b"y\\xfb"); os.rename("sym", b"e/s\\xfa"); os.mkdir(b"d\\xff/new"); os.truncate(b"d\\xff/l\\xfc", 100)`);
      await rig.rejoin();
      python(
        `os.truncate(b"e/f\\xfe", 90000); os.unlink(b"d\\xff/l\\xfc"); open(b"y\\xfb", "r+b").write(b"z")`,
      );
      const wanted = await rig.moment();
      shell(rig.live(), "rm -r e; echo x >>cap; echo x >>named");
      const { restores, job, stop, digests } = await inPlace(rig, wanted.atMs);
      restores.run = runInChild;
      await restores.stage(job);
      await stop();
      const previous = digests();
      const set = setOf(await restores.swap(job));
      expect(digests()).toEqual(wanted.digests);
      expect(digestAt((await restores.copySet(set)) + rig.live())).toBe(previous[0]);
      await restores.restore(restores.undo(job));
      expect(digests()).toEqual(previous);
    });
  });
});
