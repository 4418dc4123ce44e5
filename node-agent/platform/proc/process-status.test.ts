import { expect, test } from "vitest";
import { canHandleSignals, parseStatus } from "./process-status.ts";
import { parseStat } from "./process-table.ts";

test.each([
  ["is in a long fsync with SIGTERM pending", "D (disk sleep)", "0000000000004000", true],
  ["is stuck in the kernel with SIGKILL pending", "D (disk sleep)", "0000000000004100", false],
  ["is suspended", "T (stopped)", "0000000000000000", false],
])("a process that %s (%s, %s) is waited for: %s", (_, state, pending, expected) => {
  const status = `State:\t${state}\nSigPnd:\t0000000000000000\nShdPnd:\t${pending}\n`;
  expect(canHandleSignals(parseStatus(status))).toBe(expected);
});

test("a process's name is not mistaken for other fields", () => {
  const status = parseStatus("Name:\t\rGroups: 0\nUid:\t5\t6\t5\t5\nGroups:\t7 8 \n");
  expect([status("Groups"), status("Uid")[1], status("NSpid")]).toEqual([["7", "8"], "6", []]);
  const numbers = Array.from({ length: 49 }, (_, index) => index + 4).join(" ");
  const expected = { command: "a) Z (b", state: "S", parentId: 4, userTicks: 14, startTicks: 22 };
  expect(parseStat(`9 (a) Z (b) S ${numbers}\n`)).toMatchObject(expected);
});
