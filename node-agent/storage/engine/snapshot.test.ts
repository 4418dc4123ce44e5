import { execFile } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { bound, cases, EXTRA } from "#model/testing/length.ts";
import { until } from "#model/testing/until.ts";
import * as file from "../../platform/linux/file.ts";
import {
  changeRandomly,
  digestAt,
  freeBytes,
  hasModernOverlay,
  LoopDisk,
  MIB,
  mountOverlay,
} from "./testing/disk-changes.ts";
import { canMount, type TestNode, TestPair, unwrap } from "./testing/pair.ts";

const hasXfs = fs.existsSync("/sbin/mkfs.xfs");
const DIGEST = join(import.meta.dirname, "../resync/testing/tree-digest-cli.ts");

let pair: TestPair;
let disks: { unmount(): void }[];

const live = (name: string): string => join(pair.a.tree(), name);

async function start(type: "ext4" | "xfs", sizeMib: number): Promise<void> {
  disks = [pair.a, pair.b].map((node) => new LoopDisk(node.tree(), type, sizeMib));
  await pair.open();
  // The relay runs on this thread, so synchronous writes must bypass it.
  pair.a.engine.setPeer([{ host: "127.0.0.1", port: pair.b.port }]);
  await pair.attach();
  await pair.b.waitFor("attached");
}

async function openSnapshot(node: TestNode) {
  const { id, directories } = await unwrap(node.engine.openSnapshot());
  const path = directories[0]?.mountedAt ?? "";
  // Waits for the snapshot's thread without blocking this one, which has to start it.
  await fs.promises.readdir(path);
  return { path, close: () => node.engine.closeSnapshot(id) };
}

const change = (seed: number, steps: number, node = pair.a): Promise<void> =>
  changeRandomly(node.tree(), seed, steps);

async function expectFrozenUnderChanges(seed: number): Promise<void> {
  await unwrap(pair.a.engine.flush());
  const frozen = digestAt(pair.a.real());
  const snapshots = [await openSnapshot(pair.a), await openSnapshot(pair.b)];
  let isRead = false;
  const reading = Promise.all(
    snapshots.map(({ path }) => promisify(execFile)(process.execPath, [DIGEST, path])),
  ).finally(() => {
    isRead = true;
  });
  for (let round = 0; round < 3 || (!isRead && round < 8); round += 1)
    await change(100 * seed + round, 100);
  for (const { stdout } of await reading) expect(JSON.parse(stdout).digest).toBe(frozen);
  expect(digestAt(pair.a.real())).not.toBe(frozen);
  for (const name of fs.readdirSync(live(""), "buffer")) {
    await fs.promises.rm(Buffer.concat([Buffer.from(live("/")), name]), { recursive: true });
  }
  for (const snapshot of snapshots) {
    expect(digestAt(snapshot.path)).toBe(frozen);
    await unwrap(snapshot.close());
  }
}

async function expectHealthyMirror(): Promise<void> {
  await unwrap(pair.a.engine.flush());
  expect(pair.differences()).toEqual([]);
  expect(
    [...pair.a.events, ...pair.b.events].filter(({ kind }) => /Fault|detached/.test(kind)),
  ).toEqual([]);
}

describe.skipIf(!canMount)(
  "a snapshot for backups (needs root)",
  { timeout: bound(180_000) },
  () => {
    beforeEach(() => {
      pair = new TestPair();
      disks = [];
    });

    afterEach(async () => {
      await Promise.all([pair.a.close(), pair.b.close()]);
      for (const disk of disks) disk.unmount();
      await pair.close();
    });

    test("stays unchanged on both nodes under random changes, and through a failover", async () => {
      await start("ext4", 512);
      for (let seed = 1; seed <= cases(1); seed += 1) {
        await change(seed, 400);
        await expectFrozenUnderChanges(seed);
      }
      await change(0, 100);
      await expectHealthyMirror();
      const frozen = digestAt(pair.b.real());
      const snapshot = await openSnapshot(pair.b);
      await change(1, 50);
      await pair.a.close();
      await pair.promote();
      await change(2, 100, pair.b);
      expect(digestAt(snapshot.path)).toBe(frozen);
      await unwrap(snapshot.close());
      expect(fs.readdirSync(snapshot.path)).toEqual([]);
    });

    test.skipIf(!hasXfs)(
      "keeps a truncated file by reflink (optional: mkfs.xfs)",
      EXTRA,
      async () => {
        await start("xfs", 400);
        const content = Buffer.alloc(40 * MIB, "old");
        await fs.promises.writeFile(live("table"), content, { flush: true });
        const snapshot = await openSnapshot(pair.b);
        // A copy would not fit beside the original.
        const filler = fs.openSync(pair.b.real(), file.O_TMPFILE | file.O_RDWR);
        expect(file.fallocate(filler, 0, 0, freeBytes(pair.b.real()) - 30 * MIB)).toBe(0);
        fs.truncateSync(live("table"), 11 * MIB);
        fs.closeSync(filler);
        expect(fs.readFileSync(join(snapshot.path, "table")).equals(content)).toBe(true);
        await unwrap(snapshot.close());
        await until(() => freeBytes(pair.b.real()) > 200 * MIB);
        await change(1, 300);
        await expectFrozenUnderChanges(1);
        await expectHealthyMirror();
      },
    );

    test.skipIf(!hasModernOverlay)("works on overlayfs (optional: Linux 6.10)", EXTRA, async () => {
      fs.mkdirSync(live("untouched"), { recursive: true });
      for (const name of ["edited", "moved", "deleted"])
        fs.writeFileSync(live(`untouched/${name}`), name);
      disks = [mountOverlay(pair.a.folder)];
      await change(1, 150);
      await pair.a.open();
      pair.a.holdLease(1);
      await unwrap(pair.a.engine.serve({ epoch: 1, ackBy: "none" }));
      const frozen = digestAt(pair.a.real());
      const snapshot = await openSnapshot(pair.a);
      fs.writeFileSync(live("untouched/edited"), "new");
      fs.renameSync(live("untouched/moved"), live("untouched/deleted"));
      await change(2, 150);
      expect(digestAt(snapshot.path)).toBe(frozen);
      await unwrap(snapshot.close());
    });

    test("uses disk space only for changes, and releases it when the application needs it", async () => {
      await start("ext4", 64);
      const content = Buffer.alloc(32 * MIB, "old");
      await fs.promises.writeFile(live("table"), content, { flush: true });
      const fillers = [
        () => fs.promises.writeFile(live("table"), content, { flag: "r+" }),
        () => promisify(execFile)("sh", ["-ec", 'rm "$0"; fallocate -l 32M "$0"', live("table")]),
      ];
      for (const fill of fillers) {
        const before = freeBytes(pair.b.real());
        const snapshots = [await openSnapshot(pair.a), await openSnapshot(pair.b)];
        fs.writeFileSync(live("table"), "new", { flag: "r+" });
        expect(before - freeBytes(pair.b.real())).toBeLessThan(64 * 1024);
        await fill();
        for (const snapshot of snapshots) {
          expect(() => fs.readFileSync(join(snapshot.path, "table"))).toThrow("EIO");
          expect(await snapshot.close()).toMatchObject({
            error: expect.stringContaining("nearly full"),
          });
        }
        await expectHealthyMirror();
      }
    });

    test("shows a new ctime only for changed files, and fails when a resync begins", async () => {
      await start("ext4", 64);
      const write = (name: string, text: string): void => {
        fs.writeFileSync(live(name), text);
        fs.utimesSync(live(name), 1, 1);
      };
      write("same", "0");
      write("changed", "0");
      const identities = { same: new Set<string>(), changed: new Set<string>() };
      for (const round of [1, 2, 3]) {
        const snapshot = await openSnapshot(pair.b);
        write("changed", `${round}`);
        expect(fs.readFileSync(join(snapshot.path, "changed"), "utf8")).toBe(`${round - 1}`);
        for (const [name, values] of Object.entries(identities)) {
          const { ino, ctimeNs, mtimeNs, size } = fs.statSync(join(snapshot.path, name), {
            bigint: true,
          });
          values.add([ino, ctimeNs, mtimeNs, size].join());
        }
      }
      expect([identities.same.size, identities.changed.size]).toEqual([1, 3]);
      const snapshot = await openSnapshot(pair.b);
      expect(() => fs.writeFileSync(join(snapshot.path, "same"), "")).toThrow("EROFS");
      pair.a.events.length = 0;
      await pair.attach(2);
      expect(await snapshot.close()).toMatchObject({ error: expect.stringContaining("resync") });
    });

    test(
      "of a lone primary hides excluded files, and serves more files than its inode cache holds",
      EXTRA,
      async () => {
        const trees = [0, 1].map((number) => ({
          path: pair.a.tree(number),
          notReplicated: ["local"],
        }));
        const names = Array.from({ length: 4500 }, (_, index) => `${index}`).sort();
        fs.mkdirSync(live("local"), { recursive: true });
        for (const name of names) fs.symlinkSync(name, live(name));
        await pair.a.open({ trees: 2, options: { trees } });
        expect(await pair.a.engine.openSnapshot()).toMatchObject({
          error: expect.stringContaining("neither primary nor in sync"),
        });
        pair.a.holdLease(1);
        await unwrap(pair.a.engine.serve({ epoch: 1, ackBy: "none" }));
        fs.writeFileSync(join(pair.a.tree(1), "file"), "old");
        const snapshot = await openSnapshot(pair.a);
        fs.writeFileSync(join(pair.a.tree(1), "file"), "new");
        expect(fs.readFileSync(join(snapshot.path, "../tree1/file"), "utf8")).toBe("old");
        expect(fs.readdirSync(snapshot.path).sort()).toEqual(names);
        for (const name of names) fs.lstatSync(join(snapshot.path, name));
        expect(names.map((name) => fs.readlinkSync(join(snapshot.path, name)))).toEqual(names);
      },
    );
  },
);
