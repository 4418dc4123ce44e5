import { promises as fs, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { ComparisonResult } from "#model/contract/status/comparison.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { canMount, type TestNode, TestPair, unwrap } from "../engine/testing/pair.ts";
import { setMtime } from "../tree/metadata.ts";

const NEEDS = "(needs root and FUSE)";
const DATABASE_BYTES = 4 * 1024 * 1024;

// The tests share one pair, and damage accumulates because a comparison repairs nothing.
describe.skipIf(!canMount)(`comparing two copies ${NEEDS}`, { timeout: 60_000 }, () => {
  const pair = new TestPair();
  let isWriting = true;
  let writing: Promise<number> = Promise.resolve(0);

  beforeAll(async () => {
    const tree = pair.a.tree();
    await fs.mkdir(join(tree, "quiet/below"), { recursive: true });
    await fs.mkdir(join(tree, "busy"));
    for (let name = 0; name < 50; name += 1) {
      await fs.writeFile(join(tree, "quiet", `${name}`), Buffer.alloc(2000, name));
    }
    await fs.writeFile(join(tree, "quiet/below/big"), Buffer.alloc(1024 * 1024, 7));
    await fs.writeFile(join(tree, "busy/database"), Buffer.alloc(DATABASE_BYTES, 1));
    await pair.open({ options: { replTimeoutMs: 2000 } });
    await pair.attach();
    writing = write(join(tree, "busy"));
  }, 60_000);
  afterAll(async () => {
    isWriting = false;
    await writing;
    await pair.close();
  });

  /** Continuously writes scattered pages, and creates, renames and removes files. */
  async function write(folder: string): Promise<number> {
    const database = await fs.open(join(folder, "database"), "r+");
    let round = 0;
    for (; isWriting; round += 1) {
      const page = Buffer.alloc(4096, round % 251);
      await database.write(page, 0, page.length, ((round * 7919) % 1024) * 4096);
      await database.write(page, 0, page.length, 0);
      const name = join(folder, `${round % 10}`);
      await fs.writeFile(name, `${round}`.repeat(1 + (round % 500)));
      await fs.chmod(name, round % 2 === 0 ? 0o600 : 0o640);
      await fs.rename(name, join(folder, `moved-${round % 7}`));
      if (round % 3 === 0) await fs.rm(join(folder, `moved-${round % 7}`));
    }
    await database.close();
    return round;
  }

  async function awaitResult(
    node = pair.a,
  ): Promise<{ result: ComparisonResult | null; why: string }> {
    const event = await node.waitFor("comparisonEnded", 30_000);
    if (event.kind !== "comparisonEnded") throw new Error("another event");
    return event;
  }

  async function compare(): Promise<ComparisonResult> {
    for (const node of [pair.a, pair.b]) node.events.length = 0;
    await unwrap(pair.a.engine.startComparison({ epoch: 1, bytesPerSecond: null }));
    const { result, why } = await awaitResult();
    if (result === null) throw new Error(`aborted: ${why}`);
    // The secondary gets the result too, in case it is promoted.
    expect((await awaitResult(pair.b)).result).toEqual(result);
    return result;
  }

  /** Simulates silent corruption, which leaves the mtime unchanged. */
  async function flipBit(node: TestNode, path: string, offset: number): Promise<void> {
    const file = await fs.open(join(node.real(), path), "r+");
    const before = new Stat();
    before.of(file.fd);
    const { mtime } = before;
    const byte = Buffer.alloc(1);
    await file.read(byte, 0, 1, offset);
    await file.write(Buffer.from([(byte[0] ?? 0) ^ 4]), 0, 1, offset);
    await file.sync();
    setMtime(file.fd, mtime, { tree: 0, path: Buffer.from(path) });
    await file.close();
  }

  test("never reports concurrent writes as differences", async () => {
    for (let round = 0; round < 3; round += 1) {
      const { differences, first, files } = await compare();
      expect({ differences, first }).toEqual({ differences: 0, first: [] });
      expect(files).toBeGreaterThan(50);
    }
  });

  test("finds a flipped bit on either node, and does not repair it", async () => {
    await flipBit(pair.a, "quiet/below/big", 700_000);
    await flipBit(pair.b, "quiet/7", 3);
    const { differences, first } = await compare();
    expect(differences).toBe(2);
    expect(first).toContainEqual({
      tree: 0,
      path: "quiet/below/big",
      kind: "content",
      offsetBytes: 655_360,
      lengthBytes: 131_072,
    });
    expect(first.map(({ path }) => path)).toContain("quiet/7");
    expect(readFileSync(join(pair.a.real(), "quiet/below/big"))[700_000]).toBe(7 ^ 4);
    expect(readFileSync(join(pair.b.real(), "quiet/7"))[3]).toBe(7 ^ 4);
  });

  test("names and attributes are compared too", async () => {
    const [own, other] = [pair.a.real(), pair.b.real()];
    await fs.rm(join(other, "quiet/1"));
    await fs.writeFile(join(other, "quiet/below/stranger"), "here only");
    await fs.chmod(join(own, "quiet/2"), 0o700);
    const { first } = await compare();
    const found = first.map(({ path, kind }) => `${kind} ${path}`);
    expect(found).toContain("missing quiet/1");
    expect(found).toContain("extra quiet/below/stranger");
    expect(found).toContain("attributes quiet/2");
    expect(found.filter((line) => line.includes("busy"))).toEqual([]);
  });

  test("a cancelled or disconnected comparison ends without a result", async () => {
    pair.a.events.length = 0;
    await unwrap(pair.a.engine.startComparison({ epoch: 1, bytesPerSecond: 100_000 }));
    const second = await pair.a.engine.startComparison({ epoch: 1, bytesPerSecond: null });
    expect(second).toMatchObject({ ok: false });
    await pair.a.waitFor("comparisonProgress");
    pair.a.engine.cancelComparison();
    expect(await awaitResult()).toMatchObject({ result: null, why: "cancelled on request" });
    pair.a.events.length = 0;
    await unwrap(pair.a.engine.startComparison({ epoch: 1, bytesPerSecond: 100_000 }));
    await pair.a.waitFor("comparisonProgress");
    pair.relay.cut({ refuse: true });
    expect((await awaitResult()).result).toBe(null);
    await pair.a.waitFor("detached");
    await unwrap(pair.a.engine.acknowledgeAlone(1));
  });
});
