/**
 * The contract of all store adapters. The witness depends on it: conditional writes prevent two
 * nodes from being granted the same epoch.
 */
import { statSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Database } from "../../../functions/state/stores/sqlite/database.ts";
import {
  sqliteEventLog,
  sqliteRecordStore,
} from "../../../functions/state/stores/sqlite/sqlite-store.ts";
import { ADAPTERS, ENTRIES_MAX, StoreBench } from "./stores.ts";

let bench: StoreBench;
beforeAll(async () => {
  bench = await StoreBench.start();
});
afterAll(() => bench.stop());

describe.each(ADAPTERS)("%s", (adapter) => {
  const open = () => bench.open(adapter);
  const key = { partition: "witness/prod", id: "shop" };

  test("a record can be created only if it does not exist", async () => {
    const { records } = await open();
    expect(await records.read(key)).toBeNull();
    expect(await records.write(key, 0, "a")).toBe(true);
    expect(await records.write(key, 0, "b")).toBe(false);
    expect(await records.read(key)).toEqual({ id: "shop", version: 1, text: "a" });
  });

  test("a write under an old version changes nothing", async () => {
    const { records } = await open();
    await records.write(key, 0, "a");
    expect(await records.write(key, 1, "b")).toBe(true);
    expect(await records.write(key, 1, "c")).toBe(false);
    expect(await records.write(key, 3, "c")).toBe(false);
    expect(await records.read(key)).toEqual({ id: "shop", version: 2, text: "b" });
  });

  test("of many parallel writers exactly one wins each version", async () => {
    const { records } = await open();
    await records.write(key, 0, "start");
    const writers = Array.from({ length: 300 }, (_, i) => records.write(key, 1, `writer ${i}`));
    const successes = (await Promise.all(writers)).filter(Boolean);
    expect(successes).toHaveLength(1);
    expect((await records.read(key))?.version).toBe(2);
  });

  test("a record is removed only at its current version, and can then be created again", async () => {
    const { records } = await open();
    await records.write(key, 0, "a");
    expect(await records.remove(key, 2)).toBe(false);
    expect(await records.remove(key, 1)).toBe(true);
    expect(await records.remove(key, 1)).toBe(false);
    expect(await records.write(key, 0, "again")).toBe(true);
  });

  test("a partition lists its own records in order of id", async () => {
    const { records } = await open();
    for (const id of ["b", "a", "B", "10", "é"]) {
      await records.write({ partition: "p", id }, 0, id);
    }
    await records.write({ partition: "p2", id: "x" }, 0, "x");
    expect((await records.list("p")).map((record) => record.id)).toEqual([
      "10",
      "B",
      "a",
      "b",
      "é",
    ]);
    expect((await records.list("p", "a")).map((record) => record.id)).toEqual(["b", "é"]);
  });

  test("the log numbers entries without a gap, also from parallel writers", async () => {
    const { events } = await open();
    const appends = Array.from({ length: 20 }, (_, i) =>
      events.append("prod", [
        { text: `${i}a`, dedupeKey: null },
        { text: `${i}b`, dedupeKey: null },
      ]),
    );
    await Promise.all(appends);
    const all = await events.after("prod", 0, 1000);
    expect(all.map((entry) => entry.seq)).toEqual(Array.from({ length: 40 }, (_, i) => i + 1));
    expect(await events.range("prod")).toEqual({ firstSeq: 1, lastSeq: 40 });
    expect(await events.range("other")).toEqual({ firstSeq: 1, lastSeq: 0 });
  });

  test("an event sent twice is stored once and uses one sequence number", async () => {
    const { events } = await open();
    const draft = { text: "x", dedupeKey: "node1/1" };
    expect(await events.append("prod", [draft, draft])).toEqual([{ seq: 1, text: "x" }]);
    expect(await events.append("prod", [draft])).toEqual([]);
    const next = await events.append("prod", [{ text: "y", dedupeKey: "node1/2" }]);
    expect(next).toEqual([{ seq: 2, text: "y" }]);
    expect(await events.append("dev", [draft])).toHaveLength(1);
  });

  test("the oldest entries are trimmed, and sequence numbers continue", async () => {
    const { events } = await open();
    const texts = Array.from({ length: ENTRIES_MAX + 5 }, (_, i) => `${i + 1}`);
    const drafts = texts.map((text) => ({ text, dedupeKey: null }));
    await events.append("prod", drafts.slice(0, 1));
    await events.append("prod", drafts.slice(1));
    expect(await events.range("prod")).toEqual({ firstSeq: 6, lastSeq: ENTRIES_MAX + 5 });
    const page = await events.after("prod", 10, 3);
    expect(page.map((entry) => entry.seq)).toEqual([11, 12, 13]);
    expect(page.map((entry) => entry.text)).toEqual(["11", "12", "13"]);
  });

  test("an event from concurrent writers is stored once", async () => {
    const { events } = await open();
    const draft = { text: "x", dedupeKey: "node1/1" };
    const appended = await Promise.all(
      Array.from({ length: 8 }, (_, i) =>
        events.append("prod", [{ text: `${i}`, dedupeKey: null }, draft]),
      ),
    );
    expect(appended.flat()).toHaveLength(9);
    expect(await events.range("prod")).toEqual({ firstSeq: 1, lastSeq: 9 });
  });

  test("an event is deduplicated only while it is retained", async () => {
    const { events } = await open();
    const draft = { text: "x", dedupeKey: "node1/1" };
    const others = Array.from({ length: ENTRIES_MAX - 1 }, () => ({ text: "y", dedupeKey: null }));
    await events.append("prod", [draft]);
    await events.append("prod", others);
    expect(await events.append("prod", [draft])).toEqual([]);
    await events.append("prod", others.slice(0, 1));
    expect(await events.append("prod", [draft])).toEqual([{ seq: ENTRIES_MAX + 2, text: "x" }]);
  });

  test("a record of the largest report size is read back intact", async () => {
    const { records } = await open();
    const text = JSON.stringify(Array.from({ length: 30_000 }, (_, i) => ({ module: "shöp", i })));
    await records.write(key, 0, text);
    expect((await records.read(key))?.text).toBe(text);
    expect((await records.list("witness/prod"))[0]?.text).toBe(text);
  });

  test("a removed blob is gone, and can be stored again", async () => {
    const { blobs } = await open();
    const large = new Uint8Array(1_000_000).fill(7);
    await blobs.put("ee", large);
    await blobs.put("ff", Uint8Array.of(1));
    await blobs.remove("ee", large.length);
    await blobs.remove("ee", large.length);
    expect(await blobs.get("ee")).toBeNull();
    expect(await blobs.get("ff")).toHaveLength(1);
    await blobs.put("ee", large);
    expect(Buffer.compare((await blobs.get("ee")) ?? new Uint8Array(), large)).toBe(0);
  });

  test("a blob comes back byte for byte", async () => {
    const { blobs } = await open();
    await blobs.put("aa", new Uint8Array([0, 255, 1]));
    await blobs.put("bb", new Uint8Array([2]));
    expect([...((await blobs.get("aa")) ?? [])]).toEqual([0, 255, 1]);
    expect([...((await blobs.get("bb")) ?? [])]).toEqual([2]);
    expect(await blobs.get("cc")).toBeNull();
    const large = new Uint8Array(1_000_000).map((_, i) => i * 7);
    await blobs.put("dd", large);
    expect(Buffer.compare((await blobs.get("dd")) ?? new Uint8Array(), large)).toBe(0);
  });
});

describe("the sqlite file", () => {
  test("keeps its records, sequence numbers and store id when reopened", async () => {
    const path = join(bench.folder, "kept.db");
    const first = new Database(path, "store-1");
    await sqliteRecordStore(first).write({ partition: "p", id: "a" }, 0, "text");
    await sqliteEventLog(first, 10).append("prod", [{ text: "x", dedupeKey: "k" }]);
    first.close();
    const second = bench.openSqlite(path, "store-2");
    expect(second.storeId).toBe("store-1");
    expect((await sqliteRecordStore(second).read({ partition: "p", id: "a" }))?.text).toBe("text");
    const events = sqliteEventLog(second, 10);
    expect(await events.append("prod", [{ text: "x", dedupeKey: "k" }])).toEqual([]);
    expect(await events.append("prod", [{ text: "y", dedupeKey: null }])).toEqual([
      { seq: 2, text: "y" },
    ]);
    expect(statSync(path).mode & 0o777).toBe(0o600);
  });

  test("uses WAL with full synchronization", () => {
    const database = bench.openSqlite(join(bench.folder, "settings.db"), "store-1");
    const pragma = (name: string) => database.connection.prepare(`PRAGMA ${name}`).get();
    expect(pragma("journal_mode")).toEqual({ journal_mode: "wal" });
    expect(pragma("synchronous")).toEqual({ synchronous: 2 });
  });

  test("commits the other writes of a batch when one throws", async () => {
    const database = bench.openSqlite(join(bench.folder, "neighbours.db"), "store-1");
    const records = sqliteRecordStore(database);
    const good = records.write({ partition: "p", id: "a" }, 0, "a");
    const bad = database.write(() => {
      throw new Error("no");
    });
    const later = records.write({ partition: "p", id: "b" }, 0, "b");
    await expect(bad).rejects.toThrow("no");
    expect(await Promise.all([good, later])).toEqual([true, true]);
    expect(await records.list("p")).toHaveLength(2);
  });
});
