import { expect, test } from "vitest";
import type { ModuleOnNode, ModuleView } from "#model/contract/status/snapshot.ts";
import { asMachine } from "../testing/machine-example.ts";
import { moduleOf } from "../testing/module-of.ts";
import { machineFacts } from "./machine-facts.ts";

const NORMAL = moduleOf("normal");
const HEALTHY = asMachine(NORMAL, []);
const shown = (module: ModuleView) => machineFacts(module, 0).map(({ text, tone }) => [text, tone]);
const changed = (change: Partial<ModuleOnNode>): ModuleView => ({
  ...HEALTHY,
  nodes: HEALTHY.nodes.map((node) => ({ ...node, ...change })),
});

test("only a machine shows its free space and failed units", () => {
  expect(shown(NORMAL)).toEqual([]);
  expect(shown(HEALTHY)).toEqual([
    ["12.0 GiB of 40.0 GiB", undefined],
    ["none", "success"],
    ["unknown", "pending"],
  ]);
});

test("failed units and a low disk are warnings", () => {
  expect(shown(asMachine(NORMAL, ["a.service", "b.timer"]))[1]).toEqual([
    "a.service, b.timer",
    "warning",
  ]);
  const problems = [{ code: "machineDiskLow", impact: "none", text: "" } as const];
  expect(shown(changed({ problems }))[0]?.[1]).toBe("warning");
});

test.each([
  ["has no observation", asMachine(NORMAL, null)],
  ["is silent", changed({ silent: true })],
])("the inside is unknown if the serving node %s", (_condition, module) => {
  expect(shown(module)).toEqual([
    ["unknown", "pending"],
    ["unknown", "pending"],
    ["unknown", "pending"],
  ]);
});
