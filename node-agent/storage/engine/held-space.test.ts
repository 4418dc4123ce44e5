// @module-tag extra
import * as fs from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { bound } from "#model/testing/length.ts";
import { O_PATH, setxattr } from "../../platform/linux/file.ts";
import { cString } from "../../platform/linux/library.ts";
import { readRollbackState } from "../change-log/rollback-state.ts";
import { digestAt, freeBytes, MIB } from "./testing/disk-changes.ts";
import { canMountDisks, DiskPair, FILE_SYSTEMS, shell } from "./testing/disk-pair.ts";
import { type TestNode, unwrap } from "./testing/pair.ts";

const WAIT = { timeout: 30_000, interval: 10 };
/** Half of this exceeds the 132 KiB that a rewrite of the change log takes on the same disk. */
const SMALL_FILE_BYTES = 512 * 1024;
const SMALL_FILES = Array.from({ length: 20 }, (_, number) => `clip${number}`);
const WRITE_SMALL_FILES = `for clip in ${SMALL_FILES.join(" ")}; do yes $clip | head -c ${SMALL_FILE_BYTES} >$clip; done`;
const write = (name: string, mib: number): string => `yes ${name} | head -c ${mib}M >${name}`;

const DELETIONS: readonly ((path: string) => void)[] = [
  (path) => fs.unlinkSync(path),
  (path) => fs.truncateSync(path),
  (path) => {
    fs.writeFileSync(`${path}.new`, "");
    fs.renameSync(`${path}.new`, path);
  },
  (path) => {
    fs.mkdirSync(`${path}.d`);
    fs.linkSync(path, `${path}.d/link`);
    fs.unlinkSync(path);
    fs.rmSync(`${path}.d`, { recursive: true });
  },
  (path) => {
    const fd = fs.openSync(path, "r");
    fs.unlinkSync(path);
    expect(fs.readFileSync(fd)).toHaveLength(SMALL_FILE_BYTES);
    fs.closeSync(fd);
  },
];

/** The large file goes last, so that a backfill or a verification lasts through all deletions. */
function expectEachDeletionFrees(node: TestNode): void {
  const unfreed = [...SMALL_FILES, "a-film"].filter((name, number) => {
    const path = join(node.tree(), name);
    const expectedBytes = freeBytes(node.tree()) + fs.statSync(path).size - SMALL_FILE_BYTES / 2;
    DELETIONS[number % DELETIONS.length]?.(path);
    return freeBytes(node.tree()) < expectedBytes;
  });
  expect(unfreed).toEqual([]);
}

async function openSnapshot(node: TestNode) {
  const { id, directories } = await unwrap(node.engine.openSnapshot());
  const path = directories[0]?.mountedAt ?? "";
  await fs.promises.readdir(path);
  return { path, close: () => node.engine.closeSnapshot(id) };
}

describe.skipIf(!canMountDisks).each(FILE_SYSTEMS)(
  "the space of deleted files on %s (needs root and mkfs.xfs)",
  { timeout: bound(180_000) },
  (type) => {
    /** Uses 60 of 125 MiB, so another 90 MiB fit only after the 50 MiB file "a-film" is freed. */
    async function start(resyncBytesPerSecond: number | null = null): Promise<DiskPair> {
      const pair = await DiskPair.create(type, 125);
      await pair.open({ options: { resyncBytesPerSecond } });
      // The relay runs on this thread, so synchronous calls must bypass it.
      pair.a.engine.setPeer([{ host: "127.0.0.1", port: pair.b.port }]);
      await pair.attach();
      await pair.b.waitFor("attached");
      await pair.run(`${write("a-film", 50)}; ${WRITE_SMALL_FILES}`);
      await unwrap(pair.a.engine.flush());
      return pair;
    }

    test("is free at once after a failover, and an O_PATH descriptor still keeps a file", async () => {
      const pair = await start();
      await pair.a.close();
      await pair.promote();
      // XFS itself frees a closed file in the background.
      if (type === "ext4") expectEachDeletionFrees(pair.b);
      else await shell(pair.b.tree(), "rm *");
      await shell(pair.b.tree(), "for i in $(seq 20); do fallocate -l 90M large; rm large; done");
      const snapshot = await openSnapshot(pair.b);
      const path = join(pair.b.tree(), "held");
      fs.writeFileSync(path, "content");
      const fd = fs.openSync(path, O_PATH);
      fs.unlinkSync(path);
      freeBytes(pair.b.tree());
      expect(fs.readFileSync(`/proc/self/fd/${fd}`, "utf8")).toBe("content");
      fs.closeSync(fd);
      await unwrap(snapshot.close());
    });

    test("is free on both nodes during a backfill", async () => {
      const pair = await start(MIB);
      await pair.detach();
      await pair.run("for name in *; do shred -n 1 $name; done; sync -f .");
      await unwrap(pair.b.engine.follow({ epoch: 1 }));
      await unwrap(pair.a.engine.startResync({ epoch: 1 }));
      pair.a.events.length = 0;
      const phase = () =>
        pair.a.events.findLast((event) => event.kind === "resyncProgress")?.progress.phase;
      await expect.poll(phase, WAIT).toBe("backfilling");
      expect(readRollbackState(join(pair.b.folder, "state"))?.kind).toBe("kept");
      expectEachDeletionFrees(pair.a);
      await pair.run("fallocate -l 100M second");
      await pair.a.waitFor("attached", WAIT.timeout);
      await unwrap(pair.a.engine.requirePeer(1));
      await pair.expectInSync();
    });

    test("is free on both nodes during a verification, unless a reader has the file open", async () => {
      const pair = await start();
      await pair.run("echo content >read");
      await using reader = await fs.promises.open(join(pair.b.tree(), "read"));
      await unwrap(pair.a.engine.startComparison({ epoch: 1, bytesPerSecond: 4 * MIB }));
      const descriptors = () => shell(`/proc/${process.pid}/fd`, "ls -l 2>&1 || true");
      await expect.poll(descriptors, WAIT).toMatch(/lr-x.*a\/tree0\/a-film/);
      expectEachDeletionFrees(pair.a);
      await pair.run("rm read; fallocate -l 100M second");
      expect(await reader.readFile("utf8")).toBe("content\n");
      await pair.expectInSync();
    });

    test("is not read as an empty file by a secondary's reader that had looked it up", async () => {
      const pair = await start();
      const snapshot = await openSnapshot(pair.b);
      const [path, copy] = [join(pair.a.tree(), "page"), join(pair.b.tree(), "page")];
      for (let round = 0; round < 5; round += 1) {
        fs.writeFileSync(path, "content", { flush: true });
        await using found = await fs.promises.open(copy, O_PATH);
        fs.unlinkSync(path);
        fs.writeFileSync(`${path}.next`, "content", { flush: true });
        const read = await fs.promises.readFile(`/proc/self/fd/${found.fd}`, "utf8").catch(String);
        expect(read).toMatch(/content|ESTALE|-116/);
      }
      await unwrap(snapshot.close());
    });

    test("is free on a secondary whose directory was listed", async () => {
      const pair = await start();
      await shell(pair.b.tree(), "ls -l");
      await pair.run(`rm a-film; ${write("second", 90)}`);
      await pair.expectInSync();
    });

    test("counts as free during a backup, and is reclaimed even while the backup reads it", async () => {
      const pair = await start();
      const frozen = digestAt(pair.a.real());
      const snapshots = [await openSnapshot(pair.a), await openSnapshot(pair.b)];
      const readers = snapshots.map(({ path }) => fs.openSync(join(path, "a-film"), "r"));
      expectEachDeletionFrees(pair.a);
      for (const { path } of snapshots) expect(digestAt(path)).toBe(frozen);
      await pair.run("fallocate -l 100M second");
      for (const fd of readers) fs.closeSync(fd);
      for (const snapshot of snapshots)
        expect(await snapshot.close()).toMatchObject({
          error: expect.stringContaining("nearly full"),
        });
      await pair.expectInSync();
    });

    test.each([0, 5000])(
      "lets a secondary's backup keep a file that is cut to %i bytes, without room for a copy",
      async (sizeBytes) => {
        const pair = await start();
        await pair.run(
          "mkdir base; mv a-film base/table; chown 7:8 base/table; chmod 4640 base/table",
        );
        expect(
          setxattr(
            cString(join(pair.a.tree(), "base/table")),
            cString("user.a"),
            Uint8Array.of(1),
            1,
            0,
          ),
        ).toBe(0);
        await unwrap(pair.a.engine.flush());
        const frozen = digestAt(pair.b.real());
        const snapshot = await openSnapshot(pair.b);
        await pair.run(
          `exec 3>>base/table; echo old >&3; truncate -s ${sizeBytes} base/table; echo new >&3; sync base/table`,
        );
        await pair.expectInSync();
        await pair.run("rm base/table");
        expect(digestAt(snapshot.path)).toBe(frozen);
        await unwrap(snapshot.close());
        await pair.run("fallocate -l 90M second");
        await pair.expectInSync();
      },
    );

    test("lets a primary serve other requests while its backup copies a truncated file", async () => {
      const pair = await DiskPair.create(type, 400);
      await pair.run(`${write("table", 128)}; touch log`);
      await pair.a.open();
      pair.a.holdLease(1);
      await unwrap(pair.a.engine.serve({ epoch: 1, ackBy: "none" }));
      const frozen = digestAt(pair.a.real());
      const snapshot = await openSnapshot(pair.a);
      const before = freeBytes(pair.a.real());
      const truncated = fs.promises.truncate(join(pair.a.tree(), "table"), 5000);
      const copiedMib = new Set<number>();
      while (fs.statSync(join(pair.a.real(), "table")).size > 5000) {
        fs.writeFileSync(join(pair.a.tree(), "log"), "x", { flag: "r+" });
        copiedMib.add(Math.round((before - freeBytes(pair.a.real())) / MIB));
        await new Promise(setImmediate);
      }
      await truncated;
      // A reflink takes no space that would show its progress.
      if (type === "ext4") expect(copiedMib.size).toBeGreaterThan(4);
      await pair.run("rm table");
      expect(digestAt(snapshot.path)).toBe(frozen);
      await unwrap(snapshot.close());
    });
  },
);
