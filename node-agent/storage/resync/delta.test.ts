import { randomBytes } from "node:crypto";
import * as fs from "node:fs";
import { join } from "node:path";
import { afterAll, beforeEach, describe, expect, test } from "vitest";
import { ChangeRecord, RECORD_LIMITS } from "#model/replication/change-record.ts";
import { planResync } from "#model/replication/decide-resync.ts";
import { DirtySet, type DirtySnapshot, NOTHING } from "#model/replication/dirty-set.ts";
import { cases } from "#model/testing/length.ts";
import { fc } from "#model/testing/random-cases.ts";
import { memoryFolder } from "../../platform/testing/memory-folder.ts";
import { inodeKeyOf } from "./testing/inode-key.ts";
import { Pair, type PairOutcome } from "./testing/pair.ts";
import { RandomWriter } from "./testing/random-writer.ts";

const pair = new Pair({ inMemory: true });
afterAll(() => pair.close());
beforeEach(() => pair.empty());

const POINT = "attachment:0";
const seeds = fc.integer({ min: 0, max: 2 ** 31 });

/** Resyncs two copies that were equal at `POINT`, given each node's changes since then. */
function resync(
  record: ChangeRecord,
  targetChanges: DirtySnapshot = NOTHING,
): Promise<PairOutcome> {
  return pair.run({
    record: { kind: "record", point: POINT, hot: targetChanges },
    dataThread: { plan: (target) => planResync(record, target) },
  });
}

function recordOf(): ChangeRecord {
  const record = new ChangeRecord("");
  record.begin(POINT);
  return record;
}

function changeRandomly(steps: number, ...options: ConstructorParameters<typeof RandomWriter>) {
  const writer = new RandomWriter(...options);
  writer.steps(steps);
  writer.close();
}

/** Creates many unchanged files, with one unrecorded difference that a delta must not find. */
function createUntouchedTree(): void {
  for (const root of [pair.source, pair.target]) {
    for (let directory = 0; directory < 20; directory += 1) {
      const path = join(root, "untouched", `${directory}`);
      fs.mkdirSync(path, { recursive: true });
      for (let name = 0; name < 20; name += 1) {
        fs.writeFileSync(join(path, `${name}`), "same");
        fs.utimesSync(join(path, `${name}`), 1, 1);
      }
      fs.utimesSync(path, 1, 1);
    }
    fs.utimesSync(join(root, "untouched"), 1, 1);
  }
  fs.writeFileSync(join(pair.target, "untouched/7/7"), "trap");
}

/** Asserts that the unrecorded difference remains, and then removes it. */
function expectUntouched(): void {
  const canary = join(pair.target, "untouched/7/7");
  expect(fs.readFileSync(canary, "utf8")).toBe("trap");
  fs.writeFileSync(canary, "same");
  fs.utimesSync(canary, 1, 1);
}

describe("a delta resync", () => {
  test("completes a target that has only some of the changes, without comparing unchanged files", async () => {
    await fc.assert(
      fc.property(seeds, fc.nat(60), async (seed, targetSteps) => {
        pair.empty();
        for (const root of [pair.source, pair.target]) changeRandomly(80, root, seed);
        expect(await pair.run()).toMatchObject({ source: { ok: true }, target: { ok: true } });
        createUntouchedTree();
        const record = recordOf();
        changeRandomly(60, pair.source, seed + 1, record);
        // The copy got a part of the same changes before its node died.
        changeRandomly(targetSteps, pair.target, seed + 1);
        fs.rmSync(join(pair.target, "a"), { recursive: true, force: true });
        record.changedDirectory(0, Buffer.from(""));
        const outcome = await resync(record);
        expect(outcome).toMatchObject({ source: { ok: true }, target: { ok: true } });
        expect(outcome).toMatchObject({ source: { value: { comparison: { kind: "delta" } } } });
        expectUntouched();
        expect(pair.differences()).toEqual([]);
      }),
      { numRuns: cases(20) },
    );
  });

  describe("when the record covers more than the actual change", () => {
    const PAGE_BYTES = 4096;
    const FILE_BYTES = 16 * 1024 * 1024;

    /** The bytes sent after `change` when the whole file is dirty, as after a primary's crash. */
    async function sentAfter(change: (fd: number) => void): Promise<number> {
      const path = join(pair.source, "table");
      fs.writeFileSync(path, randomBytes(FILE_BYTES));
      await pair.run();
      const fd = fs.openSync(path, "r+");
      change(fd);
      fs.closeSync(fd);
      const record = recordOf();
      record.changedFile(0, Buffer.from("table"), { inode: inodeKeyOf(fs.statSync(path)) });
      const { source } = await resync(record);
      expect(pair.differences()).toEqual([]);
      return source.ok ? source.value.bytesSent : Number.NaN;
    }

    test("sends only the differing pages, plus hashes", async () => {
      const pages = 100;
      const sent = await sentAfter((fd) => {
        for (let page = 0; page < pages; page += 1) {
          fs.writeSync(fd, randomBytes(PAGE_BYTES), 0, PAGE_BYTES, page * 37 * PAGE_BYTES);
        }
      });
      expect(sent / (pages * PAGE_BYTES)).toBeLessThan(1.5);
    });

    test("sends little more than the size of a completely rewritten file", async () => {
      const sent = await sentAfter((fd) => fs.writeSync(fd, randomBytes(FILE_BYTES - 1000)));
      expect(sent / FILE_BYTES).toBeLessThan(1.02);
    });

    test("leaves no hole where zeros were appended", async () => {
      const tail = Buffer.alloc(50 * PAGE_BYTES);
      await sentAfter((fd) => fs.ftruncateSync(fd, FILE_BYTES - PAGE_BYTES));
      fs.appendFileSync(join(pair.source, "table"), tail);
      const record = recordOf();
      record.changedSubtree(0, Buffer.from("table"));
      await resync(record);
      const { blocks, size } = fs.statSync(join(pair.target, "table"));
      expect(size).toBe(FILE_BYTES - PAGE_BYTES + tail.length);
      expect(blocks * 512).toBeGreaterThanOrEqual(size);
    });
  });

  test("reverts the returning node's unreplicated changes", async () => {
    await fc.assert(
      fc.property(seeds, async (seed) => {
        pair.empty();
        changeRandomly(80, pair.source, seed);
        expect(await pair.run()).toMatchObject({ source: { ok: true }, target: { ok: true } });
        createUntouchedTree();
        const targetChanges = new DirtySet(RECORD_LIMITS);
        const record = recordOf();
        changeRandomly(25, pair.source, seed + pair.source.length, record);
        changeRandomly(25, pair.target, seed + pair.target.length, targetChanges);
        const outcome = await resync(record, targetChanges.snapshot());
        expect(outcome).toMatchObject({ source: { ok: true }, target: { ok: true } });
        expect(outcome).toMatchObject({ source: { value: { comparison: { kind: "delta" } } } });
        expectUntouched();
        expect(pair.differences()).toEqual([]);
      }),
      { numRuns: cases(20) },
    );
  });

  test("compares and sends only the written ranges", async ({ skip }) => {
    skip(memoryFolder() !== "/dev/shm", "needs 512 MiB in /dev/shm");
    const big = Buffer.alloc(64 * 1024 * 1024, 7);
    for (const root of [pair.source, pair.target]) {
      fs.writeFileSync(join(root, "database"), big);
      fs.utimesSync(join(root, "database"), 1, 1);
    }
    const record = recordOf();
    const fd = fs.openSync(join(pair.source, "database"), "r+");
    const inode = inodeKeyOf(fs.fstatSync(fd));
    for (let at = 0; at < 200; at += 1) {
      const offsetBytes = Math.floor((at * 300_000) / 4096) * 4096;
      fs.writeSync(fd, Buffer.alloc(4096, at), 0, 4096, offsetBytes);
      record.changedFile(0, Buffer.from("database"), { inode, offsetBytes, lengthBytes: 4096 });
    }
    fs.closeSync(fd);
    const { source } = await resync(record);
    if (!source.ok) throw new Error(JSON.stringify(source.error));
    expect(source.value.comparison?.kind).toBe("delta");
    expect(pair.differences()).toEqual([]);
    const changed = 200 * 4096;
    expect(source.value.bytesSent).toBeLessThan(1.1 * changed);
    expect(source.value.bytesChecked).toBe(changed);
  });

  test("does not change a file that is hard-linked to a changed name only on the target", async () => {
    for (const root of [pair.source, pair.target]) {
      fs.mkdirSync(join(root, "untouched"));
      fs.writeFileSync(join(root, "untouched/kept"), "old!");
      fs.linkSync(join(root, "untouched/kept"), join(root, "replaced"));
      fs.writeFileSync(join(root, "twin"), "twin");
      for (const name of ["untouched/kept", "untouched"]) fs.utimesSync(join(root, name), 1, 1);
    }
    const record = recordOf();
    fs.rmSync(join(pair.source, "replaced"));
    fs.linkSync(join(pair.source, "twin"), join(pair.source, "replaced"));
    record.changedDirectory(0, Buffer.from(""));
    record.changedSubtree(0, Buffer.from("replaced"));
    const outcome = await resync(record);
    expect(outcome).toMatchObject({ source: { value: { comparison: { kind: "delta" } } } });
    expect(fs.readFileSync(join(pair.target, "untouched/kept"), "utf8")).toBe("old!");
    expect(pair.differences()).toEqual([]);
  });

  test("does not resend content after several renames", async () => {
    for (const root of [pair.source, pair.target]) {
      fs.mkdirSync(join(root, "d/deep"), { recursive: true });
      for (let name = 0; name < 20; name += 1) {
        fs.writeFileSync(join(root, `d/deep/${name}`), Buffer.alloc(200_000, name));
        fs.utimesSync(join(root, `d/deep/${name}`), 1, 1);
      }
      fs.mkdirSync(join(root, "e"));
    }
    const record = recordOf();
    const move = (from: string, to: string): void => {
      fs.renameSync(join(pair.source, from), join(pair.source, to));
      for (const path of [from, to]) {
        record.changedDirectory(0, Buffer.from(path.slice(0, Math.max(0, path.lastIndexOf("/")))));
      }
      record.renamed(0, Buffer.from(from), Buffer.from(to));
      record.changedSubtree(0, Buffer.from(to));
    };
    move("d/deep", "e/deep");
    move("e/deep/3", "three");
    move("e/deep", "f");
    // A new directory with the old name, which must not be mistaken for the moved one.
    fs.mkdirSync(join(pair.source, "e/deep"));
    record.changedSubtree(0, Buffer.from("e/deep"));
    const { source } = await resync(record);
    expect(source).toMatchObject({ ok: true, value: { comparison: { kind: "delta" } } });
    expect(pair.differences()).toEqual([]);
    expect(source.ok && source.value.bytesSent).toBeLessThan(50_000);
  });

  test("finds a file under its other name when the one that was written has gone", async () => {
    for (const root of [pair.source, pair.target]) {
      fs.mkdirSync(join(root, "d/e"), { recursive: true });
      fs.writeFileSync(join(root, "first"), "old");
      fs.linkSync(join(root, "first"), join(root, "d/e/second"));
      for (const path of ["first", "d/e", "d"]) fs.utimesSync(join(root, path), 1, 1);
    }
    const record = recordOf();
    const inode = inodeKeyOf(fs.statSync(join(pair.source, "first")));
    fs.writeFileSync(join(pair.source, "first"), "new");
    record.changedFile(0, Buffer.from("first"), { inode });
    // A point in between: the name is lost in the generation after the change.
    record.begin("attachment:5");
    record.lostName(0, inode);
    fs.unlinkSync(join(pair.source, "first"));
    record.changedDirectory(0, Buffer.from(""));
    const { source } = await resync(record);
    expect(source).toMatchObject({ ok: true, value: { comparison: { kind: "delta" } } });
    expect(fs.readFileSync(join(pair.target, "d/e/second"), "utf8")).toBe("new");
    expect(pair.differences()).toEqual([]);
  });

  test("falls back to a full comparison and reports why if the target has no record", async () => {
    createUntouchedTree();
    const record = recordOf();
    const outcome = await pair.run({
      record: { kind: "none", why: "there is no record" },
      dataThread: { plan: (target) => planResync(record, target) },
    });
    expect(outcome).toMatchObject({
      source: { ok: true, value: { comparison: { kind: "full" } } },
    });
    expect(outcome.source.ok && outcome.source.value.comparison?.why).toMatch(/there is no record/);
    expect(pair.differences()).toEqual([]);
  });
});
