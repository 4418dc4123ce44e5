import { expect, test } from "vitest";
import { type EventLog, type RecordStore, StoreError } from "../../ports.ts";
import { memoryRecordStore } from "../testing/memory-store.ts";
import { pagedEventLog } from "./paged-event-log.ts";

/** A seeded generator of integers below `bound` (constants from Numerical Recipes). */
function seededRandom(seed: number) {
  let state = seed;
  return (bound: number): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * bound);
  };
}

/** Adds random delays, and randomly loses requests and responses. */
function unreliable(records: RecordStore, random: (bound: number) => number): RecordStore {
  const withFaults = async <T>(run: () => Promise<T>): Promise<T> => {
    for (let turns = random(12); turns > 0; turns -= 1) await null;
    const fault = random(40);
    if (fault === 0) throw new StoreError("unknown", "not done");
    const result = await run();
    for (let turns = random(12); turns > 0; turns -= 1) await null;
    if (fault === 1) throw new StoreError("unknown", "done");
    return result;
  };
  return {
    ...records,
    read: (key) => withFaults(() => records.read(key)),
    write: (...all) => withFaults(() => records.write(...all)),
    remove: (...all) => withFaults(() => records.remove(...all)),
  };
}

/** Retries until the append succeeds, as nodes do. */
async function appendAll(log: EventLog, names: readonly string[]): Promise<void> {
  const drafts = names.map((text) => ({ text, dedupeKey: text }));
  for (;;) {
    try {
      await log.append("prod", drafts);
      return;
    } catch (thrown) {
      if (!(thrown instanceof StoreError)) throw thrown;
    }
  }
}

test.each(Array.from({ length: 12 }, (_, seed) => seed))(
  "three writers retrying over an unreliable store append each event once (seed %i)",
  async (seed) => {
    const random = seededRandom(seed);
    const records = memoryRecordStore("store-1");
    const names = Array.from({ length: 150 }, (_, index) => `event ${index}`);
    const sendAll = async () => {
      const log = pagedEventLog(unreliable(records, random), 1_000);
      for (let at = 0; at < names.length;) {
        const count = 1 + random(40);
        await appendAll(log, names.slice(at, at + count));
        at += count;
      }
    };
    await Promise.all([sendAll(), sendAll(), sendAll()]);
    const stored = await pagedEventLog(records, 1_000).after("prod", 0, 1_000);
    expect(stored.map(({ seq }) => seq)).toEqual(names.map((_, index) => index + 1));
    expect(stored.map(({ text }) => text).sort()).toEqual([...names].sort());
  },
);

test("an event retried long after its first writer crashed is stored once", async () => {
  const records = memoryRecordStore("store-1");
  let isFailing = true;
  const failing: RecordStore = {
    ...records,
    async write(key, expectedVersion, text) {
      if (isFailing && key.id === "head") throw new StoreError("notApplied", "died");
      return records.write(key, expectedVersion, text);
    },
  };
  const log = pagedEventLog(failing, 10_000);
  const late = [{ text: "late", dedupeKey: "late" }];
  await expect(log.append("prod", late)).rejects.toThrow("died");
  isFailing = false;
  const others = Array.from({ length: 500 }, (_, i) => ({ text: `${i}`, dedupeKey: null }));
  await log.append("prod", others);
  expect(await log.append("prod", late)).toEqual([{ seq: 501, text: "late" }]);
  await log.append("prod", others);
  expect(await log.append("prod", late)).toEqual([]);
});

test("trimmed entries leave no records behind", async () => {
  const records = memoryRecordStore("store-1");
  const log = pagedEventLog(records, 100);
  for (let i = 0; i < 400; i += 20) {
    const drafts = Array.from({ length: 20 }, (_, n) => `${i + n}`);
    await log.append(
      "prod",
      drafts.map((text) => ({ text, dedupeKey: text })),
    );
  }
  const ids = (await records.list("log/prod")).map(({ id }) => id);
  // 100 entries touch 5 pages of 32 at most, and each has its key.
  expect(ids.filter((id) => id.startsWith("page/")).length).toBeLessThanOrEqual(5);
  expect(ids.filter((id) => id.startsWith("key/")).length).toBeLessThanOrEqual(5 * 32);
});
