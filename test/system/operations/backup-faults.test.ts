/** Backups and restores of both databases under load, with power cuts. */
// @module-tag extra
import { assert, expect, test } from "vitest";
import { LONG } from "#model/testing/length.ts";
import { dataProcessId } from "../../lab/agent-process.ts";
import { readIfThere } from "../../lab/read-if-there.ts";
import {
  appendOnlyTarget,
  listBackups,
  protectDatabase,
  rowsInBackup,
} from "../../site/backups.ts";
import { installedDatabases } from "../../site/databases.ts";
import { followRemedy } from "../../site/remedy.ts";
import { SqlClient } from "../../site/sql-client.ts";
import { eventually, useSite } from "../../site/use-site.ts";
import { checkCommits } from "../../site/violation.ts";

/** Each round backs up both databases. */
const ROUNDS = 10;
const CUTS: Readonly<Record<number, readonly string[]>> = {
  2: ["node2"],
  5: ["node1"],
  7: ["node1", "node2"],
};
const TEST_MS_MAX = 1_200_000;

const databases = installedDatabases();
const site = useSite({ disks: databases.map(({ mountPoint }) => mountPoint) });

test("a restore that a power cut has interrupted can be repeated, and keeps the previous files", async () => {
  await site.protect("app");
  await site.on("node1", "cd /srv/app; seq 3000 | xargs touch; echo saved >file");
  await site.cli(`backup enable app --to ${await appendOnlyTarget(site)}/app --append-only`);
  await site.cli("backup now app");
  await site.on("node1", "cd /srv/app; seq 3000 | xargs touch; echo later >file");
  const restore = () => site.tryCli("backup restore app --node node1 --yes --confirm app");
  const first = restore();
  await site.on(
    "node1",
    'until [ -n "$(find /srv/app/.mirrorfarm-aside/restore/journal -size +8 2>/dev/null)" ]; do sleep 0.02; done; sync -f /srv',
  );
  await site.powerOff("node1");
  expect(await site.tryCli("status --exit-code")).toMatchObject({
    code: 20,
    stdout: expect.stringContaining("Restore of app: Running"),
  });
  expect((await first).stdout).toContain("Repeat the restore");
  await site.boot("node1");
  await site.waitForView("app", ({ nodes }) => nodes.every(({ silent }) => !silent));
  const result = await restore();
  expect(result.code, result.stdout + result.stderr).toBe(0);
  expect(await site.onNodes("cat /srv/app/file; ls /srv/app | wc -l")).toEqual([
    "saved\n3001",
    "saved\n3001",
  ]);
  const set = await site.on("node1", "ls -tr /var/lib/mirrorfarm/modules/app/aside | head -1");
  await site.cli(`replication aside restore app --set ${set} --to /srv/previous`);
  expect(await site.on("node1", "cat /srv/previous/file; ls /srv/previous | wc -l")).toBe(
    "later\n3001",
  );
});

test("a node names the restore that it could not finish, and an undo repairs it", async () => {
  await site.on("node1", "cd /srv/app; seq 3000 | xargs touch; echo latest >file");
  const restore = site.tryCli("backup restore app --node node1 --yes --confirm app");
  await site.on(
    "node1",
    'until [ -n "$(find /srv/app/.mirrorfarm-aside/restore/journal -size +8 2>/dev/null)" ]; do sleep 0.02; done; sync -f /srv',
  );
  await site.powerOff("node1");
  const { stdout, stderr } = await restore;
  expect(stdout + stderr).toContain("may be half restored");
  expect(stdout + stderr).not.toContain("is started on both nodes");
  await site.boot("node1");
  await followRemedy(site, /a restore has not finished/);
  expect(await site.onNodes("cat /srv/app/file")).toEqual(["latest", "latest"]);
  const moved = await site.tryCli("backup enable app --to /srv/elsewhere");
  expect(moved.stderr).toContain("keep the previous repository");
  await site.on("node1", "echo saved >/srv/app/file");
});

test("the schedule continues after a switchover and agent restarts, without the control plane", async () => {
  await site.cli("backup enable app --to /srv/unshared --no-append-only --every 10s --keep 2,1s");
  const snapshots = (node: string) =>
    site.on(node, "ls /srv/unshared/snapshots | wc -l").then(Number);
  await eventually(() => snapshots("node2")).toBeGreaterThan(1);
  await site.cli("module switch app");
  await site.waitForHealth("app", "Protected");
  await site.stopControlPlane();
  await site.on("node1", "systemctl reload mirrorfarm");
  const reloadedAtMs = Date.now();
  const lastMs = async () =>
    JSON.parse(await site.on("node1", "tail -1 /var/lib/mirrorfarm/modules/app/backup.json")).last
      .atMs;
  await eventually(lastMs).toBeGreaterThan(reloadedAtMs + 10_000);
  expect(await site.on("node1", "mirrorfarm --local status")).toContain("app: last backup");
  await site.startControlPlane();
  await site.waitForHealth("app", "Protected");
  await site.cli("backup enable app --every 1h --keep all");
  // Only the secondary has the newest backup.
  await site.cli("backup now app");
  await site.on("node1", "mv /srv/unshared /srv/unmounted");
  for (const command of ["ls app", "restore app --dry-run", "verify app", "enable app"])
    await expect(site.cli(`backup ${command}`)).rejects.toThrow("no repository at this URL");
  await site.on("node1", "mv /srv/unmounted /srv/unshared");
  await site.on("node2", "rm -r /srv/app/*");
  expect(await site.cli(`backup restore app --yes --confirm app`)).toContain("node1 serves");
  expect(await site.onNodes("cat /srv/app/file")).toEqual(["saved", "saved"]);
  await site.cli("module uninstall app --yes --confirm app");
});

test("a forced promotion that undoes a restore reports that, and the restore can be repeated", async () => {
  await site.protect("slow", {
    rfs: '<rfs reiallowedbw="256"><replicated dir="/srv/slow"/></rfs>',
  });
  await site.on("node1", "echo previous >/srv/slow/file");
  await site.onNodes(
    "mkdir /srv/base; cd /srv/base; echo restored >file; head -c 64M /dev/urandom >large",
  );
  const restore = "backup restore slow --from-directory /srv/base --yes --confirm slow";
  const first = site.tryCli(restore);
  await site.waitForView("slow", ({ nodes }) =>
    nodes.some(({ report }) => report?.replication?.fallbackAtMs),
  );
  await site.powerOff("node1");
  const force = "module force-primary slow --to node2 --yes --confirm slow 2>&1";
  await eventually(() => site.cli(force)).toContain("before the last restore");
  expect((await first).stdout).toContain("): Failed.");
  expect(await site.on("node2", "cat /srv/slow/*")).toBe("previous");
  await site.waitForView("slow", ({ nodes }) => nodes.some(({ silent }) => silent));
  await site.cli(restore);
  expect(await site.on("node2", "cat /srv/slow/file")).toBe("restored");
  await site.boot("node1");
  await site.waitForView("slow", ({ nodes }) => nodes.every(({ silent }) => !silent));
  await site.cli("module uninstall slow --yes --confirm slow");
});

test("a lone primary's backup includes cached writes and edits that keep the mtime, and skips unchanged files", async () => {
  const rfs = '<rfs sync="disk" writeback="on"><replicated dir="/srv/lone"/></rfs>';
  await site.protect("lone", { rfs });
  await site.cli("module stop lone --node node2");
  await site.on(
    "node1",
    `mkdir /srv/small; mount -t tmpfs -o size=48m none /srv/small; cd /srv/lone
    head -c 32M /dev/urandom >large; echo old >disguised; touch -d @1 disguised`,
  );
  await site.cli("backup enable lone --to /srv/small/lone");
  await site.waitForView("lone", ({ backup }) => backup?.state === "current");
  // Closing the file would flush it.
  await site.on(
    "node1",
    `cd /srv/lone; echo new >disguised; touch -d @1 disguised
    systemd-run -u writer sh -c 'exec >/srv/lone/open; echo cached; exec sleep 600'`,
  );
  const counters = `/proc/${dataProcessId(site.machine("node1"))}/io`;
  const readMiB = () => Number(/rchar: (\d+)/.exec(readIfThere(counters))?.[1]) / 2 ** 20;
  const before = readMiB();
  await site.cli("backup now lone");
  expect(readMiB() - before).toBeLessThan(16);
  await site.on("node1", "systemctl stop writer");
  await site.cli("backup restore lone --to /srv/copy");
  expect(await site.on("node1", "cat /srv/copy/srv/lone/{disguised,open}")).toBe("new\ncached");
});

test("a stop cancels a backup without an alert", async () => {
  const slow =
    '#!/bin/sh\n[ $1 != backup ] || while grep -q /view/ /proc/mounts; do sleep 0.2; done\nexec /usr/bin/restic "$@"\n';
  site.write("node1", "/usr/local/bin/restic", slow);
  await site.on("node1", "chmod +x /usr/local/bin/restic");
  const backup = site.tryCli("backup now lone");
  await eventually(() => site.on("node1", "cat /proc/mounts")).toContain("/view/");
  await site.cli("module stop lone");
  expect((await backup).code).not.toBe(0);
  await site.on("node1", "rm /usr/local/bin/restic");
  await site.cli("module start lone --node node1");
  expect(site.journal("node1")).not.toContain("lone backup failed");
});

test("a full target and a damaged repository are reported, and the lone primary keeps its data", async () => {
  await site.on("node1", "head -c 32M /dev/urandom >/srv/lone/later");
  await expect(site.cli("backup now lone")).rejects.toThrow("the backup target is full");
  await site.waitForView("lone", ({ backup }) => backup?.state === "failed");
  expect(site.journal("node1")).toContain("lone backup failed");
  await site.on(
    "node1",
    `mount -o remount,size=99m /srv/small
    find /srv/small/lone/data -size +1M -exec dd if=/dev/zero of={} seek=9 count=1 conv=notrunc ';'`,
  );
  for (const command of ["verify lone", "restore lone --yes --confirm lone"])
    await expect(site.cli(`backup ${command}`)).rejects.toThrow("the repository is damaged");
  await site.on("node1", "test -s /srv/lone/later; mountpoint /srv/lone; touch /srv/lone/later");
  await site.cli("module uninstall lone --yes --confirm lone");
});

test("each finished backup is consistent and has every earlier commit", {
  ...LONG,
  timeout: TEST_MS_MAX,
}, async () => {
  await site.cli(`backup target ${await appendOnlyTarget(site)} --append-only`);
  const services = databases.map((database) => ({
    ...database,
    sql: new SqlClient(database, site.lab.network.namespacePath("client")),
    rounds: new Map<number, readonly string[]>(),
    finished: 0,
  }));
  for (const service of services) {
    await protectDatabase(site, service);
    expect(await service.sql.createTable()).toBe(true);
    await site.cli(`backup enable ${service.name}`);
  }
  const runRound = async (cut: readonly string[] = []): Promise<void> => {
    const { lastSeq } = await site.snapshot();
    const backups = services.map(async (service) => {
      service.rounds.set(Date.now(), service.sql.acknowledged);
      const { code, stdout, stderr } = await site.tryCli(`backup now ${service.name}`);
      if (code === 0) service.finished += 1;
      else expect(cut, stdout + stderr).not.toEqual([]);
    });
    if (cut.length > 0) {
      await eventually(async () => (await site.onNodes("cat /proc/mounts")).join()).toContain(
        "/view/",
      );
      await site.powerOff(...cut);
      await site.boot(...cut);
    }
    await Promise.all(backups);
    for (const { name, sql } of cut.length > 0 ? services : []) {
      await sql.waitForCommits();
      await site.waitForHealth(name, "Protected");
    }
    if (cut.length > 0) return;
    const { modules, events } = await site.snapshot();
    expect(modules.map(({ health }) => health)).toEqual(["Protected", "Protected"]);
    expect(
      events.filter(
        ({ seq, kind }) => seq > lastSeq && /^(inSyncChanged|epochChanged|fenced)$/.test(kind),
      ),
    ).toEqual([]);
  };
  const [first, second] = services;
  assert(first && second);
  await first.sql.underLoad(() =>
    second.sql.underLoad(async () => {
      for (let round = 0; round < ROUNDS; round += 1) await runRound(CUTS[round]);
    }),
  );
  for (const service of services) {
    const backups = await listBackups(site, service.name);
    console.log(
      `${service.name}: ${service.finished} of ${ROUNDS} finished, ${backups.length} listed, ${service.sql.commits} commits`,
    );
    expect(backups.length).toBeGreaterThanOrEqual(service.finished);
    for (const { id, atMs } of backups) {
      const [, earlier = []] =
        [...service.rounds].findLast(([beganAtMs]) => beganAtMs <= atMs) ?? [];
      checkCommits(`backup ${id}`, earlier, await rowsInBackup(site, service, id));
    }
  }
});
