import { execFile } from "node:child_process";
import { randomBytes, randomInt } from "node:crypto";
import { promises as fs, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { cases, EXTRA } from "#model/testing/length.ts";
import type { ResyncProgress } from "../engine-port.ts";
import { CHECKPOINT_XATTR, readRootXattr, removeCheckpointXattr } from "../root-xattrs.ts";
import { canMount, TestPair, unwrap } from "./testing/pair.ts";
import { randomCommands } from "./testing/random-commands.ts";

const MIB = 1024 * 1024;
const PAGE_BYTES = 8192;
const WAIT = { timeout: 60_000, interval: 10 };

let pair: TestPair;
let epoch: number;
let writtenBytes: number;

/** An upper bound for the source: it includes the target's reads, and the code that threads load. */
const readBytes = (): number =>
  Number(/rchar: (\d+)/.exec(readFileSync("/proc/self/io", "utf8"))?.[1]) - writtenBytes;

const progress = (): ResyncProgress | undefined =>
  pair.a.events.findLast((event) => event.kind === "resyncProgress")?.progress;

const setAside = (): readonly string[] =>
  pair.b.events.flatMap((event) =>
    event.kind === "copyNotice" && event.notice.kind === "setAside" ? event.notice.paths : [],
  );

const shell = (script: string) =>
  promisify(execFile)("bash", ["-c", `cd "$0" || exit\n${script}`, pair.a.tree()]);

async function create(path: string, bytes: number, root = pair.a.tree()): Promise<void> {
  await fs.mkdir(dirname(join(root, path)), { recursive: true });
  await fs.writeFile(join(root, path), Buffer.alloc(bytes, randomBytes(4099)), { flush: true });
}

async function writeRandomPages(path: string, count: number): Promise<void> {
  await using file = await fs.open(join(pair.a.tree(), path), "r+");
  const pages = Math.floor((await file.stat()).size / PAGE_BYTES);
  for (let left = count; left > 0; left -= 1) {
    await file.write(randomBytes(PAGE_BYTES), 0, PAGE_BYTES, randomInt(pages) * PAGE_BYTES);
    writtenBytes += PAGE_BYTES;
  }
}

async function serve(): Promise<void> {
  epoch += 1;
  pair.a.holdLease(epoch);
  await unwrap(pair.a.engine.serve({ epoch, ackBy: "none" }));
}

async function open(resyncBytesPerSecond: number): Promise<void> {
  await pair.open({ options: { resyncBytesPerSecond, durablePointMs: 500 } });
  await serve();
}

/** Bypasses the relay by default, because its reads would be counted. */
async function startResync(port = pair.b.port): Promise<void> {
  pair.a.engine.setPeer([{ host: "127.0.0.1", port }]);
  await unwrap(pair.b.engine.follow({ epoch }));
  await unwrap(pair.a.engine.startResync({ epoch }));
  pair.a.events.length = 0;
}

const hasEvent = (kind: string): boolean => pair.a.events.some((event) => event.kind === kind);
const isAttached = (): boolean => hasEvent("attached");
const isBackfilling = (): boolean => progress()?.phase === "backfilling";
const hasSent = (bytes: number) => (): boolean => (progress()?.bytesSent ?? 0) >= bytes;

/** Runs `work` repeatedly until `isReached` is true or the resync has finished. */
async function workUntil(isReached: () => boolean, work?: () => Promise<unknown>): Promise<void> {
  while (!isReached() && !isAttached()) {
    expect(pair.a.events.filter(({ kind }) => kind === "resyncFailed")).toEqual([]);
    await work?.();
    await delay(10);
  }
}

async function restart(which: "a" | "b"): Promise<void> {
  await pair[which].close();
  await pair.reopen(which);
  if (which === "a") await serve();
}

async function expectEqualCopies(): Promise<void> {
  await unwrap(pair.a.engine.requirePeer(epoch));
  await unwrap(pair.a.engine.flush());
  expect(pair.differences()).toEqual([]);
}

describe.skipIf(!canMount)("a resync under load (needs root and FUSE)", { timeout: 90_000 }, () => {
  beforeEach(() => {
    pair = new TestPair();
    epoch = 0;
    writtenBytes = 0;
  });
  afterEach(() => pair.close());

  test("reads the data once at first, and then only the changes", async () => {
    await create("database", 256 * MIB);
    await open(256 * MIB);
    let limitBytes = 96 * MIB;
    const work = () => writeRandomPages("database", writtenBytes < limitBytes ? 50 : 0);
    let before = readBytes();
    await startResync();
    await workUntil(() => progress()?.phase === "syncing", work);
    await workUntil(isAttached);
    expect(readBytes() - before).toBeLessThan(1.2 * 256 * MIB);
    await restart("b");
    await unwrap(pair.a.engine.acknowledgeAlone(epoch));
    writtenBytes = 0;
    limitBytes = 32 * MIB;
    await writeRandomPages("database", 3000);
    before = readBytes();
    await startResync();
    await workUntil(isAttached, work);
    expect(readBytes() - before).toBeLessThan(3 * writtenBytes + 64 * MIB);
    await expectEqualCopies();
  });

  test("reads a rewritten region about once", EXTRA, async () => {
    await create("log", 96 * MIB);
    await open(1024 * MIB);
    await pair.attach(epoch);
    await unwrap(pair.a.engine.acknowledgeAlone(epoch));
    await shell("dd if=/dev/urandom of=log bs=1M count=96 conv=notrunc");
    const before = readBytes();
    await startResync();
    await workUntil(isAttached);
    // Once on each node, and the old content once for the target's rollback log.
    expect(readBytes() - before).toBeLessThan(4 * 96 * MIB);
    await expectEqualCopies();
  });

  test("does not count holes as bytes left", EXTRA, async () => {
    await create("sparse", 8 * MIB);
    await shell("truncate -s 1T sparse");
    await open(8 * MIB);
    await startResync();
    await workUntil(isBackfilling);
    expect(progress()?.bytesTotal).toBeLessThan(9 * MIB);
  });

  test.each([
    { files: 1, restarted: "b" },
    { files: 1, restarted: "a" },
    { files: 1536, restarted: "b" },
  ] as const)(
    "continues a first sync of $files files after $restarted restarts",
    async (testCase) => {
      const dataBytes = 192 * MIB;
      await fs.mkdir(pair.a.tree(), { recursive: true });
      await shell(
        `head -c ${dataBytes} /dev/urandom | split -d -a 4 -b ${dataBytes / testCase.files}`,
      );
      await create("log", MIB);
      await open(96 * MIB);
      const work = () => writeRandomPages("log", 1);
      let before = readBytes();
      await startResync();
      await workUntil(hasSent(dataBytes / 3), work);
      // Just after a checkpoint, so that the count does not depend on the disk's speed.
      const mark = readRootXattr(pair.b.rootFd(), CHECKPOINT_XATTR);
      await workUntil(() => readRootXattr(pair.b.rootFd(), CHECKPOINT_XATTR) !== mark);
      pair.a.engine.cancelResync();
      const firstBytes = readBytes() - before;
      await restart(testCase.restarted);
      await shell("echo changed 1<> x0000");
      before = readBytes();
      await startResync();
      await workUntil(isAttached, work);
      expect(firstBytes + readBytes() - before).toBeLessThan(1.2 * dataBytes);
      expect(setAside()).toEqual([]);
      await expectEqualCopies();
    },
  );

  test("does not continue on a disk that lacks the checkpoint's xattr", EXTRA, async () => {
    await create("database", 32 * MIB);
    await open(32 * MIB);
    await startResync();
    await workUntil(hasSent(12 * MIB));
    await restart("b");
    removeCheckpointXattr(pair.b.rootFd());
    await fs.writeFile(join(pair.b.real(), "database"), "restored", { flag: "r+" });
    await startResync();
    await workUntil(isAttached);
    await expectEqualCopies();
  });

  test(
    "fills a file that an interrupted delta found missing in a changed directory",
    EXTRA,
    async () => {
      await create("deleted", MIB);
      await open(MIB);
      await pair.attach(epoch);
      await unwrap(pair.a.engine.acknowledgeAlone(epoch));
      // As after an unlink that only the former primary applied: just the directory is recorded.
      await fs.rm(join(pair.b.real(), "deleted"));
      await shell("touch .");
      await startResync();
      await workUntil(isBackfilling);
      await startResync();
      await workUntil(isAttached);
      await expectEqualCopies();
    },
  );

  test(
    "keeps an untouched file whose hard-linked snapshot expires after an interruption",
    EXTRA,
    async () => {
      await create("live/table", 3 * MIB);
      await shell("mkdir daily.1; cp -al live daily.0");
      await open(3 * MIB);
      await pair.attach(epoch);
      await unwrap(pair.a.engine.acknowledgeAlone(epoch));
      await shell("rm -r daily.1; mv daily.0 daily.1");
      await startResync();
      await workUntil(isBackfilling);
      pair.a.engine.cancelResync();
      await shell("rm -r daily.1");
      await startResync();
      await workUntil(isAttached);
      await expectEqualCopies();
    },
  );

  test("follows files that are moved, linked, truncated or deleted before they are copied", async () => {
    await create("0-first", 16 * MIB);
    for (const name of ["a", "b", "c", "d/e", "f", "g", "h", "i"]) await create(name, MIB);
    await shell("chmod 4755 h; setcap cap_net_raw+p h; ln i j");
    await open(16 * MIB);
    await startResync();
    await workUntil(isBackfilling);
    await shell(`mv a x; mv b a; mv x b; ln c y; rm c; mv d z; rm i
      truncate -s 5000 f; truncate -s 2M f; fallocate -p -o 1000 -l 300000 a; cp b copy
      exec 3<> g; rm g; echo orphan >&3; echo new > g`);
    await workUntil(isAttached);
    await expectEqualCopies();
  });

  test.each([
    ["a write", "echo changed >>z/link", "rm z/link"],
    ["a change of attributes", "chmod 600 z/link", "touch z/new; mv z/new z/link"],
  ])(
    "a delta finds %s through a link that is removed before its turn",
    async (_, change, remove) => {
      await create("untouched/file", 100);
      await shell("mkdir z; ln untouched/file z/link");
      await open(MIB);
      await pair.attach(epoch);
      await unwrap(pair.a.engine.acknowledgeAlone(epoch));
      await shell(change);
      // A pass takes these first.
      for (let count = 0; count < 30; count += 1) await create(`small-${count}`, MIB / 8);
      await startResync();
      await workUntil(hasSent(MIB / 4));
      await shell(remove);
      await workUntil(isAttached);
      expect(progress()?.comparison?.kind).toBe("delta");
      await expectEqualCopies();
    },
  );

  const seeds = Array.from({ length: cases(1) }, (_, seed) => seed);
  test.each(seeds)(
    "survives interruptions among random operations, seed %i",
    EXTRA,
    async (seed) => {
      for (const directory of [".", "d", "e", "d/g"]) {
        for (const name of ["a", "b", "c"]) await create(`${directory}/${name}`, 3 * MIB);
      }
      await shell("ln d/g/a e/link; ln -f e/b d/c");
      await open(24 * MIB);
      let round = 1000 * seed;
      const work = async () => {
        round += 1;
        return shell(`${await randomCommands(round, 2)}\nsleep 0.05`);
      };
      for (let attempt = 0; attempt < 3; attempt += 1) {
        await startResync();
        await workUntil(attempt < 2 ? hasSent(5 * MIB) : isAttached, work);
      }
      await expectEqualCopies();
    },
  );

  test("sets a file aside before the stream overwrites it", async () => {
    await create("database", 8 * MIB);
    await create("database", 8 * MIB, pair.b.tree());
    const original = await fs.readFile(join(pair.b.tree(), "database"));
    await open(32 * MIB);
    await startResync();
    await workUntil(isAttached, () => writeRandomPages("database", 20));
    await expectEqualCopies();
    const { stdout } = await shell(
      `find -L ${pair.b.folder}/state ${pair.b.real()}/ -path '*/1/database'`,
    );
    expect(original.equals(await fs.readFile(stdout.split("\n")[0] ?? ""))).toBe(true);
  });

  test("never makes the application wait for an unresponsive target", EXTRA, async () => {
    await create("database", 32 * MIB);
    await open(32 * MIB);
    await startResync(pair.relay.port);
    await workUntil(hasSent(MIB));
    pair.relay.pauseReplies();
    const rewrite = "dd if=/dev/zero of=new bs=1M count=8 conv=notrunc,fsync";
    await shell(`for round in {1..6}; do ${rewrite}; done`);
    expect(hasEvent("resyncFailed")).toBe(false);
    await shell(`for round in {1..12}; do ${rewrite}; done`);
    await expect.poll(() => hasEvent("resyncFailed"), WAIT).toBe(true);
    await startResync();
    await workUntil(isAttached);
    expect(progress()?.comparison?.kind).toBe("delta");
    await expectEqualCopies();
  });

  test("does not let an incomplete copy acknowledge writes", async () => {
    await create("database", 32 * MIB);
    await open(MIB);
    await startResync();
    await workUntil(isBackfilling);
    expect(await pair.a.engine.requirePeer(epoch)).toMatchObject({ ok: false });
    expect(await pair.a.waitFor("resyncFailed")).toMatchObject({
      reason: "the peer was required before its copy was complete",
    });
  });
});
