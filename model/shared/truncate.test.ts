import { expect, test } from "vitest";
import { truncate } from "./truncate.ts";

test.each([
  ["run `rm /srv/old` now", "run …"],
  ["bad token `) in line 12", "bad token `…"],
  ["run `ls` and then wait", "run `ls` an…"],
  ["run `ls` now", "run `ls` now"],
])("%s is truncated to %s", (text, expected) => {
  expect(truncate(text, 12)).toBe(expected);
});
