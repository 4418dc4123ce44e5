import { expect, test } from "vitest";
import { cases } from "#model/testing/length.ts";
import { fc } from "#model/testing/random-cases.ts";
import { PackedRecords } from "./packed-records.ts";

const number = fc.oneof(fc.nat(300), fc.maxSafeNat());
const step = fc.record({
  isAdding: fc.boolean(),
  first: number,
  second: number,
  payload: fc.uint8Array({ maxLength: 300 }),
});

test("behaves like a Map for any additions and removals", async () => {
  const history = fc.array(step, { maxLength: 300 });
  await fc.assert(
    fc.property(history, (steps) => {
      const records = new PackedRecords();
      const expected = new Map<number, { second: number; payload: Uint8Array }>();
      for (const { isAdding, first, second, payload } of steps) {
        if (!isAdding) {
          records.removeFirst(first);
          expected.delete(first);
        } else if (!records.hasFirst(first) && records.firstOf(second) < 0) {
          records.add(first, second, payload);
          expected.set(first, { second, payload });
        }
      }
      expect(records.size).toBe(expected.size);
      for (const [first, record] of expected) {
        expect(records.findFirst(first)).toEqual({ first, ...record });
        expect(records.firstOf(record.second)).toBe(first);
      }
    }),
    { numRuns: cases(50) },
  );
});

/** Each round fills several chunks, and then removes 90 % of the records. */
test("keeps live records when half-empty chunks are compacted and reused", () => {
  const records = new PackedRecords();
  const payloadOf = (id: number) => new Uint8Array(200).fill(id);
  let last = 0;
  for (let round = 0; round < 4; round += 1) {
    for (let added = 0; added < 5_000; added += 1) {
      last += 1;
      records.add(last, last * 2 ** 20, payloadOf(last));
    }
    for (let id = 1; id <= last; id += 1) if (id % 10 !== 0) records.removeFirst(id);
  }
  expect(records.size).toBe(last / 10);
  for (let id = 1; id <= last; id += 1) {
    const found = records.findFirst(id);
    if (id % 10 !== 0) expect(found).toBeNull();
    else expect(found).toEqual({ first: id, second: id * 2 ** 20, payload: payloadOf(id) });
  }
  records.clear();
  expect([records.size, records.findFirst(10), records.firstOf(10 * 2 ** 20)]).toEqual([
    0,
    null,
    -1,
  ]);
});

test("does not grow when records are added and removed in turn", () => {
  const records = new PackedRecords();
  const addAndRemove = (id: number): void => {
    records.add(id, id, new Uint8Array(200));
    records.removeFirst(id);
  };
  addAndRemove(0);
  const { sizeBytes } = records;
  for (let id = 1; id < 10_000; id += 1) addAndRemove(id);
  expect(records.sizeBytes).toBe(sizeBytes);
});

test("compaction keeps only the newer record of a key that was removed and added again", () => {
  const records = new PackedRecords();
  records.add(0, 7, Uint8Array.of(1));
  records.removeFirst(0);
  for (let id = 1; id < 5_000; id += 1) records.add(id, 100 + id, new Uint8Array(200));
  records.add(0, 8, Uint8Array.of(2));
  for (let id = 1; id < 5_000; id += 1) records.removeFirst(id);
  expect(records.findFirst(0)).toEqual({ first: 0, second: 8, payload: Uint8Array.of(2) });
  expect(records.firstOf(7)).toBe(-1);
});
