import { expect, test } from "vitest";
import { Prng } from "../sim/prng.ts";
import { deal } from "./deck.ts";
import { checkCommits } from "./violation.ts";

function twoRounds(seed: number): string[] {
  const deck = deal([..."abcde"], [1, 2], new Prng(seed));
  return Array.from({ length: 10 }, () => deck.next().value.join(""));
}

test("one round has every action, and two have each on both targets", () => {
  const cards = twoRounds(7);
  expect(new Set(cards.slice(0, 5).map((card) => card[0])).size).toBe(5);
  expect(new Set(cards).size).toBe(10);
});

test("the seed determines the order", () => {
  expect(twoRounds(7)).toEqual(twoRounds(7));
  expect(twoRounds(7)).not.toEqual(twoRounds(8));
});

test("a missing acknowledged commit is a violation, an unacknowledged row is not", () => {
  expect(() => checkCommits("db", ["1", "3"], ["1", "2", "3"])).not.toThrow();
  expect(() => checkCommits("db", ["1", "3"], ["1", "2"])).toThrow("data safety: db lost 1 of 2");
});
