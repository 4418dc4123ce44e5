import { expect, test } from "vitest";
import { newProblem } from "#model/problems/problem.ts";
import { reportedProblems } from "./problem-list.ts";

test("a remedy that is too long has no command with a truncated path", () => {
  const path = "/data".repeat(100);
  const values = { moduleId: "shop", nodeId: "node1", path };
  const [problem] = reportedProblems([newProblem("stateNotReplicated", "cause", values)]);
  expect(problem?.remedy?.match(/(\/data)+/g)).toEqual([path]);
});
