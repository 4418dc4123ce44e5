import { expect, test } from "vitest";
import { fc } from "../testing/random-cases.ts";
import { areEqual } from "./equal.ts";

test("values with the same JSON are equal", async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), fc.jsonValue(), (a, b) => {
      const copy: unknown = JSON.parse(JSON.stringify(a));
      expect(areEqual(copy, JSON.parse(JSON.stringify(a)))).toBe(true);
      // The converse does not hold, since key order may differ.
      if (JSON.stringify(a) === JSON.stringify(b)) expect(areEqual(a, b)).toBe(true);
    }),
  );
});

test.each([
  [{ a: 1 }, { a: 1, b: 2 }],
  [{ a: 1, b: 2 }, { a: 1 }],
  [[1], { 0: 1 }],
  [[1, 2], [1]],
  [null, {}],
  [{ a: { b: [1] } }, { a: { b: [2] } }],
])("%j is not %j", (a, b) => {
  expect(areEqual(a, b)).toBe(false);
});
