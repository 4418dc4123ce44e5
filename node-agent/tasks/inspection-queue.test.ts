import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { WORK_MS_MAX } from "#model/shared/time-limits.ts";
import { InspectionQueue } from "./inspection-queue.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const hang = (): Promise<string> => new Promise(() => undefined);

test("a hung inspection fails, and of those behind it only the awaited one runs", async () => {
  const queue = new InspectionQueue<string>();
  const [abandoned, awaited] = [vi.fn(hang), vi.fn(async () => "found")];
  const hung = queue.run("a", "first", hang).catch(String);
  void queue.run("b", "second", abandoned);
  for (let waitedMs = 0; waitedMs < WORK_MS_MAX; waitedMs += 60_000) {
    void queue.run("c", "third", awaited);
    await vi.advanceTimersByTimeAsync(60_000);
  }
  expect(await hung).toContain("timed out");
  expect(await queue.run("c", "third", awaited)).toBe("found");
  expect([abandoned.mock.calls.length, awaited.mock.calls.length]).toEqual([0, 1]);
});

test("a full queue refuses a new question, but shares one that has not begun", async () => {
  const queue = new InspectionQueue<string>();
  const waiting = Array.from({ length: 64 }, (_, n) => queue.run("a", `${n}`, hang));
  expect(queue.run("b", "63", hang)).toBe(waiting[63]);
  await expect(queue.run("b", "64", hang)).rejects.toThrow("already waiting");
});
