import { expect, test } from "vitest";
import { nextCount, type WriteCount } from "./write-count.ts";

const RESTORE = { restore: { backupId: "0123abcd" }, finishedAtMs: 15 };
const idsOf = ({ removedIds, lostIds }: WriteCount) => [[...removedIds], [...lostIds]];

test("a restore explains only the writes that went missing since the last count", () => {
  const before = nextCount(null, 10, ["a"], []);
  const restored = nextCount(before, 20, ["a", "b"], [RESTORE]);
  expect(idsOf(restored)).toEqual([["b"], ["a"]]);
  expect(idsOf(nextCount(restored, 30, ["a", "b", "c"], [RESTORE]))).toEqual([["b"], ["a", "c"]]);
  expect(idsOf(nextCount(restored, 30, ["b"], null))).toEqual([["b"], []]);
});

test.each([
  ["a running restore", { ...RESTORE, finishedAtMs: null }, [["a"], []]],
  ["a restore to a directory", { ...RESTORE, restore: { to: "/srv/copy" } }, [[], ["a"]]],
  ["a dry run", { ...RESTORE, restore: { isCheck: true } }, [[], ["a"]]],
  ["a backup", { finishedAtMs: 15 }, [[], ["a"]]],
])("classifies a write that is missing after %s", (_, job, expected) => {
  expect(idsOf(nextCount(nextCount(null, 10, [], []), 20, ["a"], [job]))).toEqual(expected);
});
