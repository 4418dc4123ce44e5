import { expect, test } from "vitest";
import { newProblem } from "../../problems/problem.ts";
import { type PathEvidence, planAddedPaths } from "./plan-added-paths.ts";

const NONE: PathEvidence = {
  moduleId: "app",
  paths: ["/srv/a"],
  replicated: [],
  checked: [],
  problems: [],
};

test("a path that is a file on one node and a directory on the other is refused", () => {
  const checked = [
    { nodeId: "node1", path: "/srv/a", type: "file" },
    { nodeId: "node2", path: "/srv/a", type: "directory" },
  ] as const;
  expect(planAddedPaths({ ...NONE, checked })).toMatchObject({
    error: { message: "/srv/a is a file on node1, but a directory on node2" },
  });
});

test("a file that status asks to mount is mounted, although the check has seen no writer", () => {
  const values = { moduleId: "app", paths: "/srv/a" };
  const problems = [{ ...newProblem("fileKeptOpen: needs a mount", "", values), path: "/srv/a" }];
  expect(planAddedPaths({ ...NONE, replicated: ["/srv/a"], problems })).toEqual({
    ok: true,
    value: { added: [], mounted: ["/srv/a"] },
  });
});
