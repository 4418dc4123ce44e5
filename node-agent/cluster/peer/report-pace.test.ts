import { expect, test } from "vitest";
import type { GuardReport } from "../../platform/fence-order.ts";
import { ReportPace } from "./report-pace.ts";

const TARGETS = { addresses: [], cgroupPath: null, processMark: null, ownMounts: [] };
const SERVING = { moduleId: "db", leaseUntilBootMs: 1, isFencedByAgent: false, targets: TARGETS };
const HEALTHY: GuardReport = { isMainHung: false, modules: [SERVING] };

/** Counts the reports of one second, in which the peer acknowledges every `ackMs`. */
function reportsInSecond(report: GuardReport, ackMs: number, pace = new ReportPace()): number {
  let [count, dueMs] = [0, 0];
  for (let nowMs = 0; nowMs < 1_000; nowMs += 1) {
    if (nowMs % ackMs === 0) pace.noteAcknowledgement(nowMs);
    else if (nowMs < dueMs) continue;
    count += 1;
    dueMs = nowMs + pace.delayMs(report, 200, nowMs);
  }
  return count;
}

test("a healthy pair causes one report for each heartbeat", () => {
  expect(reportsInSecond(HEALTHY, 200)).toBe(5);
});

test("after a missed acknowledgement, the guard gets a report every 50 ms", () => {
  expect(reportsInSecond(HEALTHY, 1_000)).toBe(1 + 750 / 50);
});

test.each([
  ["a hung main thread", { ...HEALTHY, isMainHung: true }],
  ["a fenced module", { ...HEALTHY, modules: [{ ...SERVING, isFencedByAgent: true }] }],
])("%s is reported every 50 ms", (_, report) => {
  expect(reportsInSecond(report, 200)).toBe(20);
});

test("the first command causes a report at once, and then one every 50 ms", () => {
  const pace = new ReportPace();
  expect([pace.noteCommand(0), pace.noteCommand(0)]).toEqual([true, false]);
  expect(reportsInSecond(HEALTHY, 200, pace)).toBe(20);
});
