import { expect, test } from "vitest";
import type { ModuleOnNode } from "../contract/status/snapshot.ts";
import { probeResults } from "./probe-results.ts";

const node = (nodeId: string, state: string, outcome: string) =>
  ({
    nodeId,
    silent: false,
    report: { state, readiness: "Ready", probes: [{ target: "node1", outcome, text: nodeId }] },
  }) as unknown as ModuleOnNode;

test.each([
  ["answered", "failed", "failed"],
  ["failed", "answered", "failed"],
  ["inconclusive", "answered", "answered"],
  ["answered", "inconclusive", "inconclusive"],
])("a local probe result %s and a remote one %s combine to %s", (own, outside, outcome) => {
  const nodes = [node("node1", "PRIM", own), node("node2", "SECOND", outside)];
  expect(probeResults(nodes)).toMatchObject([{ outcome }]);
});
