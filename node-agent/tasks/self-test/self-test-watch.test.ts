import { expect, test } from "vitest";
import { checkOf, resultOfError, type SelfTestResult } from "../../modules/self-test/results.ts";
import { ProgramTimeout } from "../../platform/exec-file.ts";
import { ProblemList } from "../../platform/reports/problem-list.ts";
import type { SelfTestRecord } from "./self-test.ts";
import { SelfTestWatch } from "./self-test-watch.ts";

const PASSED: SelfTestResult = { step: "PortRules", outcome: "passed" };
const FAILED = resultOfError("PortRules", new Error("nft: Operation not supported"));
const TIMED_OUT = resultOfError("PortRules", new ProgramTimeout("nft"));

class TestNode {
  system = "old";
  result = PASSED;
  stored: SelfTestRecord | null = { fingerprint: "old", results: [PASSED] };
  isDiskFull = false;
  runs = 0;
  nowMs = 0;
  readonly problems = new ProblemList(() => undefined);
  readonly watch = new SelfTestWatch({
    problems: this.problems,
    fingerprint: async () => this.system,
    read: async () => this.stored,
    run: async () => {
      this.runs += 1;
      const record = { fingerprint: this.system, results: [this.result] };
      if (!this.isDiskFull) this.stored = record;
      return record;
    },
    nowMs: () => this.nowMs,
    log: () => undefined,
  });

  async pollFor(seconds: number): Promise<void> {
    for (const endMs = this.nowMs + seconds * 1000; this.nowMs < endMs; this.nowMs += 10_000) {
      await Promise.all([this.watch.poll(), this.watch.poll()]);
    }
  }
}

test.each([false, true])("runs once per change of the system (disk full: %s)", async (isFull) => {
  const node = new TestNode();
  node.isDiskFull = isFull;
  await node.pollFor(600);
  expect(node.runs).toBe(0);
  node.system = "new";
  await node.pollFor(600);
  expect(node.runs).toBe(1);
});

test("a failure is reported and retried with backoff, until node check passes", async () => {
  const node = new TestNode();
  node.system = "new";
  node.result = FAILED;
  await node.pollFor(600);
  expect(node.runs).toBe(4);
  expect(node.problems.all).toMatchObject([
    { impact: "none", text: expect.stringContaining("nft: Operation not supported") },
  ]);
  node.stored = { fingerprint: "new", results: [PASSED] };
  await node.pollFor(3600);
  expect(node.problems.all).toEqual([]);
  expect(node.runs).toBe(4);
});

test("a timeout is a warning, and a problem only when it repeats", async () => {
  expect(checkOf(TIMED_OUT).outcome).toBe("warning");
  const node = new TestNode();
  node.stored = null;
  node.result = TIMED_OUT;
  await node.pollFor(60);
  expect(node.problems.all).toEqual([]);
  await node.pollFor(10);
  expect(node.problems.all).toHaveLength(1);
});
