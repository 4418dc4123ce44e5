/** The set of a restore in place needs its backup, which therefore must not expire. */

import { describe, expect, test, vi } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { canMount } from "../../storage/engine/testing/pair.ts";
import type { Origin } from "../../storage/restore/origin.ts";
import { addHold } from "./backup-holds.ts";
import { BackupRepository } from "./backup-repository.ts";
import { backupOrigin } from "./restore-origins.ts";
import { BackupRig } from "./testing/backup-rig.ts";
import { RestoreRig } from "./testing/restore-rig.ts";

const REFUSAL = "echo 'Fatal: permission denied' >&2; exit 1";

const tooLargeToCopy = (origin: Origin): Origin => ({
  ...origin,
  paths: origin.paths.map((one) => ({ ...one, bytes: 2 ** 50 })),
});

async function createApp() {
  const backups = await BackupRig.create();
  const id = await backups.backUp();
  backups.shell(`cp -a "$DATA" '${backups.path}'; echo old >'${backups.path}/later'`);
  const rig = new RestoreRig(`${backups.base}/state`, backups.path);
  const repository = backups.read();
  rig.repository = repository;
  const job = rig.fromBackup(id);
  const withoutRoom = async () => tooLargeToCopy(await job.origin());
  return { backups, rig, repository, id, job, withoutRoom };
}

test("a hold that is added during a backup keeps its backup from expiring", async () => {
  const rig = await BackupRig.create({ keep: "1,1s" });
  const held = await rig.backUp();
  using _ = vi
    .spyOn(BackupRepository.prototype, "complete")
    .mockImplementationOnce(async (...completion) => {
      await addHold(rig.open().restic, "app", "node2", held);
      await rig.open(undefined, "app").complete(...completion);
    });
  expect([await rig.backUp(), held]).toEqual(await rig.ids());
});

test("a backup that cannot be held is copied, and fails the fetch if there is no room", async () => {
  const { backups, rig, job, withoutRoom } = await createApp();
  backups.beforeRestic("backup*hold", REFUSAL);
  await expect(rig.stage({ ...job, origin: withoutRoom })).rejects.toThrow("cannot keep backup");
  backups.beforeRestic("backup*hold", REFUSAL);
  const set = await rig.restore(job);
  expect(rig.tasks).toEqual(["plan", "replace"]);
  backups.shell("rm -r repo");
  expect(backups.differences(await rig.copySet(set), "-O")).toBe("*deleting   later");
});

describe.runIf(canMount)("sets that depend on a backup (needs root and FUSE)", EXTRA, () => {
  test("a set with a held backup is not at risk, and returns its whole files without it", async () => {
    const { backups, rig, job } = await createApp();
    const set = await rig.restore(job);
    expect(await rig.restores.isSetAtRisk(job)).toBe(false);
    backups.shell("rm repo/snapshots/*");
    await expect(rig.copySet(set, "rest")).rejects.toThrow("files not restored: 1, such as quota");
    expect(backups.shell("grep -r . state/rest")).toBe("state/rest/later:old");
  });

  test("a backup that no hold protects is copied, or else leaves a warning and a set at risk", async () => {
    const { rig, repository, id } = await createApp();
    const backup = await repository.find(id);
    const origin = () => backupOrigin({ repository, folder: rig.folder }, { backup });
    const direct = rig.job(async () => tooLargeToCopy(await origin()));
    expect(await rig.stage(direct)).toContain(`only while backup ${id} exists`);
    await rig.swap(direct);
    expect(await rig.restores.isSetAtRisk(direct)).toBe(true);
    const copied = rig.job(origin);
    await rig.restore(copied);
    expect(await rig.restores.isSetAtRisk(copied)).toBe(false);
  });
});
