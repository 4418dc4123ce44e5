import { expect, test } from "vitest";
import type { LogEntry } from "#model/contract/diagnostics/logs.ts";
import { LogPrinter } from "./log-printer.ts";

const run = (lines: Record<number, string>, endedAtMs: number | null = null): LogEntry => {
  const output = Object.entries(lines).map(([offset, text]) => ({ offset: Number(offset), text }));
  return {
    id: "node1/shop/1",
    atMs: 0,
    nodeId: "node1",
    moduleId: "shop",
    severity: endedAtMs === null ? "S" : "E",
    kind: "scriptRun",
    text: "Script start_prim",
    run: {
      script: "start_prim",
      endedAtMs,
      exitCode: endedAtMs === null ? null : 1,
      result: endedAtMs === null ? null : "start_prim exited 1",
      output,
      omittedBytes: output[0]?.offset ?? 0,
      file: "a.ulog",
    },
  };
};

test("following prints each line once, and marks a gap only where there is one", () => {
  const printer = new LogPrinter(true);
  const printed = [
    run({ 0: "wait" }),
    run({ 0: "wait", 5: "wait" }),
    run({ 5: "wait", 10: "\u001b[31mred\nforged" }),
    run({ 900: "failed" }, 1_500),
    run({ 900: "failed" }, 1_500),
  ].flatMap((entry) => printer.newLines(entry));
  expect(printed).toEqual([
    "1970-01-01 00:00:00.000Z S shop@node1 Script start_prim",
    "    shop@node1 start_prim | wait",
    "    shop@node1 start_prim | wait",
    "    shop@node1 start_prim | \\u001b[31mred\\u000aforged",
    "    shop@node1 start_prim | (900 earlier bytes omitted: see a.ulog on the node)",
    "    shop@node1 start_prim | failed",
    "1970-01-01 00:00:01.500Z E shop@node1 start_prim exited 1 after 1.5 s",
  ]);
});
