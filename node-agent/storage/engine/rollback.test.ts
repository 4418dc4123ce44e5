import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { bound, cases, EXTRA } from "#model/testing/length.ts";
import { readRollbackState, rollbackStatePath } from "../change-log/rollback-state.ts";
import { ASIDE_FOLDER } from "../exclusions.ts";
import { readOfflineChanges } from "../offline-changes/changes-file.ts";
import { readMountRecord } from "../offline-changes/mount-record.ts";
import { rollBack } from "../rollback/roll-back.ts";
import {
  changeRandomly,
  digestAt,
  hasModernOverlay,
  LoopDisk,
  MIB,
  mountOverlay,
} from "./testing/disk-changes.ts";
import { canMount, TestPair, unwrap } from "./testing/pair.ts";

const LIMIT = { timeout: bound(180_000) };
const WAIT = { timeout: 60_000, interval: 10 };

let pair: TestPair;
let disk: { unmount(): void; cutPower?(): void } | null;

const stateDirectory = (): string => join(pair.b.folder, "state");
const rollbackState = () => readRollbackState(stateDirectory());
const stores = (): string[] => fs.globSync("fallback*", { cwd: join(pair.b.real(), ASIDE_FOLDER) });
/** Random, because `resyncPartly` counts the bytes on the wire. */
const writeTable = (mib: number): Promise<void> =>
  fs.promises.writeFile(join(pair.a.tree(), "untouched/table"), randomBytes(mib * MIB), {
    flag: fs.constants.O_CREAT | fs.constants.O_WRONLY,
  });

/** Leaves `b` out of sync, and returns the digest of its copy. */
async function fallBehind(seed: number, steps: number, tableMib: number): Promise<string> {
  fs.mkdirSync(pair.a.tree(), { recursive: true });
  await changeRandomly(pair.a.tree(), seed, steps);
  await writeTable(tableMib);
  await pair.open();
  await pair.attach();
  await unwrap(pair.a.engine.flush());
  await unwrap(pair.a.engine.acknowledgeAlone(1));
  await writeTable(tableMib);
  return digestAt(pair.b.real());
}

async function startResync(): Promise<void> {
  await unwrap(pair.b.engine.follow({ epoch: 1 }));
  await unwrap(pair.a.engine.startResync({ epoch: 1 }));
  pair.a.events.length = 0;
}

/** Runs a resync into its backfill and holds it there, while the live stream carries `steps` changes. */
async function resyncPartly(seed: number, steps: number): Promise<void> {
  await fs.promises.writeFile(join(pair.a.tree(), `untouched/new-${seed}`), randomBytes(2 * MIB));
  await startResync();
  let backfilledBytes = 0;
  pair.relay.onForward = (bytes) => {
    const last = pair.a.events.findLast((event) => event.kind === "resyncProgress");
    if (last?.progress.phase === "backfilling") backfilledBytes += bytes.length;
    if (backfilledBytes > MIB) pair.relay.pauseNewestReplies();
    return bytes;
  };
  await expect.poll(() => backfilledBytes, WAIT).toBeGreaterThan(MIB);
  pair.relay.onForward = (bytes) => bytes;
  await changeRandomly(pair.a.tree(), seed, steps);
  const sentinel = `untouched/done-${seed}`;
  await fs.promises.writeFile(join(pair.a.tree(), sentinel), "");
  await expect.poll(() => fs.existsSync(join(pair.b.real(), sentinel)), WAIT).toBe(true);
}

/** The worst case: every changed file has reached the disk, and the undo log only if it was flushed. */
function cutPower(): void {
  const files = ["-name", ASIDE_FOLDER, "-prune", "-o", "-type", "f,d"];
  execFileSync("find", [pair.b.tree(), ...files, "-exec", "sync", "{}", "+"]);
  disk?.cutPower?.();
}

/** False if the rollback had fewer steps. */
function interruptRollback(afterSteps: number): boolean {
  const state = rollbackState();
  if (state === null || state.kind === "none") throw new Error(JSON.stringify(state));
  let steps = 0;
  const copy = { stateDirectory: stateDirectory(), rootFds: [pair.b.rootFd()] };
  expect(() =>
    rollBack(copy, state, () => {
      if (++steps > afterSteps || rollbackState()?.kind === "restored")
        throw new Error("interrupted");
    }),
  ).toThrow("interrupted");
  return rollbackState()?.kind === "restoring";
}

async function restartTarget(whileOff: () => void = () => {}): Promise<void> {
  pair.a.engine.cancelResync();
  await pair.b.close();
  pair.relay.cut({ refuse: false });
  whileOff();
  await pair.reopen("b");
}

const SCENARIOS = Array.from({ length: cases(2) }, (_, seed) => ({
  seed,
  // A copy of another history gets a full resync, which sets files aside.
  resync: seed % 2 === 0 ? "delta" : "full",
  type:
    [1, 2].includes(seed % 4) && fs.existsSync("/sbin/mkfs.xfs")
      ? ("xfs" as const)
      : ("ext4" as const),
}));

describe.skipIf(!canMount)("the rollback log of a resync (needs root)", LIMIT, () => {
  beforeEach(() => {
    pair = new TestPair();
    disk = null;
  });

  afterEach(async () => {
    await pair.b.close();
    disk?.unmount();
    await pair.close();
  });

  test.each(SCENARIOS)(
    "survives power cuts in a $resync resync and its rollback on $type (seed $seed)",
    async ({ seed, resync, type }) => {
      disk = new LoopDisk(pair.b.tree(), type, 512);
      const consistent = await fallBehind(seed, 300, 4);
      pair.b.isForeign = resync === "full";
      for (const attempt of [1, 2]) {
        await changeRandomly(pair.a.tree(), 100 * seed + attempt, 150);
        await resyncPartly(100 * seed + 10 + attempt, 100);
        await restartTarget(cutPower);
        expect(rollbackState()).toMatchObject({ kind: "kept" });
      }
      expect(digestAt(pair.b.real())).not.toBe(consistent);
      for (let round = 1; interruptRollback(90 * round + seed); round += 1) {
        if (round === 2 + (seed % 7)) await restartTarget(cutPower);
      }
      await pair.promote();
      expect(digestAt(pair.b.tree())).toBe(consistent);
      expect([rollbackState(), stores()]).toEqual([null, []]);
    },
  );

  test("is restored by a promotion during the resync, and the old primary can then rejoin", async () => {
    if (hasModernOverlay) disk = mountOverlay(pair.b.folder);
    const consistent = await fallBehind(1, 100, 4);
    await resyncPartly(2, 100);
    await pair.promote();
    expect(digestAt(pair.b.tree())).toBe(consistent);
    await pair.a.close();
    await pair.rejoinAsSecondary();
    await unwrap(pair.b.engine.flush());
    expect(pair.differences()).toEqual([]);
    expect(fs.readdirSync(join(pair.a.folder, "state")).join()).not.toContain("fallback");
  });

  test("restores a set-aside directory, whose files then count as unchanged", EXTRA, async () => {
    const folder = join(pair.a.tree(), "folder");
    fs.mkdirSync(folder, { recursive: true });
    fs.writeFileSync(join(folder, "file"), "old");
    const consistent = await fallBehind(1, 0, 4);
    await fs.promises.rm(folder, { recursive: true });
    pair.b.isForeign = true;
    await resyncPartly(2, 0);
    await restartTarget();
    interruptRollback(Number.POSITIVE_INFINITY);
    await restartTarget();
    expect(rollbackState()).toMatchObject({ kind: "restored" });
    expect(readOfflineChanges(stateDirectory())?.isChanged).toBe(false);
    await pair.promote();
    expect(digestAt(pair.b.tree())).toBe(consistent);
  });

  test("restores the holes that the resync had filled", EXTRA, async () => {
    disk = new LoopDisk(pair.b.tree(), "ext4", 64);
    const image = join(pair.a.tree(), "image");
    fs.mkdirSync(pair.a.tree(), { recursive: true });
    fs.writeFileSync(image, "header");
    fs.truncateSync(image, 4 * MIB);
    const consistent = await fallBehind(1, 0, 4);
    await resyncPartly(2, 0);
    await fs.promises.writeFile(image, randomBytes(4 * MIB), { flag: "r+" });
    const usedBytes = (): number => fs.statSync(join(pair.b.real(), "image")).blocks * 512;
    await expect.poll(usedBytes, WAIT).toBeGreaterThanOrEqual(4 * MIB);
    await pair.promote();
    expect(digestAt(pair.b.tree())).toBe(consistent);
    expect(usedBytes()).toBeLessThan(16 * 1024);
  });

  test("survives a crash at which the mount record was out of date", EXTRA, async () => {
    const consistent = await fallBehind(1, 0, 4);
    const lastSeenMs = Date.now() - 1000;
    await resyncPartly(2, 0);
    await restartTarget(() => {
      const mountRecord = { ...readMountRecord(stateDirectory()), lastSeenMs, closedMs: null };
      fs.writeFileSync(join(stateDirectory(), "coverage"), JSON.stringify(mountRecord));
    });
    await pair.promote();
    expect(digestAt(pair.b.tree())).toBe(consistent);
  });

  test("is discarded when the disk is full, and the resync continues", async () => {
    disk = new LoopDisk(pair.b.tree(), "ext4", 48);
    await fallBehind(1, 0, 24);
    await resyncPartly(2, 0);
    expect(rollbackState()).toMatchObject({ kind: "kept" });
    await writeTable(24);
    await expect
      .poll(rollbackState, WAIT)
      .toEqual({ kind: "none", why: "the data disk is nearly full" });
    pair.relay.heal();
    await pair.a.waitFor("attached", WAIT.timeout);
    await unwrap(pair.a.engine.requirePeer(1));
    await unwrap(pair.a.engine.flush());
    expect([pair.differences(), rollbackState(), stores()]).toEqual([[], null, []]);
  });

  test("is not applied if it is damaged, or over an operator's changes", async () => {
    await fallBehind(1, 0, 4);
    await resyncPartly(2, 0);
    await restartTarget();
    const mixed = digestAt(pair.b.real());
    for (const journal of fs.globSync(join(stateDirectory(), "*/*.journal")))
      fs.truncateSync(journal, 100);
    await expect(pair.promote()).rejects.toThrow(
      `damaged); to serve the inconsistent copy instead, delete ${rollbackStatePath(stateDirectory())}`,
    );
    expect(digestAt(pair.b.real())).toBe(mixed);
    const table = join(pair.b.tree(), "untouched/table");
    await restartTarget(() => fs.writeFileSync(table, "by hand"));
    expect(rollbackState()).toEqual({
      kind: "none",
      why: "the copy was changed outside the resync",
    });
    await pair.promote();
    expect(fs.readFileSync(table, "utf8")).toBe("by hand");
  });
});
