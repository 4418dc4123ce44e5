import { expect, test } from "vitest";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { asideWarnings } from "./remove-module.ts";

test("an uninstall names only the nodes that keep set-aside files", () => {
  const nodes = [
    { nodeId: "node1", report: { aside: { count: 0, newest: [] } } },
    { nodeId: "node2", report: { aside: { count: 1, newest: [] } } },
    { nodeId: "node3", report: null },
  ];
  expect(asideWarnings({ id: "db", nodes } as unknown as ModuleView)).toEqual([
    expect.stringMatching(/node2 keeps its set-aside files.*aside purge db$/),
  ]);
});
