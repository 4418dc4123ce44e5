import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { PROGRAM_MS_MAX } from "#model/shared/time-limits.ts";
import { ProgramTimeout, runToEnd } from "../exec-file.ts";
import { SystemdTool } from "./tools.ts";
import { unitControl } from "./unit-control.ts";

// The clock advances before any program's exit can be read.
beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const tool = new SystemdTool("echo");

test("a call that takes minutes succeeds, while a fence's call ends after seconds as unknown", async () => {
  const [slow, urgent] = [tool.output(["loaded"]), unitControl(tool).isActive("app.service")];
  vi.advanceTimersByTime(6_000);
  expect(vi.getTimerCount()).toBe(1);
  vi.advanceTimersByTime(5 * 60_000);
  expect([await slow, await urgent]).toEqual(["loaded\n", null]);
});

test("a timeout is no answer, whatever the program's exit code", async () => {
  const calls = [tool.output([]), runToEnd("true", []), runToEnd("false", [])];
  vi.advanceTimersByTime(2 * PROGRAM_MS_MAX);
  const rejected = { status: "rejected", reason: expect.any(ProgramTimeout) };
  expect(await Promise.allSettled(calls)).toEqual([rejected, rejected, rejected]);
});
