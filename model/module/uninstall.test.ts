import { expect, test } from "vitest";
import type { ModuleView } from "../contract/status/snapshot.ts";
import { asideWarnings } from "./uninstall.ts";

test("an uninstall names only the nodes that keep set-aside files", () => {
  const nodes = [
    { nodeId: "node1", report: { aside: { count: 0, newest: [] } } },
    { nodeId: "node2", report: { aside: { count: 1, newest: [{ folder: "/state/aside/1" }] } } },
    { nodeId: "node3", report: null },
  ];
  const view = { id: "db", nodes } as unknown as ModuleView;
  expect(asideWarnings(view, true)).toEqual([
    expect.stringMatching(/in \/state\/aside, .* Delete them on that node/),
  ]);
  expect(asideWarnings(view, false)).toEqual([
    expect.stringMatching(/node2 keeps its set-aside files.*aside purge db$/),
  ]);
});
