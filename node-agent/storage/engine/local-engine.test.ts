import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, promises as fs, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { freePort } from "#model/testing/free-port.ts";
import { until } from "#model/testing/until.ts";
import { newReplicationEngine } from "./local-engine.ts";
import { canMount, TestPair, unwrap } from "./testing/pair.ts";

const NEEDS = "(needs root and FUSE)";

/** Resolves to "waits" if the promise is still pending after `timeoutMs`. */
async function within<T>(timeoutMs: number, promise: Promise<T>): Promise<T | "waits"> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<"waits">((resolve) => {
    timer = setTimeout(() => resolve("waits"), timeoutMs);
  });
  try {
    return await Promise.race([promise, timeout]);
  } finally {
    clearTimeout(timer);
  }
}

/** `promise` without its rejection, for calls that a closing mount ends with an error. */
const catchFailure = <T>(promise: Promise<T>): Promise<T | "failed"> =>
  promise.catch(() => "failed");

describe.skipIf(!canMount)(`an attached pair ${NEEDS}`, { timeout: 30_000 }, () => {
  let pair: TestPair;

  beforeAll(async () => {
    pair = new TestPair();
    await pair.open();
    await pair.attach();
  });
  afterAll(async () => {
    await pair.close();
  });

  const onA = (name: string): string => join(pair.a.tree(), name);
  const onDiskOfB = (name: string): string => join(pair.b.real(), name);

  test("a change is in the secondary's directory when its call returns", async () => {
    for (let round = 0; round < 100; round += 1) {
      const text = `round ${round}`;
      await fs.writeFile(onA(`file${round % 7}`), text);
      expect(readFileSync(onDiskOfB(`file${round % 7}`), "utf8")).toBe(text);
    }
    await fs.mkdir(onA("dir"));
    expect(existsSync(onDiskOfB("dir"))).toBe(true);
    await fs.rename(onA("file0"), onA("dir/moved"));
    expect(existsSync(onDiskOfB("dir/moved"))).toBe(true);
    await fs.unlink(onA("file1"));
    expect(existsSync(onDiskOfB("file1"))).toBe(false);
  });

  test("the secondary's mount is read-only for everybody", async () => {
    await fs.writeFile(onA("x"), "data");
    expect(await fs.readFile(join(pair.b.tree(), "x"), "utf8")).toBe("data");
    await expect(fs.writeFile(join(pair.b.tree(), "y"), "no")).rejects.toThrow(/EROFS/);
    const refused = { operation: "CREATE", process: expect.stringContaining(`(${process.pid})`) };
    expect(await pair.b.waitFor("writeRefused")).toMatchObject(refused);
  });

  test("a broken connection resumes without a resync", async () => {
    const attached = pair.a.events.length;
    for (let round = 0; round < 5; round += 1) {
      pair.relay.cut({ refuse: false });
      const file = await fs.open(onA("log"), "a");
      await file.write(`${round}\n`);
      await file.sync();
      await file.close();
    }
    expect(readFileSync(onDiskOfB("log"), "utf8")).toBe("0\n1\n2\n3\n4\n");
    const since = pair.a.events.slice(attached).map((event) => event.kind);
    expect(since).not.toContain("detached");
    expect(since).not.toContain("resyncProgress");
  });

  test("replies are held after the lease expires, until a new lease of the same epoch", async () => {
    pair.a.dropLease();
    const writing = catchFailure(fs.writeFile(onA("f"), "x"));
    expect(await within(300, writing)).toBe("waits");
    pair.a.holdLease(2);
    expect(await within(200, writing)).toBe("waits");
    pair.a.dropLease();
    pair.a.holdLease(1);
    expect(await within(2000, writing)).toBeUndefined();
  });
});

describe.skipIf(!canMount)(
  `a pair that attaches, detaches or fails over ${NEEDS}`,
  { timeout: 30_000 },
  () => {
    let pair: TestPair;
    const children: ChildProcess[] = [];

    beforeEach(() => {
      pair = new TestPair();
    });
    afterEach(async () => {
      for (const child of children.splice(0)) child.kill("SIGKILL");
      await pair.close();
    });

    const onA = (name: string): string => join(pair.a.tree(), name);
    const onDiskOfB = (name: string): string => join(pair.b.real(), name);

    test("two trees with existing files are resynced and attached together", async () => {
      await pair.open({ trees: 2 });
      pair.a.holdLease(1);
      await unwrap(pair.a.engine.serve({ epoch: 1, ackBy: "none" }));
      await fs.writeFile(join(pair.a.tree(0), "old"), "before");
      await fs.writeFile(join(pair.a.tree(1), "old"), "before too");
      await pair.attach();
      expect(readFileSync(join(pair.b.real(0), "old"), "utf8")).toBe("before");
      expect(readFileSync(join(pair.b.real(1), "old"), "utf8")).toBe("before too");
      await fs.writeFile(join(pair.a.tree(1), "new"), "after");
      expect(readFileSync(join(pair.b.real(1), "new"), "utf8")).toBe("after");
    });

    test("an unacknowledged write waits and is reported, until the primary continues alone", async () => {
      await pair.open({ options: { replTimeoutMs: 300 } });
      await pair.attach();
      pair.relay.pauseReplies();
      const writing = catchFailure(fs.writeFile(onA("f"), "x"));
      expect(await within(200, writing)).toBe("waits");
      await pair.a.waitFor("stalled");
      expect(await within(100, writing)).toBe("waits");
      await unwrap(pair.a.engine.acknowledgeAlone(1));
      expect(await within(2000, writing)).toBeUndefined();
      await fs.writeFile(onA("g"), "alone");
      expect(existsSync(onDiskOfB("g"))).toBe(false);
    });

    test("nothing is mounted if a <tocheck> path is missing", async () => {
      const path = pair.a.tree();
      await fs.mkdir(path, { recursive: true });
      const trees = [{ path, notReplicated: [], toCheck: ["etc/mounted"] }];
      const opening = pair.open({ options: { trees } });
      await expect(opening).rejects.toThrow("etc/mounted is missing: is the data disk");
      expect(readFileSync("/proc/self/mountinfo", "utf8")).not.toContain(path);
      await fs.mkdir(join(path, "etc/mounted"), { recursive: true });
      const again = newReplicationEngine();
      const listen = { host: "127.0.0.1", port: 0 };
      const options = { moduleId: "test", nodeId: "node1", trees, listen };
      const leaseCell = pair.a.cell.buffer;
      const opened = await again.open({ ...options, leaseCell, stateDirectory: pair.folder });
      expect(opened).toMatchObject({ ok: true });
      await again.close({ lazy: true });
    });

    test("with sync=fsync a write does not wait for the peer; an fsync after it does", async () => {
      await pair.open({ options: { syncMode: "fsync" } });
      await pair.attach();
      const file = await fs.open(onA("f"), "w");
      pair.relay.pauseReplies();
      expect(await within(2000, file.write("not flushed yet"))).not.toBe("waits");
      const syncing = file.datasync().then(() => "done");
      expect(await within(300, syncing)).toBe("waits");
      const naming = catchFailure(fs.mkdir(onA("d")));
      expect(await within(100, naming)).toBe("waits");
      pair.relay.heal();
      pair.relay.cut({ refuse: false });
      expect(await within(5000, syncing)).toBe("done");
      await naming;
      expect(readFileSync(onDiskOfB("f"), "utf8")).toBe("not flushed yet");
      await file.close();
    });

    test("an unreachable peer is detached after the timeout, and writes keep waiting", async () => {
      await pair.open({ options: { replTimeoutMs: 300 } });
      await pair.attach();
      pair.relay.cut({ refuse: true });
      const writing = catchFailure(fs.writeFile(onA("f"), "x"));
      await pair.a.waitFor("detached");
      expect(await within(200, writing)).toBe("waits");
      await pair.b.waitFor("detached");
      pair.relay.heal();
      await unwrap(pair.a.engine.acknowledgeAlone(1));
      await writing;
      pair.a.events.length = 0;
      await unwrap(pair.a.engine.startResync({ epoch: 1 }));
      await pair.a.waitFor("attached");
      expect(readFileSync(onDiskOfB("f"), "utf8")).toBe("x");
    });

    test("a peer whose port is closed is reported as unreachable", async () => {
      await pair.open({ options: { replTimeoutMs: 300 } });
      await pair.attach();
      const port = await freePort("tcp");
      pair.a.engine.setPeer([{ host: "127.0.0.1", port }]);
      pair.relay.cut({ refuse: true });
      expect(await pair.a.waitFor("detached")).toMatchObject({ isUnreachable: true });
    });

    test("after a vote for a newer epoch nothing of the old one is applied", async () => {
      await pair.open({ options: { replTimeoutMs: 300 } });
      await pair.attach();
      await fs.writeFile(onA("f"), "old epoch");
      await unwrap(pair.b.engine.refuseBelow(2));
      const writing = catchFailure(fs.writeFile(onA("late"), "x"));
      await pair.a.waitFor("peerRefused");
      expect(await within(200, writing)).toBe("waits");
      expect(existsSync(onDiskOfB("late"))).toBe(false);
      expect(await pair.b.engine.follow({ epoch: 1 })).toMatchObject({
        ok: false,
        error: { kind: "staleEpoch", epoch: 1, known: 2 },
      });
    });

    test("a resync changes nothing until the secondary admits it", async () => {
      await fs.mkdir(pair.b.tree(), { recursive: true });
      await fs.writeFile(join(pair.b.tree(), "mine"), "precious");
      await pair.open();
      pair.b.acceptsResync = false;
      pair.a.holdLease(1);
      await unwrap(pair.a.engine.serve({ epoch: 1, ackBy: "none" }));
      await unwrap(pair.b.engine.follow({ epoch: 1 }));
      await fs.writeFile(onA("theirs"), "x");
      await unwrap(pair.a.engine.startResync({ epoch: 1 }));
      const request = await pair.b.waitFor("resyncAsked");
      expect(readFileSync(onDiskOfB("mine"), "utf8")).toBe("precious");
      expect(existsSync(onDiskOfB("theirs"))).toBe(false);
      if (request.kind === "resyncAsked") pair.b.engine.admitResync(request.attachmentId, false);
      await pair.a.waitFor("attached");
      expect(existsSync(onDiskOfB("mine"))).toBe(false);
      // The first resync sets aside the files that the directory had before.
      const aside = await fs.readdir(join(pair.b.folder, "state", "aside"), { recursive: true });
      expect(aside.some((name) => name.endsWith("mine"))).toBe(true);
    });

    test("the files of a diverged history are set aside, although the copy was in sync before", async () => {
      await pair.open({ options: { replTimeoutMs: 200 } });
      await pair.attach();
      await fs.writeFile(onA("f"), "of both");
      pair.relay.cut({ refuse: true });
      await pair.a.waitFor("detached");
      pair.relay.heal();
      await unwrap(pair.a.engine.acknowledgeAlone(1));
      // Simulates writes that B made as primary of a diverged history.
      await fs.writeFile(onDiskOfB("f"), "of b alone");
      await fs.writeFile(onDiskOfB("new"), "of b alone");
      pair.b.isForeign = true;
      pair.a.events.length = 0;
      await unwrap(pair.a.engine.startResync({ epoch: 1 }));
      await pair.a.waitFor("attached");
      expect(readFileSync(onDiskOfB("f"), "utf8")).toBe("of both");
      const aside = join(pair.b.folder, "state", "aside");
      const kept = await fs.readdir(aside, { recursive: true, withFileTypes: true });
      expect(kept.map(({ name }) => name)).toContain("LOST-WRITES");
      const bookkeeping = ["LIST", "1.path", "LOST-WRITES"];
      const files = kept.filter((entry) => entry.isFile() && !bookkeeping.includes(entry.name));
      const texts = files.map((entry) => readFileSync(join(entry.parentPath, entry.name), "utf8"));
      expect(texts).toEqual(["of b alone", "of b alone"]);
    });

    test("copies stay equal through a resync under load and short disconnects", async () => {
      await pair.open();
      pair.a.holdLease(1);
      await unwrap(pair.a.engine.serve({ epoch: 1, ackBy: "none" }));
      // The shell runs a trap only between commands, so no `mv` outlives it and changes the tree after the flush.
      const script = `trap exit TERM; cd ${pair.a.tree()} && i=0; while :; do i=$((i+1)); echo $i >> log;
      echo $i > f$((i%50)); mkdir -p d$((i%20)); mv f$((i%50)) d$((i%20))/ 2>/dev/null; done`;
      const writer = spawn("sh", ["-c", script], { stdio: "ignore" });
      children.push(writer);
      await until(() => existsSync(join(pair.a.real(), "d19")));
      await pair.attach();
      // Operations in flight at each disconnect must be applied exactly once.
      for (let cuts = 0; cuts < 5; cuts += 1) {
        const { size } = await fs.stat(onA("log"));
        pair.relay.cut({ refuse: false });
        await until(() => readFileSync(onDiskOfB("log")).length > size);
      }
      writer.kill("SIGTERM");
      await once(writer, "exit");
      await unwrap(pair.a.engine.flush());
      expect(pair.a.events.map((event) => event.kind)).not.toContain("detached");
      expect(pair.differences()).toEqual([]);
    });

    test("an operation that the secondary cannot apply detaches it", async () => {
      await pair.open();
      await pair.attach();
      await fs.writeFile(onA("f"), "x");
      // The file is removed beneath the mount, so the replicated unlink fails.
      await fs.unlink(onDiskOfB("f"));
      const unlinking = catchFailure(fs.unlink(onA("f")));
      expect(await pair.b.waitFor("localFault")).toMatchObject({ errno: 2 });
      expect(await pair.a.waitFor("peerFault")).toMatchObject({ errno: 2 });
      expect(await within(100, unlinking)).toBe("waits");
      await unwrap(pair.a.engine.acknowledgeAlone(1));
      expect(await within(2000, unlinking)).toBeUndefined();
    });

    test("a graceful close flushes and unmounts", async () => {
      await pair.open();
      await pair.attach();
      await fs.writeFile(onA("f"), "x");
      await unwrap(pair.a.engine.flush());
      await pair.a.engine.close({ lazy: false });
      expect(await fs.readFile(onA("f"), "utf8")).toBe("x");
      const mounts = readFileSync("/proc/self/mountinfo", "utf8");
      expect(mounts).not.toContain(pair.a.tree());
    });
  },
);

describe("a module that replicates nothing", () => {
  test("still attaches a secondary", async () => {
    const pair = new TestPair();
    try {
      await pair.open({ trees: 0 });
      await pair.attach();
      await unwrap(pair.a.engine.requirePeer(1));
    } finally {
      await pair.close();
    }
  });
});
