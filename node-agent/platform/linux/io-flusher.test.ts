import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { startAsIoFlusher, startFromIoFlusher } from "./io-flusher.ts";

const PF_MEMALLOC_NOIO = 0x80000;
const CAP_SYS_RESOURCE = 1n << 24n;
const status = readFileSync("/proc/self/status", "latin1");
const isAllowed = (BigInt(`0x${/^CapEff:\s*(\w+)/m.exec(status)?.[1]}`) & CAP_SYS_RESOURCE) !== 0n;

function recordCalls(result: number, run = startAsIoFlusher): (number | string)[] {
  const calls: (number | string)[] = [];
  const start = (): never => {
    calls.push("start");
    throw new Error("ENOMEM");
  };
  const prctl = (_option: number, value: number): number => {
    calls.push(value);
    return result;
  };
  expect(() => run(start, prctl)).toThrow("ENOMEM");
  return calls;
}

test("the caller loses the flag again, also if the start fails", () => {
  expect(recordCalls(0)).toEqual([1, "start", 0]);
});

test("a caller that keeps the flag does not pass it on", () => {
  expect(recordCalls(0, startFromIoFlusher)).toEqual([0, "start", 1]);
});

test("a refusal does not prevent the start", () => {
  expect(recordCalls(-1)).toEqual([1, "start"]);
});

test.skipIf(!isAllowed)("only that child inherits the flag (optional: CAP_SYS_RESOURCE)", () => {
  const flagOfChild = (): number => {
    const stat = execFileSync("cat", ["/proc/self/stat"], { encoding: "latin1" });
    return Number(stat.split(" ")[8]) & PF_MEMALLOC_NOIO;
  };
  expect([startAsIoFlusher(flagOfChild), flagOfChild()]).toEqual([PF_MEMALLOC_NOIO, 0]);
});
