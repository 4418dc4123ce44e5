import { expect, test } from "vitest";
import { problemFinding } from "../states/findings.ts";
import { newProblem } from "./problem.ts";
import { PROBLEMS } from "./table.ts";

test("a case is reported under its code, and values are inserted literally", () => {
  expect(newProblem("mountBypassed: second path", "cause", { path: "/$&/{path}" })).toEqual({
    code: "mountBypassed",
    impact: "none",
    text: "cause",
    remedy: "unmount /$&/{path}, or mount it with --rbind or read-only",
  });
});

test.each([
  ["futureCode", "failover", "red"],
  ["futureCode", "none", "green"],
  ["constructor", "none", "green"],
  ["selfTestUnit", "none", "red"],
  ["wasUnreachable", "none", "unknown"],
] as const)(
  "another release's %s with the impact %s is %s, and keeps its remedy",
  (code, impact, outcome) => {
    const problem = { nodeId: "node1", code, impact, text: "cause", remedy: "its own" };
    expect(problemFinding(problem)).toMatchObject({ outcome, remedy: "its own" });
  },
);

test("a row is marked as choosing a copy exactly if its remedy does so", () => {
  const rows = Object.entries(PROBLEMS);
  expect(rows.filter(([, { choosesCopy }]) => choosesCopy)).toEqual(
    rows.filter(([, { remedy }]) => /force-primary|name the good copy/.test(remedy)),
  );
});
