import { expect, test } from "vitest";
import { ProblemList } from "../../../platform/reports/problem-list.ts";
import { ReplicationProblems } from "./replication-problems.ts";

const NAMES = { moduleId: "shop", nodeId: "node1", peerId: "node2" };

test("a second resync failure is reported, and cleared when an attempt gets further", () => {
  const problems = new ProblemList(() => undefined);
  const replication = new ReplicationProblems(problems, NAMES);
  for (const expected of [0, 1]) {
    replication.onProgress(500);
    replication.onEvent({ kind: "resyncFailed", cause: "ENOSPC" }, true);
    expect(problems.all).toHaveLength(expected);
  }
  replication.onProgress(500);
  expect(problems.all[0]?.text).toContain("ENOSPC");
  replication.onProgress(501);
  expect(problems.all).toEqual([]);
});

test.each([
  [true, 1],
  [false, 0],
])("a first resync failure with isUnreachable %s raises %i problems", (isUnreachable, count) => {
  const problems = new ProblemList(() => undefined);
  const replication = new ReplicationProblems(problems, NAMES);
  replication.onEvent({ kind: "resyncFailed", cause: "timed out", isUnreachable }, true);
  expect(problems.all).toHaveLength(count);
});

test("a secondary's disk fault lasts until its copy is in sync again", () => {
  const problems = new ProblemList(() => undefined);
  const replication = new ReplicationProblems(problems, NAMES);
  replication.onEvent({ kind: "faulted", cause: "EIO" }, false);
  expect(problems.all).toMatchObject([{ impact: "service", text: "EIO" }]);
  replication.onEvent({ kind: "attachedAsSecondary", epoch: 1 }, false);
  expect(problems.all).toEqual([]);
});
