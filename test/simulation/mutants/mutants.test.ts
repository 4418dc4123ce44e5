import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { partUnless } from "#model/testing/length.ts";
import { mutate } from "./mutant.ts";
import { runMutant } from "./run-mutants.ts";
import { MUTANTS } from "./table.ts";

const EXPECTED_VIOLATIONS: Readonly<Record<string, string>> = {
  M06: "S10",
  M07: "S5",
  M09: "S5",
  M14: "S10",
  M31: "S5",
  M32: "S2",
  M33: "S10",
  M35: "S4",
};
const CORE = ["M06", "M09", "M35"];

const sourceOf = (file: string): string =>
  readFileSync(fileURLToPath(new URL(`../../../${file}`, import.meta.url)), "utf8");

test("each mutant's pattern occurs exactly once in its file", () => {
  for (const mutant of MUTANTS) {
    const source = sourceOf(mutant.file);
    expect(mutate(mutant, source), mutant.id).not.toBe(source);
  }
  expect(new Set(MUTANTS.map((m) => m.id)).size).toBe(MUTANTS.length);
});

test("a missing or ambiguous pattern throws", () => {
  const [mutant] = MUTANTS;
  if (mutant === undefined) throw new Error("no mutants");
  expect(() => mutate({ ...mutant, find: "no such text" }, "a source")).toThrow("0 times");
  expect(() => mutate({ ...mutant, find: "x" }, "x and x")).toThrow("2 times");
});

for (const mutant of MUTANTS) {
  const { id } = mutant;
  test(`${id} is detected`, { ...partUnless(CORE.includes(id)), timeout: 4_500_000 }, async () => {
    const { invariant, runError } = await runMutant(mutant);
    expect(invariant, runError ?? mutant.description).not.toBeNull();
    if (id in EXPECTED_VIOLATIONS) expect(invariant?.split(":")[0]).toBe(EXPECTED_VIOLATIONS[id]);
  });
}
