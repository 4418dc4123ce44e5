import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test, vi } from "vitest";
import { Logs } from "#model/backup/archive-logs.ts";
import { backupStatus } from "#model/backup/backup-status.ts";
import { cases, EXTRA } from "#model/testing/length.ts";
import * as file from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import { changeRandomly, MIB } from "../../storage/engine/testing/disk-changes.ts";
import { canMount, unwrap } from "../../storage/engine/testing/pair.ts";
import { BackupRepository } from "./backup-repository.ts";
import { ArchiveRig, type Moment } from "./testing/archive-rig.ts";

const gapsOf = async (rig: ArchiveRig) => (await rig.periods()).filter(({ isGap }) => isGap);
const baseCount = async (rig: ArchiveRig) => (await rig.repository.ids()).length;
const snapshotCount = (rig: ArchiveRig): number =>
  Number(rig.repository.shell("ls repo/snapshots | wc -l"));
const spoolOf = (rig: ArchiveRig): string => `${rig.pair.folder}/agent-a/archive/spool`;

async function write(rig: ArchiveRig, name: string, bytes = 100): Promise<Moment> {
  fs.writeFileSync(`${rig.live()}/${name}`, randomBytes(bytes));
  return await rig.moment();
}

async function expectRestored(rig: ArchiveRig, moments: readonly Moment[], base?: string) {
  await rig.archiveUpTo(moments.at(-1)?.atMs ?? 0);
  for (const moment of moments) expect(await rig.restore(moment.atMs, base)).toEqual(moment);
}

describe.skipIf(!canMount)("continuous backups", { timeout: 400_000 }, () => {
  test.each(Array.from({ length: cases(1) }, (_, index) => index + 1))(
    "random changes are restored exactly across bases, resyncs and switchovers (seed %i)",

    async (seed) => {
      const rig = await ArchiveRig.create();
      const moments: Moment[] = [];
      const change = async (): Promise<void> => {
        for (const tree of [0, 1])
          await changeRandomly(rig.live(tree), 100 * seed + 10 * tree + moments.length, 100);
        moments.push(await rig.moment());
      };
      await change();
      await rig.rejoin(change);
      await change();
      await rig.promotePeer();
      await change();
      await rig.takeBase();
      await rig.rejoin(change);
      await rig.promotePeer();
      await change();
      const [second, first] = await rig.repository.ids();
      await expectRestored(rig, moments, first);
      await expectRestored(rig, moments.slice(-1), second);
      expect(await gapsOf(rig)).toEqual([]);
      expect(await baseCount(rig)).toBe(2);
    },
  );

  test(
    "files that are open across a base keep their changes, with or without a name",
    EXTRA,
    async () => {
      const rig = await ArchiveRig.create();
      const path = (name: string): string => `${rig.live()}/${name}`;
      fs.mkdirSync(path("folder"));
      const fds = [
        fs.openSync(rig.live(), file.O_TMPFILE | file.O_RDWR),
        ...["folder/moved", "deleted", "linked"].map((name) => fs.openSync(path(name), "w")),
      ];
      fs.linkSync(path("linked"), path("folder/link"));
      const append = (text: string) => fds.map((fd) => fs.writeSync(fd, text));
      append("before the base");
      fs.rmSync(path("deleted"));
      fs.rmSync(path("linked"));
      await rig.takeBase();
      fs.renameSync(path("folder"), path("renamed"));
      append("after the base");
      const named = cString(path("named"));
      file.linkat(fds[0] ?? -1, file.EMPTY_PATH, file.AT_FDCWD, named, file.AT_EMPTY_PATH);
      append("after the link");
      for (const fd of fds) fs.closeSync(fd);
      expect(fs.statSync(path("named")).size).toBe(43);
      await expectRestored(rig, [await rig.moment()]);
    },
  );

  test("a promotion of a copy that lacks a write leaves a gap, and starts a new base", async () => {
    const rig = await ArchiveRig.create();
    const before = await write(rig, "shared");
    await rig.archiveUpTo(before.atMs);
    await rig.promotePeer(async () => {
      await unwrap(rig.pair.a.engine.acknowledgeAlone(1));
      fs.writeFileSync(`${rig.pair.a.tree()}/lost`, "only on the old primary");
    });
    const inGap = await write(rig, "early");
    await rig.tick();
    expect(rig.agents.b.archive.gap(rig.settings, true)).toBeDefined();
    rig.passedMs += 5_001;
    await rig.tick();
    expect(await baseCount(rig)).toBe(2);
    await rig.archiveUpTo(inGap.atMs);
    expect(rig.agents.b.archive.gap(rig.settings, true)).toBeUndefined();
    await expectRestored(rig, [before, await write(rig, "late")]);
    await expect(rig.restore(inGap.atMs)).rejects.toThrow("is not restorable");
    expect(await gapsOf(rig)).toHaveLength(1);
  });

  test("each restart shows a gap at once, and its base is due without a pause", EXTRA, async () => {
    const rig = await ArchiveRig.create();
    const settings = { ...rig.settings, archiveEveryMs: 30_000 };
    const { archive, backups } = rig.agents.a;
    const status = () => {
      const facts = { ...backups.facts(settings), gap: archive.gap(settings, true) };
      return backupStatus(settings, [facts], false, facts.archived?.atMs ?? 0).state;
    };
    await rig.archiveUpTo(Date.now());
    for (let restarts = 0; restarts < 2; restarts += 1) {
      expect(status()).toBe("current");
      await rig.restart(async () => undefined);
      expect([status(), archive.isDue(settings)]).toEqual(["pending", true]);
      await archive.runSchedule(rig.settings);
      await archive.upload(rig.settings);
      expect(archive.isDue(settings)).toBe(false);
    }
    await expectRestored(rig, [await write(rig, "after")]);
  });

  describe("under faults", EXTRA, () => {
    test("a spool without room causes ever rarer bases, which expire no window", async () => {
      const rig = await ArchiveRig.create("2,1s", 2 * MIB);
      const early = await write(rig, "file");
      await rig.archiveUpTo(early.atMs);
      fs.writeFileSync(`${spoolOf(rig)}/filler`, Buffer.alloc(3 * MIB));
      const settings = { ...rig.settings, archiveEveryMs: 30_000 };
      const { archive } = rig.agents.a;
      const minutes: number[] = [];
      for (let minute = 1; minute <= 8; minute += 1) {
        await sleep(1_600);
        rig.passedMs += 60_000;
        await archive.poll(rig.settings);
        await archive.upload(rig.settings);
        if (!archive.isDue(settings)) continue;
        await archive.runSchedule(rig.settings);
        minutes.push(minute);
      }
      expect(minutes.length).toBeOneOf([3, 4]);
      expect(await rig.restore(early.atMs)).toEqual(early);
    });

    test("an upload that finds the target full makes the node free space there", async () => {
      const rig = await ArchiveRig.create();
      await rig.archiveUpTo(Date.now());
      const moment = await write(rig, "file");
      await sleep(500);
      rig.repository.beforeRestic("backup*", "echo 'Fatal: no space left on device' >&2; exit 1");
      rig.repository.beforeRestic("prune*", `touch ${rig.repository.base}/pruned`);
      await rig.tick();
      expect(rig.repository.shell("ls")).toContain("pruned");
      await expectRestored(rig, [moment]);
      expect(await baseCount(rig)).toBe(1);
    });

    test("an append-only target with 10,000 superseded uploads raises an alert until they are deleted", async () => {
      const rig = await ArchiveRig.create();
      await rig.archiveUpTo(Date.now());
      const settings = { ...rig.settings, isAppendOnly: true };
      const { archive, backups } = rig.newAgent("a");
      const errorAfterUpload = async () => {
        await archive.poll(settings);
        await archive.upload(settings);
        return backups.facts(settings).archiveAttempt?.error;
      };
      const catalogue = await rig.repository.open().list();
      const old = catalogue.logs.all.flatMap((log) =>
        Array.from({ length: 10_000 }, () => ({ ...log, segments: 0 })),
      );
      const logs = new Logs([...catalogue.logs.all, ...old]);
      using _ = vi
        .spyOn(BackupRepository.prototype, "list")
        .mockResolvedValueOnce({ ...catalogue, logs });
      expect(await errorAfterUpload()).toContain("restic forget --tag mirrorfarm-archive=app");
      rig.passedMs += 3_600_000;
      expect(await errorAfterUpload()).toBeNull();
    });

    test("an upload without its placeholders saves no snapshot", async () => {
      const rig = await ArchiveRig.create();
      const early = await write(rig, "early");
      await rig.archiveUpTo(early.atMs);
      fs.rmSync(`${spoolOf(rig)}/../logs`, { recursive: true });
      await write(rig, "late");
      await sleep(1_200);
      const snapshots = snapshotCount(rig);
      // As on an append-only target.
      rig.repository.beforeRestic("forget*", "echo 'Fatal: permission denied' >&2; exit 1");
      await rig.agents.a.archive.upload(rig.settings);
      expect(rig.events.join()).toContain("earlier segments");
      expect(snapshotCount(rig)).toBe(snapshots);
      expect(await rig.restore(early.atMs)).toEqual(early);
    });

    test("a primary without a lease does not extend its window", async () => {
      const rig = await ArchiveRig.create();
      await rig.archiveUpTo(Date.now());
      rig.pair.a.dropLease();
      await sleep(300);
      const fencedAtMs = Date.now();
      await sleep(1_000);
      await rig.tick();
      expect((await rig.periods())[0]?.toMs).toBeLessThan(fencedAtMs);
    });

    test("an outage of the target leaves a gap only once the spool is full", async () => {
      const rig = await ArchiveRig.create("all", 2 * MIB);
      const outage = async (bytes: number): Promise<Moment> => {
        rig.repository.shell("mv repo away");
        const moment = await write(rig, "file", bytes);
        for (let ticks = 0; ticks < 2; ticks += 1) {
          await sleep(700);
          rig.passedMs += 10_000;
          await rig.tick();
        }
        expect(rig.events.at(-1)).toContain("cannot upload the archive");
        rig.repository.shell("mv away repo");
        return moment;
      };
      await expectRestored(rig, [await outage(MIB)]);
      expect(await baseCount(rig)).toBe(1);
      const dropped = await outage(3 * MIB);
      await rig.archiveUpTo(Date.now());
      await expectRestored(rig, [await write(rig, "later")]);
      await expect(rig.restore(dropped.atMs)).rejects.toThrow("is not restorable");
      expect(await gapsOf(rig)).toHaveLength(1);
      expect(rig.events.join()).toContain("the spool on the state disk is full");
    });

    test.each([
      ["missing", (path: string) => fs.rmSync(path)],
      ["damaged", (path: string) => fs.writeFileSync(path, "xxxxxxxxxxxxxxxx", { flag: "r+" })],
    ])("a segment that is %s in the spool is not skipped", async (problem, spoil) => {
      const rig = await ArchiveRig.create();
      await rig.archiveUpTo(Date.now());
      const intact = await write(rig, "small");
      await sleep(1_200);
      const lost = await write(rig, "file", 100_000);
      await sleep(1_200);
      const paths = fs.readdirSync(spoolOf(rig)).map((name) => `${spoolOf(rig)}/${name}`);
      spoil(paths.find((path) => fs.statSync(path).size > 100_000) ?? "");
      await rig.archiveUpTo(Date.now());
      await expect(rig.restore(lost.atMs + 500)).rejects.toThrow("is not restorable");
      await expectRestored(rig, [intact, await write(rig, "later")]);
      expect(rig.events.join()).toContain(`is ${problem}`);
    });

    test("a segment that the repository has lost fails a restore, and a check makes it a gap", async () => {
      const rig = await ArchiveRig.create();
      const intact = await write(rig, "early");
      await rig.archiveUpTo(intact.atMs + 2_000);
      await rig.archiveUpTo((await write(rig, "large", MIB)).atMs);
      const { atMs } = await write(rig, "small");
      await rig.archiveUpTo(atMs);
      rig.repository.shell("find repo/data -type f -size +900k -delete");
      await expect(rig.restore(atMs)).rejects.toThrow("the repository is damaged");
      expect(rig.agents.a.backups.facts(rig.settings).verification?.error).toContain("damaged");
      await rig.takeBase();
      await expectRestored(rig, [await write(rig, "later")]);
      expect((await rig.periods()).at(-1)?.fromMs).toBeGreaterThan(atMs);
      expect(await rig.restore(intact.atMs)).toEqual(intact);
    });

    test("uploads continue after an agent restart, and old snapshots and logs expire", async () => {
      const rig = await ArchiveRig.create("1,1s");
      const oldest = await write(rig, "first", MIB);
      await rig.archiveUpTo(oldest.atMs);
      rig.agents.a = rig.newAgent("a");
      await rig.archiveUpTo((await write(rig, "second")).atMs);
      await rig.archiveUpTo((await write(rig, "third")).atMs);
      await rig.agents.a.backups.compactArchive(rig.settings);
      expect(snapshotCount(rig)).toBe(3);
      await expectRestored(rig, [oldest, await write(rig, "fourth")]);
      expect(await baseCount(rig)).toBe(1);
      const logBytes = rig.repository.shell(`du -sB1 ${spoolOf(rig)}/../logs`);
      expect(Number.parseInt(logBytes, 10)).toBeLessThan(MIB / 2);
      await rig.takeBase();
      const kept = await write(rig, "fifth");
      await rig.archiveUpTo(kept.atMs);
      await rig.takeBase();
      await expectRestored(rig, [kept, await rig.moment()]);
      await expect(rig.restore(oldest.atMs)).rejects.toThrow("is not restorable");
      await rig.agents.a.backups.compactArchive(rig.settings);
      expect(snapshotCount(rig)).toBe(6);
    });
  });
});
