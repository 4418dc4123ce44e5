import { spawn } from "node:child_process";
import { once } from "node:events";
import { promises as fs, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { canMount, TestPair, unwrap } from "./testing/pair.ts";
import { randomCommands } from "./testing/random-commands.ts";

const OPTIONS = {
  options: { syncMode: "disk", replTimeoutMs: 60_000, durablePointMs: 3_600_000 },
} as const;
/** For showing that a call does not return. A slow machine only makes that more likely. */
const BLOCKED_MS = 300;
const FIRST_SEED = Number(process.env["MIRRORFARM_SEED"] ?? 1);
const CRASHES = Number(process.env["MIRRORFARM_ROUNDS"] || 1);

/** Resolves when the script has ended, whatever its status. A synchronous call would deadlock. */
async function shell(folder: string, script: string): Promise<void> {
  const line = `[ -d "$1" ] || mkdir -p "$1"; cd "$1" || exit\n${script}`;
  await once(spawn("sh", ["-c", line, "sh", folder], { stdio: "ignore" }), "exit");
}

const isBlocked = (call: Promise<unknown>): Promise<boolean> =>
  Promise.race([call.then(() => false), sleep(BLOCKED_MS, true)]);

/** Scripts for before the nodes are in sync, while they are, and after the link has been cut. */
type Scenario = {
  readonly beforeSync: string;
  readonly whileInSync: string;
  readonly unsent: string;
};

describe.skipIf(!canMount)('sync="disk" (needs root and FUSE)', { timeout: 120_000 }, () => {
  let pair: TestPair;
  const mounted = (name: string): string => join(pair.a.tree(), name);
  const onPeer = (name: string): string => readFileSync(join(pair.b.real(), name), "utf8");

  beforeEach(() => {
    pair = new TestPair();
  });
  afterEach(async () => {
    await pair.close();
  });

  /** Also writes a first file, so later changes in the root directory need no write intent. */
  async function attach(): Promise<void> {
    await pair.open(OPTIONS);
    await pair.attach();
    await fs.writeFile(mounted("first"), "");
  }

  test("only fsync waits for the peer, which then also has the file's parent directories", async () => {
    await attach();
    pair.relay.cut({ refuse: true });
    await fs.mkdir(mounted("new/below"), { recursive: true });
    const file = await fs.open(mounted("new/below/draft"), "w");
    await file.write("content");
    await file.chmod(0o600);
    await fs.rename(mounted("new/below/draft"), mounted("new/below/final"));
    await fs.unlink(mounted("first"));
    const synced = file.sync();
    expect(await isBlocked(synced)).toBe(true);
    pair.relay.heal();
    await synced;
    expect(onPeer("new/below/final")).toBe("content");
    await file.close();
  });

  test("an fsync does not join a flush that began before its directory was renamed", async () => {
    await attach();
    await fs.mkdir(mounted("before"));
    const file = await fs.open(mounted("before/log"), "w");
    for (let commit = 0; commit < 3; commit += 1) {
      await file.write("x");
      await file.datasync();
    }
    // Starts a flush, because an fdatasync has followed every write so far.
    await file.write("y");
    await unwrap(pair.a.engine.flush());
    await fs.rename(mounted("before"), mounted("after"));
    pair.relay.cut({ refuse: true });
    const synced = file.datasync();
    expect(await isBlocked(synced)).toBe(true);
    pair.relay.heal();
    await synced;
    expect(onPeer("after/log")).toBe("xxxy");
    await file.close();
  });

  test("changes reach the peer without an fsync", async () => {
    await attach();
    await shell(pair.a.tree(), await randomCommands(FIRST_SEED, 200));
    await fs.writeFile(mounted("large"), Buffer.alloc(40 * 1024 * 1024, "large"));
    await expect.poll(() => pair.differences(), { timeout: 30_000 }).toEqual([]);
  });

  test.each(["switchover", "stop"])("a %s loses nothing that is still unsent", async (how) => {
    await attach();
    pair.relay.cut({ refuse: true });
    await fs.writeFile(mounted("unsent"), "kept");
    pair.a.engine.fence();
    const leaving =
      how === "stop" ? pair.a.engine.close({ lazy: false }) : unwrap(pair.a.engine.flush());
    await sleep(BLOCKED_MS);
    pair.relay.heal();
    await leaving;
    expect(onPeer("unsent")).toBe("kept");
  });

  test("a fenced primary accepts no write", async () => {
    await attach();
    const file = await fs.open(mounted("first"), "r+");
    pair.a.dropLease();
    const written = file.write("late");
    expect(await isBlocked(written)).toBe(true);
    pair.a.holdLease(1);
    await written;
    await file.close();
  });

  test("after the peer failed to apply a change, calls wait until it has left the in-sync set", async () => {
    await attach();
    const file = await fs.open(mounted("first"), "r+");
    writeFileSync(join(pair.b.real(), "taken"), "");
    await fs.symlink("nowhere", mounted("taken"));
    await pair.a.waitFor("peerFault");
    const calls = [file.sync(), fs.mkdir(mounted("later"))];
    expect(await isBlocked(Promise.race(calls))).toBe(true);
    await unwrap(pair.a.engine.acknowledgeAlone(1));
    await Promise.all(calls);
    await file.close();
  });

  test("writes wait once the peer is 32 MiB behind", EXTRA, async () => {
    await attach();
    // A new file waits once for the activity log when it becomes large.
    await fs.truncate(mounted("first"), 5 * 1024 * 1024);
    pair.relay.cut({ refuse: true });
    const written = fs.writeFile(mounted("first"), Buffer.alloc(48 * 1024 * 1024, "x"));
    const size = () => statSync(join(pair.a.real(), "first")).size / 1024 / 1024;
    await expect.poll(size, { timeout: 30_000 }).toBeGreaterThan(30);
    expect(await isBlocked(written)).toBe(true);
    expect(size()).toBeLessThan(34);
    pair.relay.heal();
    await written;
  });

  /** The primary loses power with unsent changes and without its unflushed change log, then returns. */
  async function crashWith(scenarios: readonly Scenario[], cachesWrites = false): Promise<void> {
    const run = (phase: "beforeSync" | "whileInSync") =>
      Promise.all(scenarios.map((scenario, at) => shell(mounted(`${at}`), scenario[phase])));
    await run("beforeSync");
    await pair.open({ options: { ...OPTIONS.options, cachesWrites } });
    await pair.attach();
    const logPath = join(pair.a.folder, "state", "changes");
    const flushedLog = readFileSync(logPath);
    await run("whileInSync");
    await unwrap(pair.a.engine.flush());
    pair.relay.cut({ refuse: true });
    // Use a descriptor, so that a late script cannot reach the directory beneath the mount.
    const root = await fs.open(pair.a.tree());
    const folderOf = (at: number) => `/proc/${process.pid}/fd/${root.fd}/${at}`;
    const unsent = Promise.all(
      scenarios.map((scenario, at) => shell(folderOf(at), scenario.unsent)),
    );
    const backlog = async () => (await pair.a.engine.metrics())?.operationsUnacknowledged;
    await expect.poll(backlog, { timeout: 30_000 }).toBeGreaterThan(0);
    await Promise.race([unsent, sleep(1500)]);
    await pair.a.close();
    await unsent;
    await root.close();
    writeFileSync(logPath, flushedLog);
    await pair.promote();
    await pair.rejoinAsSecondary();
    const reports = pair.b.events.filter((event) => event.kind === "resyncProgress");
    expect(reports.at(-1)?.progress.comparison?.kind).toBe("delta");
    expect(pair.differences()).toEqual([]);
  }

  test("a delta resync finds unsent changes under reused names", async () => {
    const beforeSync = "echo old > a; echo other > b; mkdir d e; echo old > d/a; echo other > e/a";
    await crashWith(
      [
        "rm a; echo new > a",
        "rm a; mv b a",
        "rm a; ln b a",
        "mv a c; mv b a; mv c b",
        "mv d f; mv e d; mv f e",
        "mv d f; mkdir d; echo new > d/a",
      ].map((unsent) => ({ beforeSync, whileInSync: "echo > announced", unsent })),
    );
  });

  const seeds = Array.from({ length: CRASHES }, (_, at) => FIRST_SEED + at);

  test.each(seeds.flatMap((seed) => [false, true].map((isCached) => [seed, isCached] as const)))(
    "a delta resync finds random unsent changes, seed %i, writeback cache %s",
    async (seed, isCached) => {
      await crashWith(
        await Promise.all(
          Array.from({ length: 12 }, async (_, at) => ({
            beforeSync: `mkdir d e; ${await randomCommands(seed * 100 + at, 40)}`,
            whileInSync: `echo > announced; ${await randomCommands(seed * 100 + at + 20, at * 4)}`,
            unsent: `echo > unsent; ${await randomCommands(seed * 100 + at + 40, 20)}`,
          })),
        ),
        isCached,
      );
    },
  );
});
