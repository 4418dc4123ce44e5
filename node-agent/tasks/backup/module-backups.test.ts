/** Tests wrong clocks and damaged repositories. `rig.restore` returns "" for an intact backup. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { err } from "#model/shared/result.ts";
import { EXTRA, extraUnless } from "#model/testing/length.ts";
import { IS_PRIVILEGED } from "../../platform/testing/privileges.ts";
import { BackupRig, plainSource } from "./testing/backup-rig.ts";

const HOUR_MS = 3_600_000;
const DATA_PACK = "$(ls -S repo/data/*/* | head -1)";
const FAULTS = {
  corrupt: "echo damage | dd of=$file bs=1 seek=40 conv=notrunc status=none",
  missing: "rm $file",
  truncated: "truncate -s 50 $file",
  empty: ": >$file",
};
type Fault = keyof typeof FAULTS;
const ALL_FAULTS: readonly Fault[] = ["corrupt", "missing", "truncated", "empty"];

const damage = (rig: BackupRig, fault: Fault, files: string): string =>
  rig.shell(`for file in ${files}; do chmod u+w $file; ${FAULTS[fault]}; done`);

for (const hours of [72, -72])
  test(
    `a clock that is off by ${hours} h changes neither expiry, order nor schedule`,
    extraUnless(hours > 0),
    async () => {
      const rig = await BackupRig.create({ keep: "48h" });
      const first = await rig.backUp();
      rig.clockErrorMs = hours * HOUR_MS;
      expect([rig.restart().isDue(rig.settings), rig.status.state]).toEqual([false, "current"]);
      rig.passedMs = 2 * HOUR_MS;
      expect(rig.backups.isDue(rig.settings)).toBe(true);
      const second = await rig.backUp();
      expect(await rig.ids()).toEqual([second, first]);
      rig.clockErrorMs = 0;
      rig.passedMs = 49 * HOUR_MS;
      expect(rig.status.state).toBe("late");
      const third = await rig.backUp();
      expect(await rig.ids()).toEqual([third, second]);
    },
  );

for (const fault of ALL_FAULTS)
  test(
    `with ${fault} cache files, every backup is still listed and kept`,
    extraUnless(fault === "corrupt"),
    async () => {
      const rig = await BackupRig.create({ everyMs: 60_000 });
      const first = await rig.backUp();
      await rig.ids();
      damage(rig, fault, "$(find state/cache -type f)");
      // A small cache would be discarded anyway.
      rig.shell("head -c 17M /dev/zero >state/cache/app/filler");
      rig.passedMs += 60_000;
      await rig.backups.runSchedule(rig.settings);
      expect(await rig.ids()).toEqual([rig.status.last?.id, first]);
      expect([rig.status.state, ...rig.events]).toEqual(["current"]);
    },
  );

for (const files of [DATA_PACK, "repo/data/*/*", "repo/index/*", "repo/snapshots/*"])
  for (const fault of ALL_FAULTS)
    test(
      `with ${fault} files in ${files}, the next backup is intact, reports the damage and deletes nothing`,
      extraUnless(files === DATA_PACK && fault === "corrupt"),
      async () => {
        const rig = await BackupRig.create({ keep: "1,1s" });
        await rig.backUp();
        damage(rig, fault, files);
        const snapshots = rig.shell("find repo/snapshots").split("\n");
        expect(await rig.restore(await rig.backUp())).toBe("");
        expect(rig.events.join()).toContain("the repository is damaged");
        expect(rig.status.error ?? rig.status.check?.warning).toContain("damage");
        expect(rig.shell("find repo/snapshots").split("\n")).toEqual(
          expect.arrayContaining(snapshots),
        );
      },
    );

test("a backup with missing data is marked damaged, and later backups clear the failure", async () => {
  const rig = await BackupRig.create();
  const lost = await rig.backUp();
  damage(rig, "missing", DATA_PACK);
  rig.shell('echo other >"$DATA/quota"');
  expect(await rig.restore(await rig.backUp())).toBe("");
  expect(rig.status).toMatchObject({ state: "failed", error: expect.stringContaining(lost) });
  await rig.backUp();
  expect(rig.status).toMatchObject({ state: "current", check: { damagedBackups: 1 } });
  const { backups } = await rig.read().list();
  expect(backups.filter(({ isDamaged }) => isDamaged)).toMatchObject([{ id: lost }]);
});

test.each([
  ["rm -r repo/*", "no repository at this URL"],
  ["rm -r repo; restic init", "another repository is at this URL"],
])("after `%s`, every command fails", async (script, text) => {
  const rig = await BackupRig.create();
  await rig.backups.connect(rig.settings, false);
  rig.shell(script);
  const backups = rig.restart();
  await expect(rig.ids()).rejects.toThrow(text);
  expect(rig.status.state).toBe("failed");
  await expect(backups.connect(rig.settings, true)).rejects.toThrow(text);
  await expect(rig.backUp()).rejects.toThrow(text);
  await expect(backups.verify(rig.settings)).rejects.toThrow(text);
});

test.runIf(IS_PRIVILEGED)(
  "a lock is removed once its holder has died, even if another restic is running",
  async () => {
    const rig = await BackupRig.create();
    rig.shell("cp -a repo other");
    const env = { PATH: process.env["PATH"], RESTIC_PASSWORD: rig.settings.repository.key };
    const lock = async (name: string) => {
      const child = spawn("restic", ["--no-cache", "-r", name, "backup", "--stdin"], {
        cwd: rig.base,
        env,
      });
      onTestFinished(() => void child.kill("SIGKILL"));
      await vi.waitUntil(() => /^\w{64}$/.test(rig.shell(`ls ${name}/locks`)), 30_000);
      return child;
    };
    const [holder] = await Promise.all([lock("repo"), lock("other")]);
    const { restic } = rig.open();
    await expect(restic.run(["prune"])).rejects.toThrow("locked");
    holder.kill("SIGKILL");
    await once(holder, "close");
    await restic.run(["prune"]);
    expect(rig.shell("ls repo/locks")).toBe("");
  },
);

describe("rarer faults", EXTRA, () => {
  test.each(["repo/index/*", "$(ls -S repo/data/*/* | tail -1)"])(
    "a repair of a remote target finds a corrupt pack behind a truncated %s",
    async (files) => {
      const rig = await BackupRig.create();
      await rig.serve();
      await rig.backUp();
      damage(rig, "corrupt", DATA_PACK);
      damage(rig, "truncated", files);
      expect(await rig.restore(await rig.backUp())).toBe("");
    },
  );

  test("a repair finds a corrupt pack among missing ones, which end restic's check early", async () => {
    const rig = await BackupRig.create();
    rig.shell('head -c 120M /dev/urandom >"$DATA/large"');
    await rig.backUp();
    damage(rig, "missing", "$(find repo/data -type f -size +100k | tail -n +2)");
    damage(rig, "corrupt", DATA_PACK);
    expect(await rig.restore(await rig.backUp())).toBe("");
  });

  test("a repair loses no backup if the target returned wrong data only for a while", async () => {
    const rig = await BackupRig.create();
    const first = await rig.backUp();
    const pack = rig.shell(`echo ${DATA_PACK}`);
    rig.shell(`cp ${pack} intact; cp -a "$DATA" before; echo other >"$DATA/quota"`);
    damage(rig, "corrupt", pack);
    await rig.backUp();
    const index = rig.shell("ls repo/index").split("\n");
    await rig.backUp();
    expect(rig.status).toMatchObject({ state: "current", check: { damagedBackups: 1 } });
    expect.soft(rig.shell("ls repo/index").split("\n")).toEqual(expect.arrayContaining(index));
    rig.shell(`if [ -e ${pack} ]; then cp intact ${pack}; fi`);
    await rig.backUp();
    rig.shell('rm -r "$DATA"; mv before "$DATA"');
    expect([await rig.restore(first), rig.status.check?.damagedBackups]).toEqual(["", 0]);
  });

  test("a repair that was interrupted still reads all content", async () => {
    const rig = await BackupRig.create();
    rig.shell('head -c 70M /dev/urandom >"$DATA/large"');
    await rig.backUp();
    damage(rig, "corrupt", "$(find repo/data -type f -size +100k)");
    rig.beforeRestic("check*--read-data", "echo 'connection refused' >&2; exit 1");
    const rotate = async (): Promise<void> => {
      for (let part = 0; part < 4; part += 1) await rig.backUp();
    };
    await expect(rotate()).rejects.toThrow("unreachable");
    rig.restart();
    expect(await rig.restore(await rig.backUp())).toBe("");
  });

  test("a repair without backup.json does not index a corrupt pack again", async () => {
    const rig = await BackupRig.create();
    await rig.backUp();
    damage(rig, "corrupt", DATA_PACK);
    await rig.backUp();
    rig.shell("rm state/backup.json repo/index/*");
    rig.restart();
    expect(await rig.restore(await rig.backUp())).toBe("");
    expect(rig.shell("restic check --read-data")).toContain("no errors were found");
  });

  test("after a retry, the complete snapshot is restored, not the partial one", async () => {
    const rig = await BackupRig.create({ everyMs: 60_000 });
    const first = await rig.backUp();
    rig.shell("head -c 17M /dev/zero >state/cache/app/filler");
    rig.beforeRestic("backup*", 'shift; restic backup --exclude=quota "$@"; exit 3');
    rig.passedMs += 60_000;
    await rig.backups.runSchedule(rig.settings);
    const [newest = "", ...older] = await rig.ids();
    expect(older).toEqual([first]);
    expect([rig.status.state, await rig.restore(newest)]).toEqual(["current", ""]);
  });

  test("an incomplete snapshot is deleted only if its backup is known to have failed", async () => {
    const rig = await BackupRig.create();
    const first = await rig.backUp();
    await rig.backUp();
    rig.shell(`rm repo/snapshots/${(await rig.read().find(first)).completionId}`);
    await expect(rig.backups.verify(rig.settings)).rejects.toThrow("1 of 2 backups are missing");
    const { source } = rig;
    rig.source = plainSource(`${rig.base}/view`, rig.path, err("the view has failed"));
    await expect(rig.backUp()).rejects.toThrow("the view has failed");
    rig.source = source;
    await rig.backUp();
    await rig.backUp();
    expect((await rig.read().list()).incomplete).toMatchObject([
      { id: expect.stringContaining(first) },
    ]);
  });

  test("one unreadable snapshot hides no other backup, and stops expiry until it is removed", async () => {
    const rig = await BackupRig.create();
    const ids: string[] = [];
    for (let count = 0; count < 5; count += 1) ids.unshift(await rig.backUp());
    const file = `repo/snapshots/${ids.pop()}*`;
    damage(rig, "corrupt", file);
    rig.settings.keep = "1,1s";
    ids.unshift(await rig.backUp());
    ids.unshift(await rig.backUp());
    expect([rig.status.state, ...(await rig.ids())]).toEqual(["failed", ...ids]);
    damage(rig, "missing", file);
    const last = await rig.backUp();
    expect([rig.status.state, ...(await rig.ids())]).toEqual(["current", last]);
  });

  test("a node that no longer takes backups reports a damaged one once, then clears the error", async () => {
    const rig = await BackupRig.create();
    const id = await rig.backUp();
    rig.source = { ...rig.source, isResponsible: false };
    damage(rig, "missing", DATA_PACK);
    await expect(rig.restore(id)).rejects.toThrow("the repository is damaged");
    expect(rig.backups.isDue(rig.settings)).toBe(true);
    await rig.backups.runSchedule(rig.settings);
    expect(rig.status.error).toContain(id);
    await rig.backups.runSchedule(rig.settings);
    expect(rig.status).toMatchObject({ state: "pending", last: null, error: null });
  });

  test("a listing reports a repository that has lost all snapshots", async () => {
    const rig = await BackupRig.create();
    await rig.backUp();
    damage(rig, "missing", "repo/snapshots/*");
    await expect(rig.ids()).rejects.toThrow("has lost all backups");
  });

  test("partial checks cover a large repository in turn, also across restarts", async () => {
    const rig = await BackupRig.create();
    rig.shell('head -c 80M /dev/urandom >"$DATA/large"');
    let id = await rig.backUp();
    damage(rig, "corrupt", DATA_PACK);
    for (let part = 0; part < 4; part += 1) {
      rig.restart();
      id = await rig.backUp();
    }
    expect(await rig.restore(id)).toBe("");
  });

  test("damage found by a restore sets the state to failed until a scheduled run repairs it", async () => {
    const rig = await BackupRig.create();
    const id = await rig.backUp();
    damage(rig, "corrupt", DATA_PACK);
    await expect(rig.restore(id)).rejects.toThrow("the repository is damaged");
    expect(rig.status.state).toBe("failed");
    await rig.backups.runSchedule(rig.settings);
    expect([await rig.restore(id), rig.status.state]).toEqual(["", "current"]);
  });

  test.each(ALL_FAULTS)(
    "on an append-only target, a backup that depends on a %s pack fails",
    async (fault) => {
      const rig = await BackupRig.create({ isAppendOnly: true });
      await rig.serve();
      const first = await rig.backUp();
      const pack = rig.shell(`echo ${DATA_PACK}`);
      damage(rig, fault, pack);
      await expect(rig.backUp()).rejects.toThrow("the repository is damaged");
      expect([rig.status.state, ...(await rig.ids())]).toEqual(["failed", first]);
      rig.shell('mv "$DATA/quota" .');
      expect(await rig.restore(await rig.backUp())).toBe("");
      rig.shell(`mv quota "$DATA"; rm -f ${pack}; restic rebuild-index 2>&1`);
      expect([await rig.restore(await rig.backUp()), rig.status.state]).toEqual(["", "current"]);
    },
  );

  test("no cache is written to a nearly full state disk", async () => {
    const rig = await BackupRig.create();
    rig.shell("mount -t tmpfs -o size=64m none state");
    onTestFinished(() => void rig.shell("umount -l state"));
    expect(await rig.restore(await rig.backUp())).toBe("");
    expect(rig.shell("find state -path '*/cache/*'")).toBe("");
  });

  test("backups of release 0.3.0 are ordered, restored and expired", async () => {
    const rig = await BackupRig.create({ keep: "3,1s" });
    const backUpAsOldRelease = (atMs: number): string =>
      rig.shell(`cd view; tags=mirrorfarm=app,at=${atMs}
        restic backup -q --host node2 --tag $tags,complete --stdin --stdin-filename module.safe <../archive
        restic backup --host node2 --tag $tags,files '${rig.path.slice(1)}' | grep -oP '\\w+(?= saved)'`);
    const futureBackup = backUpAsOldRelease(Date.now() + 72 * HOUR_MS);
    const ownBackup = await rig.backUp();
    const peerBackup = backUpAsOldRelease(Date.now());
    expect(await rig.ids()).toEqual([peerBackup, ownBackup, futureBackup]);
    expect(await rig.restore(peerBackup)).toBe("");
    const last = await rig.backUp();
    expect(await rig.ids()).toEqual([last, peerBackup, ownBackup]);
  });
});

test("a node that has never used the directory creates a repository only on request", async () => {
  const rig = await BackupRig.create();
  rig.shell("rm -r repo");
  await expect(rig.backUp()).rejects.toThrow(`backup enable app --to ${rig.base}/repo`);
  expect(await rig.backups.connect(rig.settings, true)).toBe(true);
  expect(rig.status.state).toBe("pending");
  rig.shell("rm -r repo");
  await expect(rig.backUp()).rejects.toThrow("restore the original repository");
});
