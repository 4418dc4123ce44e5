/** A restore that covers only a part of the module must leave the rest alone, also after a crash. */
import { execSync } from "node:child_process";
import { describe, expect, onTestFinished, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { canMount } from "../../storage/engine/testing/pair.ts";
import type { RestoreJob } from "./module-restores.ts";
import { backupOrigin } from "./restore-origins.ts";
import { BackupRig, plainSource } from "./testing/backup-rig.ts";
import { RestoreRig } from "./testing/restore-rig.ts";

const rewrite = (text: string): string =>
  `for n in 1 2 3 4 5 6; do yes ${text}$n | head -c 2M | dd of=f$n bs=1M iflag=fullblock conv=notrunc status=none; done`;

async function createApp(size = "20m") {
  const backups = await BackupRig.create();
  const path = `${backups.base}/app`;
  backups.shell(`mkdir -p app view${path}; mount -t tmpfs -o size=${size} none app`);
  onTestFinished(() => void execSync(`umount -l ${path}`));
  const rig = new RestoreRig(`${backups.base}/state`, path);
  rig.repository = backups.read();
  const backUp = (script: string, sub = "") => {
    backups.shell(`cd view${path}; ${script}`);
    backups.source = plainSource(`${backups.base}/view`, path + sub);
    return backups.backUp();
  };
  /** A backup of the present files stands in for the archive's latest time. */
  const withArchive = (job: RestoreJob, id: string): RestoreJob => ({
    ...job,
    archived: async () => {
      const repository = backups.read();
      const hold = (one: string, logs: readonly string[]) =>
        rig.restores.hold(repository, one, logs);
      return backupOrigin(
        { repository, folder: rig.folder, hold },
        { backup: await repository.find(id) },
      );
    },
  });
  return { backups, rig, path, backUp, withArchive };
}

describe.runIf(canMount)("partial restores (needs root and FUSE)", { timeout: 240_000 }, () => {
  test("a missing parent is created for the directory's owner, and an undo removes it", async () => {
    const { backups, rig, backUp } = await createApp();
    backups.shell("mkdir app/parent");
    const id = await backUp("mkdir -p parent/sub; echo old >parent/sub/file", "/parent/sub");
    backups.shell("rmdir app/parent; echo x >app/other; chown 1234 app");
    const job = rig.fromBackup(id);
    await rig.restore(job);
    expect(backups.shell("stat -c %u app/parent; cat app/parent/sub/file")).toBe("1234\nold");
    await rig.restore(rig.undo(job));
    expect(backups.shell("cd app; find *")).toBe("other");
  });

  test("a hard link outside the module keeps its content", EXTRA, async () => {
    const { backups, rig, path, backUp } = await createApp();
    const id = await backUp(
      `mkdir sub; seq 100000 >sub/file; ln sub/file outside; cp -a . ${path}`,
    );
    rig.trees = [{ path: `${path}/sub`, notReplicated: [] }];
    backups.shell("printf NEW 1<>app/outside");
    await rig.restore(rig.fromBackup(id));
    expect(backups.shell("head -c3 app/outside; head -1 app/sub/file")).toBe("NEW1");
  });

  test("a symlink above the restored path is not replaced", async () => {
    const { backups, rig, backUp } = await createApp();
    backups.shell("mkdir app/current");
    const id = await backUp("mkdir -p current/data; echo old >current/data/file", "/current/data");
    backups.shell("cd app; rmdir current; mkdir v2; ln -s v2 current");
    await expect(rig.stage(rig.fromBackup(id))).rejects.toThrow("current is no longer a directory");
  });

  test(
    "a file that is not replicated stays in the set if the archive's restore removes its directory",
    EXTRA,
    async () => {
      const { backups, rig, path, backUp, withArchive } = await createApp();
      rig.trees = [{ path, notReplicated: ["new/local"] }];
      const good = await backUp(rewrite("good"));
      const now = await backUp(`${rewrite("bad")}; mkdir new; cp -a . ${path}`);
      backups.shell("echo precious >app/new/local");
      const job = withArchive(rig.fromBackup(good), now);
      expect(await rig.stage(job)).toContain("only in the archive");
      await rig.swap(job);
      expect(backups.shell(`cat ${await rig.copySet("")}/new/local`)).toBe("precious");
    },
  );

  test("a wider restore after an interrupted one sets the other files aside", EXTRA, async () => {
    const { backups, rig, path, backUp, withArchive } = await createApp();
    const narrow = await backUp(`mkdir sub; cd sub; ${rewrite("good")}`, "/sub");
    const wide = await backUp(`cd sub; ${rewrite("bad")}; cd ..; cp -a . ${path}`);
    backups.shell("echo precious >app/other");
    const first = withArchive(rig.fromBackup(narrow), wide);
    expect(await rig.stage(first)).toContain("only in the archive");
    await rig.crashIn(first, "delete", 3);
    const set = await rig.restore(withArchive(rig.fromBackup(wide), wide));
    expect(backups.shell(`cat ${await rig.copySet(set)}/other`)).toBe("precious");
  });

  test(
    "a narrower restore after an interrupted deletion needs --discard, and warns",
    EXTRA,
    async () => {
      const { backups, rig, path, backUp } = await createApp();
      const narrow = await backUp("mkdir sub; echo x >sub/file", "/sub");
      const wide = await backUp(`${rewrite("good")}; cp -a . ${path}`);
      backups.shell(`cd app; ${rewrite("bad")}`);
      const first = { ...rig.fromBackup(wide), discard: true };
      await rig.stage(first);
      await rig.crashIn(first, "delete", 4);
      const second = rig.fromBackup(narrow);
      await expect(rig.stage(second)).rejects.toThrow("add --discard to serve it as it is");
      await expect(rig.check()).rejects.toThrow("a restore has not finished");
      expect(await rig.stage({ ...second, discard: true })).toContain(
        `has left ${path} incomplete`,
      );
    },
  );
});
