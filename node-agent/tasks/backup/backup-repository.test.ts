/** Runs the restic on PATH. A plain directory stands in for the mounted snapshot. */
import { execSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { nextStamp } from "#model/backup/timeline.ts";
import type { Repository } from "#model/contract/jobs/backups.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { freePort } from "#model/testing/free-port.ts";
import { EXTRA } from "#model/testing/length.ts";
import { BackupRepository } from "./backup-repository.ts";
import { expiredSnapshots } from "./expired-snapshots.ts";
import { restoreToDirectory } from "./fetch-files.ts";
import { Restic } from "./restic.ts";
import { withSnapshot } from "./take-backup.ts";
import { plainSource } from "./testing/backup-rig.ts";
import { installQuickKey } from "./testing/quick-key.ts";

const folder = mkdtempSync(join(tmpdir(), "backup-"));
const path = `${folder}/app [1]`;
const root = `${folder}/view`;
const file = `"${root}${path}/file"`;
const shell = (script: string): string => execSync(script, { cwd: folder }).toString().trim();
shell(`mkdir -p "${root}${path}"; echo first >${file}`);
afterAll(() => rmSync(folder, { recursive: true }));

const open = (url: string, changes: Partial<Repository> = {}): BackupRepository =>
  new BackupRepository(
    new Restic({ url, key: "recovery-key", ...changes }, `${folder}/state`),
    "app",
    { nodeId: "node1", bootId: "boot" },
  );

async function create(url: string, credentials = {}): Promise<BackupRepository> {
  const repository = open(url, { credentials });
  expect(await repository.openOrCreate()).toBe(true);
  return repository;
}

async function backUp(
  repository: BackupRepository,
  closed: Result<void, string> = ok(undefined),
  isCurrent = true,
) {
  const source = { ...plainSource(root, path, closed), confirmCurrent: async () => isCurrent };
  const { backups } = await repository.list();
  const stamp = nextStamp(backups, { atMs: Date.now(), bootId: "boot" }, 60_000);
  const saved = await withSnapshot(source, (mounted) =>
    repository.saveFiles(mounted, stamp, backups, () => undefined),
  );
  await repository.complete(saved, Buffer.from("archive"), []);
  return saved;
}

async function restored(repository: BackupRepository, id: string): Promise<string> {
  const to = mkdtempSync(`${folder}/to-`);
  await restoreToDirectory(repository, { backup: await repository.find(id) }, to, "node1");
  return readFileSync(`${to}${path}/file`, "utf8");
}

async function serve(...args: readonly string[]): Promise<number> {
  const port = await freePort("tcp");
  const env = { PATH: process.env["PATH"], RCLONE_CONFIG: "/dev/null" };
  const server = spawn("rclone", ["serve", ...args, `--addr=127.0.0.1:${port}`, folder], {
    env,
    cwd: folder,
  });
  onTestFinished(() => void server.kill("SIGKILL"));
  await once(server.stderr, "data");
  return port;
}

test("a restic snapshot of a failed or outdated source is listed as incomplete, not as a backup", async () => {
  const port = await serve("restic", "--append-only", "--user=node", "--pass=se/cr@t-word");
  const repository = await create(`rest:http://127.0.0.1:${port}/app`, {
    RESTIC_REST_USERNAME: "node",
    RESTIC_REST_PASSWORD: "se/cr@t-word",
  });
  await installQuickKey(repository.restic, `${folder}/app`, "recovery-key");
  const good = await backUp(repository);
  await expect(backUp(repository, err("the data disk is full"))).rejects.toThrow("disk is full");
  await expect(backUp(repository, ok(undefined), false)).rejects.toThrow("outdated");
  const { backups, incomplete } = await repository.list();
  expect(backups).toMatchObject([good]);
  expect(incomplete).toHaveLength(2);
  const misnamed = new BackupRepository(repository.restic, "ap", { nodeId: "a", bootId: "b" });
  expect(await misnamed.list()).toMatchObject({
    backups: [],
    incomplete: [],
    otherModules: ["app"],
    warning: null,
  });
});

test("if restic is missing, the error names the package to install", async () => {
  shell("mkdir bin; ln -s $(which env nice setsid setpriv) bin");
  vi.stubEnv("PATH", `${folder}/bin`);
  onTestFinished(() => void vi.unstubAllEnvs());
  await expect(open(`${folder}/none`).list()).rejects.toThrow("install the package restic");
});

describe("backup targets", EXTRA, () => {
  describe("a repository in a local directory", () => {
    const repository = open(`${folder}/local`);

    test("is never created by a backup, and rejects a wrong key", async () => {
      await expect(backUp(repository)).rejects.toThrow("no repository at this URL");
      await create(`${folder}/local`);
      await expect(open(`${folder}/local`, { key: "wrong" }).openOrCreate()).rejects.toThrow(
        "wrong recovery key",
      );
    });

    test("stores a change that keeps size and mtime, and deletes only expired backups", async () => {
      await backUp(repository);
      shell(`touch -r ${file} time; echo other >${file}; touch -r time ${file}`);
      const before = await repository.list();
      const second = await backUp(repository);
      const nextWeek = { ...second, positionMs: 7 * 86_400_000 };
      await repository.restic.run(["forget", ...expiredSnapshots(before, nextWeek, "1", [])]);
      await repository.restic.run(["prune"]);
      expect(await repository.list()).toMatchObject({ backups: [second], incomplete: [] });
      const stored = await repository.find(second.id);
      expect(String(await repository.archive(stored))).toBe("archive");
      expect(await restored(repository, second.id)).toBe("other\n");
    });

    test("reports damage in a check and in a restore", async () => {
      shell(`head -c 40000000 /dev/urandom >${file}`);
      const { id } = await backUp(repository);
      shell(
        "echo damage | dd of=$(ls -S local/data/*/* | head -1) bs=1 seek=5000 conv=notrunc status=none",
      );
      await expect(repository.restic.run(["check", "--no-lock", "--read-data"])).rejects.toThrow(
        "the repository is damaged",
      );
      await expect(restored(repository, id)).rejects.toThrow("the repository is damaged");
    });
  });

  test("a full target is reported, and can still be restored from", async () => {
    shell(`mkdir small; mount -t tmpfs -o size=1m none small; echo kept >${file}`);
    onTestFinished(() => void shell("umount -l small"));
    const repository = await create(`${folder}/small/app`);
    const { id } = await backUp(repository);
    shell(`head -c 3000000 /dev/urandom >${file}`);
    await expect(backUp(repository)).rejects.toThrow("the backup target is full");
    shell("cat /dev/zero >small/filler 2>&- || true");
    expect(await restored(repository, id)).toBe("kept\n");
  });

  test("an unreachable target is reported", async () => {
    await expect(
      open(`rest:http://127.0.0.1:${await freePort("tcp")}/app`).openOrCreate(),
    ).rejects.toThrow("unreachable");
  });
});
