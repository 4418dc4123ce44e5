import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { DiskUsages } from "#model/contract/status/usage.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { busyPercent, parseCpuTimes } from "../../platform/proc/host-load.ts";
import { parseMounts } from "../../platform/proc/mounts.ts";
import { DiskMeter, type Target } from "./disk-meter.ts";
import { freeSpaceFinding } from "./free-space-finding.ts";
import { diskMountOf, measureDisk } from "./measure-disk.ts";

const SPACE = { totalBytes: 100e9, freeBytes: 40e9, totalInodes: 1000, freeInodes: 900 };
const STATE: Target = { directory: "/state", moduleId: null };
const dataOf = (moduleId: string, name = "data"): Target => ({
  directory: `/${moduleId}/${name}`,
  moduleId,
});

let targets: Target[];
let hung: string[];
let hungCalls: number;
let freeBytes: number;
let meter: DiskMeter;

beforeEach(() => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  [targets, hung, hungCalls, freeBytes] = [[STATE, dataOf("db"), dataOf("db", "log")], [], 0, 40e9];
  meter = new DiskMeter({
    targets: () => targets,
    nowMs: Date.now,
    async measure(directory) {
      const mountPoint = `/${directory.split("/")[1]}`;
      if (hung.includes(mountPoint)) {
        hungCalls += 1;
        await new Promise(() => {});
      }
      return { device: mountPoint, mountPoint, space: { ...SPACE, freeBytes } };
    },
  });
});

async function run(seconds: number, bytesPerSecond = 0): Promise<void> {
  for (let elapsed = 0; elapsed < seconds; elapsed += 10) {
    freeBytes -= 10 * bytesPerSecond;
    void meter.poll("all");
    await vi.advanceTimersByTimeAsync(10_000);
  }
}
const known = () => meter.disks.map(({ path, space }) => [path, space !== null]);

test("directories on one file system are one disk, and are unknown before the first poll", async () => {
  expect(meter.disks.map(({ space }) => space)).toEqual([null, null, null]);
  await run(10);
  expect(meter.disks).toEqual([
    { path: "/state", modules: [], isStateDisk: true, space: SPACE },
    { path: "/db", modules: ["db"], space: SPACE },
  ]);
});

test("a hung disk becomes unknown, takes one call, and leaves the others current", async () => {
  targets.push(dataOf("web"));
  await run(10);
  hung = ["/db"];
  await run(600);
  expect(known()).toEqual([
    ["/state", true],
    ["/db", false],
    ["/web", true],
  ]);
  expect(meter.findings("db").map(({ outcome }) => outcome)).toEqual([
    "green",
    "unknown",
    "unknown",
  ]);
  expect(hungCalls).toBe(1);
});

test("any number of hung disks takes at most two threads", async () => {
  targets = ["a", "b", "c", "d", "e"].map((id) => dataOf(id));
  hung = ["/a", "/b", "/c", "/d", "/e"];
  await run(60);
  expect(hungCalls).toBe(2);
});

test("a fenced mount is not called", async () => {
  targets = [{ ...dataOf("db"), isFenced: true }];
  hung = ["/db"];
  await run(20);
  expect(hungCalls).toBe(0);
});

test.each([
  [false, expect.any(Number)],
  [true, undefined],
])("with isResyncing %s, a steady loss of space gives the estimate %s", async (isResyncing, at) => {
  targets = [{ ...dataOf("db"), isResyncing }];
  await run(1_000, 10e6);
  expect(meter.disks[0]?.fullInSeconds).toEqual(at);
});

test("a real directory shares its disk with a symlink to it, and a missing one is unknown", async () => {
  vi.useRealTimers();
  const folder = folderForTest("mirrorfarm-usage-");
  mkdirSync(join(folder, "data"));
  symlinkSync("/proc", join(folder, "elsewhere"));
  symlinkSync("data", join(folder, "link"));
  const real = new DiskMeter({
    targets: () =>
      ["data", "link", "elsewhere", "missing"].map((name) => ({
        directory: join(folder, name),
        moduleId: name,
      })),
    measure: measureDisk,
    nowMs: () => 0,
  });
  await real.poll("all");
  expect(DiskUsages.parse(real.disks)).toMatchObject([
    { modules: ["data", "link"], space: { totalBytes: expect.any(Number) } },
    { modules: ["elsewhere"], path: "/proc" },
    { modules: ["missing"], space: null },
  ]);
  expect(real.findings("missing")).toMatchObject([{ text: expect.stringContaining("ENOENT") }]);
});

test("a replicated mount over a disk's mount point belongs to that disk", () => {
  const table = parseMounts(`1 0 8:1 / / rw - ext4 /dev/sda1 rw
2 1 8:16 / /srv/db rw - ext4 /dev/sdb rw
3 2 0:50 / /srv/db rw - fuse.mirrorfarm mirrorfarm rw`);
  expect(["/srv/db", "/srv/db2"].map((path) => diskMountOf(table, path)?.device)).toEqual([
    "8:16",
    "8:1",
  ]);
});

test.each([
  [{ freeBytes: 10e9 }, "green", "10000 MB free (10 %)"],
  [{ freeBytes: 4e9 }, "red", "4000 MB free (4 %)"],
  [{ freeBytes: 100e6, totalBytes: 200e6 }, "red", "100 MB free (50 %)"],
  [{ freeInodes: 9 }, "red", "40000 MB free (40 %), but only 9 inodes"],
  [{ freeInodes: 0, totalInodes: 0 }, "green", "40000 MB free (40 %)"],
])("doctor rates %j as %s", (change, outcome, text) => {
  expect(freeSpaceFinding("/srv", { ...SPACE, ...change })).toMatchObject({ outcome, text });
});

test("stolen CPU time is busy, waiting for a disk is not, and one sample gives no figure", () => {
  const from = parseCpuTimes("cpu  0 0 0 0 0 0 0 0 0 0\ncpu0 1");
  const to = parseCpuTimes("cpu  10 0 5 50 25 0 0 10 7 0\ncpu0 1");
  expect([busyPercent(from, to), busyPercent(to, to)]).toEqual([25, null]);
});
