import { expect, test } from "vitest";
import { withoutOptions } from "./advice.ts";

test.each([
  ["no repository is named; add --to URL", "no repository is named"],
  ["change the module, or choose nodes with --nodes", "change the module"],
  ["add --force; wait for the resync", "wait for the resync"],
  ["omit --keep", ""],
  ["run mirrorfarm backup enable db --to URL", "run mirrorfarm backup enable db --to URL"],
])("the advice %j becomes %j", (advice, expected) => {
  expect(withoutOptions(advice)).toBe(expected);
});
