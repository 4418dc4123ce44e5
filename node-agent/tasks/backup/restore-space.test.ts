/** Restores in place on a disk that is too small for both versions, and across restarts of the agent. */
// @module-tag extra
import { execSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, onTestFinished, test } from "vitest";
import { EXTRA, extraUnless } from "#model/testing/length.ts";
import { digestAt } from "../../storage/engine/testing/disk-changes.ts";
import { canMount } from "../../storage/engine/testing/pair.ts";
import type { RestoreJob } from "./module-restores.ts";
import { archivedOrigin } from "./restore-origins.ts";
import { findSource } from "./restore-source.ts";
import { ArchiveRig } from "./testing/archive-rig.ts";
import { BackupRig, plainSource } from "./testing/backup-rig.ts";
import { RestoreRig } from "./testing/restore-rig.ts";

const rewrite = (text: string): string =>
  `for n in 1 2 3 4 5 6; do yes ${text}$n | head -c 2M | dd of=f$n bs=1M iflag=fullblock conv=notrunc status=none; done`;
const OTHERS =
  "echo same >same; ln f1 link; truncate -s 30M sparse; echo x >>sparse; seq 200000 >patched";
const setOf = (text: string): string => /set aside as (\w+)/.exec(text)?.[1] ?? "";

/** The data fills two thirds of its disk, and has been rewritten since the backup. */
async function createApp(size = "20m") {
  const backups = await BackupRig.create();
  const path = `${backups.base}/app`;
  backups.shell(`mkdir -p app view${path}; mount -t tmpfs -o size=${size} none app`);
  onTestFinished(() => void execSync(`umount -l ${path}`));
  backups.shell(`cd view${path}; ${rewrite("good")}; ${OTHERS}; cp -a . ${path}`);
  backups.shell(`cd app; ${rewrite("locked")}; echo pay >note; echo x 1<>patched`);
  backups.source = plainSource(`${backups.base}/view`, path);
  const id = await backups.backUp();
  const rig = new RestoreRig(`${backups.base}/state`, path);
  rig.repository = backups.read();
  return { backups, rig, id, path, restored: digestAt(`${backups.base}/view${path}`) };
}

describe.runIf(canMount)("a small disk (needs root and FUSE)", { timeout: 400_000 }, () => {
  test("the dry run and the restore state the true shortfall, and fit once it is made up", async () => {
    const { backups, rig, id, path, restored } = await createApp();
    const job = rig.fromBackup(id);
    const text = await rig.restores.check(rig.target, job).catch((error: Error) => error.message);
    await expect(rig.stage(job)).rejects.toThrow(text);
    const missingMib = Number(/([\d.]+) MiB are missing.*--discard/.exec(text)?.[1]);
    // The reserve grows with the disk.
    const resize = (mib: number) =>
      backups.shell(`mount -o remount,size=${Math.ceil(1024 * (20 + mib / 0.95))}k app`);
    resize(missingMib - 0.5);
    await expect(rig.stage(job)).rejects.toThrow("are missing");
    resize(missingMib + 0.2);
    await rig.restore(job);
    expect(digestAt(path)).toBe(restored);
  });

  test(
    "--discard checks the backup before it deletes, and works below the reserve",
    EXTRA,
    async () => {
      const { backups, rig, id, path, restored } = await createApp("14500k");
      const [job, previous] = [{ ...rig.fromBackup(id), discard: true }, digestAt(path)];
      backups.shell(`pack=$(ls -S repo/data/*/* | head -1); cp $pack pack; echo $pack >name
      head -c 2000 /dev/zero 1<>$pack`);
      await expect(rig.stage(job)).rejects.toThrow("damaged");
      expect(digestAt(path)).toBe(previous);
      backups.shell("mv pack $(cat name)");
      expect(await rig.stage(job)).toContain("the present files are given up");
      expect(await rig.swap(job)).toBe("The previous files were given up");
      expect(digestAt(path)).toBe(restored);
      expect(backups.shell("ls app/.mirrorfarm-aside")).toBe("");
      await rig.check();
    },
  );

  for (const [task, nth] of [
    [undefined, 0],
    ["delete", 3],
    ["replace", 8],
    ["replace", 30],
  ] as const)
    test(
      `files that the archive holds need no room, and can be brought back; crash: ${task} ${nth}`,
      extraUnless(task === "delete"),
      async () => {
        const archive = await ArchiveRig.create("all", undefined, (pair) => {
          execSync(`mkdir -p ${pair.a.tree()}; mount -t tmpfs -o size=20m none ${pair.a.tree()}`);
          return () => void execSync(`umount -l ${pair.a.tree()}`);
        });
        const shell = (script: string) => execSync(script, { cwd: archive.live(), shell: "bash" });
        shell(`${rewrite("good")}; ${OTHERS}`);
        const wanted = await archive.moment();
        await archive.takeBase();
        shell(`${rewrite("locked")}; echo pay >note`);
        await archive.archiveUpTo((await archive.moment()).atMs);
        const repository = archive.repository.open();
        const backupId = (await archive.repository.ids()).at(-1) ?? "";
        const { changes } = await findSource(repository, { backupId, atMs: wanted.atMs });
        const rig = new RestoreRig(`${archive.pair.folder}/restores`, archive.live());
        rig.repository = repository;
        const hold = (id: string, logIds: readonly string[]) =>
          rig.restores.hold(repository, id, logIds);
        const newJob = (): RestoreJob => ({
          ...rig.fromBackup(backupId, { ...(changes && { changes }) }),
          archived: () => archivedOrigin({ repository, folder: rig.folder, hold }),
        });
        let job = newJob();
        await sleep(1_100);
        expect(await rig.stage(job)).toContain("stay only in the archive");
        await archive.pair.a.close();
        // The archive lacks these.
        shell("echo late >unmounted; echo late 1<>note");
        const previous = digestAt(archive.live());
        if (task !== undefined) {
          await rig.crashIn(job, task, nth);
          await expect(rig.check()).rejects.toThrow("a restore has not finished");
          // Either the job goes on, or the operator repeats the command.
          if (nth !== 8) job = newJob();
          if (nth !== 8) await rig.stage(job);
        }
        const set = setOf(await rig.swap(job));
        expect(digestAt(archive.live())).toBe(wanted.digests[0]);
        expect(await rig.restores.isSetAtRisk(job)).toBe(false);
        expect(digestAt(await rig.copySet(set))).toBe(previous);
        await rig.restore({ ...rig.undo(job), discard: true });
        expect(digestAt(archive.live())).toBe(previous);
      },
    );
});

describe.runIf(canMount)("a restarted agent (needs root and FUSE)", { timeout: 240_000 }, () => {
  for (const nth of [0, 12, 20, 28])
    test(
      `compares nothing again after step ${nth} of the swap`,
      extraUnless(nth === 0 || nth === 28),
      async () => {
        const { rig, id, path, restored } = await createApp("64m");
        const [job, previous] = [rig.fromBackup(id), digestAt(path)];
        await rig.stage(job);
        if (nth === 0) rig.restart();
        else await rig.crashIn(job, "replace", nth);
        rig.tasks.length = 0;
        const set = setOf(await rig.swap(job));
        expect(rig.tasks.join()).not.toContain("plan");
        expect(digestAt(path)).toBe(restored);
        expect(digestAt(await rig.copySet(set))).toBe(previous);
      },
    );
});
