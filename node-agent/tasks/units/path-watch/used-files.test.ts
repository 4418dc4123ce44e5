import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { CpuBudget } from "./cpu-budget.ts";
import { LocalDisk } from "./local-disk.ts";
import { LASTING_MS, UsedFiles, type UsedFilesRecord } from "./used-files.ts";

function node(contents: Record<string, string>, record: UsedFilesRecord | null = null) {
  const disk = new Map(Object.entries(contents));
  const files = new UsedFiles(record, {
    sizeOf: async (path) => disk.get(path)?.length ?? null,
    digestsOf: async (paths) => new Map(paths.map((path) => [path, disk.get(path) ?? null])),
  });
  const use = (isWrite: boolean): void => {
    for (const path of disk.keys()) files.add({ path, by: "app" }, isWrite, 0);
  };
  return { disk, files, use };
}

async function exchange(primary: UsedFiles, standby: UsedFiles): Promise<void> {
  const asked = await primary.compare(null, [], () => true);
  const files = await standby.compare({ isServing: true, files: asked }, [], () => true);
  await primary.compare({ isServing: false, files }, [], () => true);
}

const pathsOf = (files: readonly { path: string }[]): string[] => files.map(({ path }) => path);

test("a written file is reported once it has lasted, and until it is deleted or covered", async () => {
  const contents = { "/srv/a/db": "x", "/srv/b/db": "x", "/srv/c/gone": "x", "/srv/d/empty": "" };
  const { disk, files, use } = node(contents);
  use(true);
  await files.checkWritten(LASTING_MS - 1, () => true);
  expect(files.written).toEqual([]);
  disk.delete("/srv/c/gone");
  await files.checkWritten(LASTING_MS, () => true);
  expect(pathsOf(node(contents, files.record).files.written)).toEqual(["/srv/a/db", "/srv/b/db"]);
  disk.delete("/srv/a/db");
  await files.checkWritten(LASTING_MS, () => true);
  expect(pathsOf(files.written)).toEqual(["/srv/b/db"]);
  files.cover(["/srv/b"]);
  expect(files.written).toEqual([]);
});

test("hundreds of files leave a bounded record that still has room for another directory", async () => {
  const many = Array.from({ length: 500 }, (_, index) => [`/srv/a/${index}.json`, "x"]);
  const { files, use } = node({ ...Object.fromEntries(many), "/etc/app.conf": "x" });
  use(true);
  use(false);
  await files.checkWritten(LASTING_MS, () => true);
  expect(files.record.written).toHaveLength(5);
  expect(files.record.read).toHaveLength(31);
});

test("configuration is reported while the peer's differs or is missing, and the application reads it", async () => {
  const primary = node({ "/etc/a": "1", "/etc/b": "1", "/etc/c": "1" });
  const standby = node({ "/etc/a": "1", "/etc/b": "2" });
  primary.use(false);
  await primary.files.compare(null, [], () => true);
  expect(primary.files.differing).toEqual([]);
  await exchange(primary.files, standby.files);
  expect(primary.files.differing).toMatchObject([
    { path: "/etc/b", isMissing: false },
    { path: "/etc/c", isMissing: true },
  ]);
  expect(standby.files.differing).toEqual([]);
  standby.disk.set("/etc/b", "1");
  await exchange(primary.files, standby.files);
  expect(pathsOf(primary.files.differing)).toEqual(["/etc/c"]);
  primary.files.beginRun();
  primary.files.forgetUnread();
  expect(primary.files.differing).toEqual([]);
});

test("files that differ only in the nodes' addresses and the order of lines have the same digest", async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), "digests-"));
  const hosts = ["10.0.0.1", "10.0.0.2", "10.0.0.10"];
  for (const [index, host] of hosts.entries()) {
    const lines = [`bind ${host}:80`, "debug off"];
    await writeFile(join(folder.path, host), (index === 1 ? lines.reverse() : lines).join("\n"));
  }
  const paths = [...hosts, "missing"].map((name) => join(folder.path, name));
  const digests = await new LocalDisk().digestsOf(paths, hosts.slice(0, 2));
  const [first, second, other, missing] = digests.values();
  expect([first === second, first === other, missing]).toEqual([true, false, null]);
});

test("a CPU budget repays its debt at its share, and saves no more than its burst", () => {
  const budget = new CpuBudget(0.01, 50);
  budget.balanceMs(0);
  budget.spend(60);
  expect([0, 1000, 1_000_000].map((nowMs) => budget.balanceMs(nowMs))).toEqual([-10, 0, 50]);
});

test("a charge of hours pauses a CPU budget only until one burst is repaid", () => {
  const budget = new CpuBudget(0.01, 50);
  budget.balanceMs(0);
  budget.spend(3_600_000);
  expect(budget.balanceMs(5000)).toBe(0);
});

test("a written file that a network mount has covered is forgotten without an access", async () => {
  const sizeOf = (): Promise<null> => Promise.reject(new Error("the mount does not respond"));
  const record = { ...node({}).files.record, written: [["/srv/a/db", "app"] as [string, string]] };
  const files = new UsedFiles(record, { sizeOf, digestsOf: async () => new Map() });
  await files.checkWritten(0, () => false);
  expect(files.written).toEqual([]);
});

test("a file in a container's layer is ended by ignoring its path, but not by replicating the host's", async () => {
  const { files, use } = node({
    [`/var/lib/docker/overlay2/${"a".repeat(64)}/diff/srv/a/db`]: "x",
  });
  files.cover(["/srv/a"]);
  use(true);
  await files.checkWritten(LASTING_MS, () => true);
  expect(files.written).toHaveLength(1);
  files.cover([], ["/srv/a"]);
  expect(files.written).toEqual([]);
});
