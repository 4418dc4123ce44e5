import { expect, test } from "vitest";
import { journalArguments, parseJournal } from "./journal-entries.ts";

const line = (fields: object, seconds: number): string =>
  JSON.stringify({ __CURSOR: `c${seconds}`, __REALTIME_TIMESTAMP: `${seconds}000000`, ...fields });

test("entries come oldest first, with binary and missing fields, and without damaged lines", () => {
  const output = [
    line({ MESSAGE: null, _COMM: "perl" }, 3),
    "Journal file is truncated",
    line({ MESSAGE: [0x63, 0x61, 0x66, 0xc3, 0xa9], PRIORITY: "3", SYSLOG_IDENTIFIER: "nginx" }, 2),
    line({ MESSAGE: "out of memory", PRIORITY: "2" }, 1),
  ].join("\n");
  expect(parseJournal(output).map(({ atMs, severity, text }) => [atMs, severity, text])).toEqual([
    [1_000, "C", "unknown: out of memory"],
    [2_000, "E", "nginx: café"],
    [3_000, "I", "perl: "],
  ]);
});

test("the severities select priorities, and a unit cannot become an option", () => {
  const args = (severity: string) =>
    journalArguments({ sinceMs: 0, severity, unit: "--vacuum-time" }, 5);
  expect(args("E")?.slice(-2)).toEqual(["--unit=--vacuum-time", "PRIORITY=3"]);
  expect(args("CEUSID")?.at(-1)).toBe("--unit=--vacuum-time");
  expect(args("US")).toBeNull();
});
